//go:build linux

package main

import (
	"errors"
	"log"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A server on a simulated cloud disk keeps its files in memory, and runs as the child of a second
// process of this program, which holds each of its syncs for syncDelay. The server is unmodified:
// the kernel reports its system calls, as seccomp_unotify(2) describes.
const (
	syncDelay = 2 * time.Millisecond
	// slowDiskCommand is the first argument of that second process. The others are the server's.
	slowDiskCommand = "on-slow-disk"
	// syncsAtOnce is how many syncs the disk serves at the same time.
	syncsAtOnce = 4
)

// slowCommand is like command, for a server whose syncs are delayed.
func (t *testbed) slowCommand(name string, args ...string) *exec.Cmd {
	return t.command("/proc/self/exe", append([]string{slowDiskCommand, name}, args...)...)
}

// runOnSlowDisk runs a command, and delays its syncs.
func runOnSlowDisk(command []string) error {
	runtime.GOMAXPROCS(syncsAtOnce + 2) // no delay may wait for the scheduler
	runtime.LockOSThread()              // the child inherits the filter of this thread
	listener, err := interceptSyncs()
	if err != nil {
		return err
	}
	for range syncsAtOnce {
		go func() { log.Fatal(delaySyncs(listener)) }()
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

// interceptSyncs makes this thread's fsync and fdatasync wait for a response on the returned descriptor.
func interceptSyncs() (listener uintptr, _ error) {
	const jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: jumpIfEqual, K: unix.SYS_FSYNC, Jt: 2},
		{Code: jumpIfEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, os.NewSyscallError("prctl", err)
	}
	// Without the second flag, each of Go's preemption signals would restart the delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, os.NewSyscallError("seccomp (requires Linux 5.19)", errno)
	}
	return listener, nil
}

// These are the kernel's seccomp_notif and seccomp_notif_resp.
type (
	notification struct {
		id uint64
		_  [72]byte
	}
	verdict struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// delaySyncs lets one intercepted sync after another continue, each after syncDelay.
func delaySyncs(listener uintptr) error {
	for {
		var call notification
		err := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call))
		if err == nil {
			sleepExactly(syncDelay)
			err = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&verdict{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
		}
		if err != nil && !errors.Is(err, unix.ENOENT) { // that is for a call that was interrupted
			return err
		}
	}
}

func ioctl(fd, request uintptr, argument unsafe.Pointer) error {
	for {
		switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(argument)); errno {
		case 0:
			return nil
		case unix.EINTR:
		default:
			return os.NewSyscallError("ioctl", errno)
		}
	}
}

// sleepExactly avoids time.Sleep, which may take up to a millisecond longer.
func sleepExactly(d time.Duration) {
	left := unix.NsecToTimespec(d.Nanoseconds())
	for unix.Nanosleep(&left, &left) == unix.EINTR {
	}
}
