//go:build linux

package chaos

import (
	encoding "encoding/binary" // binary is the path of the program under test
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// socketOwner returns the index in pids of the process that owns the TCP connection between two
// addresses, according to the kernel's socket tables. If none of those processes owns it, the
// connection comes from a client, and the result is clientEndpoint.
func socketOwner(from, to netip.AddrPort, pids []int) int {
	inode, found := socketInode(from, to)
	if !found {
		return clientEndpoint
	}
	socket := fmt.Sprintf("socket:[%d]", inode)
	for i, pid := range pids {
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, file := range files {
			if target, err := os.Readlink(file); err == nil && target == socket {
				return i
			}
		}
	}
	return clientEndpoint
}

// diagRequest is a netlink header followed by struct inet_diag_req_v2; see sock_diag(7). Ports and
// addresses are in network byte order.
type diagRequest struct {
	unix.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	FromPort, ToPort [2]byte
	From, To         [16]byte
	Interface        uint32
	Cookie           [2]uint32
}

// socketInode asks the kernel for the inode of an IPv4 connection's socket. Reading /proc/net/tcp
// instead would scan all sockets of the host, which is too slow for clusters that run side by side.
func socketInode(from, to netip.AddrPort) (inode uint32, found bool) {
	const (
		anything    = ^uint32(0)
		inodeOffset = unix.SizeofNlMsghdr + 68 // in struct inet_diag_msg
	)
	req := diagRequest{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: anything, Cookie: [2]uint32{anything, anything}}
	req.NlMsghdr = unix.NlMsghdr{Len: uint32(encoding.Size(req)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	encoding.BigEndian.PutUint16(req.FromPort[:], from.Port())
	encoding.BigEndian.PutUint16(req.ToPort[:], to.Port())
	copy(req.From[:], from.Addr().Unmap().AsSlice())
	copy(req.To[:], to.Addr().Unmap().AsSlice())
	request, _ := encoding.Append(nil, encoding.NativeEndian, req) // its size is fixed

	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		panic(err)
	}
	netlink := os.NewFile(uintptr(fd), "netlink")
	defer netlink.Close()
	if _, err := netlink.Write(request); err != nil {
		panic(err)
	}
	response := make([]byte, 1024)
	n, _ := netlink.Read(response)
	if n < inodeOffset+4 || encoding.NativeEndian.Uint16(response[4:]) != unix.SOCK_DIAG_BY_FAMILY { // an error: the connection is gone
		return 0, false
	}
	return encoding.NativeEndian.Uint32(response[inodeOffset:]), true
}

// Without the owner of a connection, no fault of a link would have any effect.
func TestSocketOwner(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	from, to := conn.LocalAddr().(*net.TCPAddr).AddrPort(), conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	if owner := socketOwner(from, to, []int{os.Getppid(), os.Getpid()}); owner != 1 {
		t.Errorf("the owner is %d, want 1", owner)
	}
}
