package cluster

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// mountSmallDisk mounts a file system of the given size, and returns its path. It skips the test if
// the user lacks permission to mount.
func mountSmallDisk(t *testing.T, size string) string {
	t.Helper()
	if runtime.GOOS != "linux" || os.Getuid() != 0 {
		t.Skip("skipped: mounting a small tmpfs needs root on Linux; internal/server/node has the same with a fault file system")
	}
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("skipped: mounting a small tmpfs is not permitted here: %s", strings.TrimSpace(string(out)))
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	return dir
}

// TestFullDisk runs a node on a 6 MiB file system, half of which is taken by an unrelated file, and
// makes calls until the disk is full. The node must then reject calls as overloaded, report the
// reason in its status, and continue to serve reads. Killing and restarting the node must lose no
// data. Once the unrelated file is deleted, the node must accept calls again by itself (scenario 55
// in raft/testdata/README.md).
func TestFullDisk(t *testing.T) {
	disk := mountSmallDisk(t, "6m")
	other := filepath.Join(disk, "other")
	c := nodetest.NewCluster(t, 0)
	p := c.Add(wiretest.Addrs(t, 1)[0], "--expect", "1")
	p.Data = filepath.Join(disk, "n1")
	p.Args = []string{"node", "--name", p.Name, "--addr", p.Addr, "--data", p.Data, "--expect", "1"}
	p.MustStart(t)
	c.AwaitHealthy(1)
	c.Syncsh("deploy", "-c", p.Addr, "../../../../scripts/kv.lua")
	if err := os.WriteFile(other, make([]byte, 3<<20), 0o600); err != nil {
		t.Fatal(err)
	}

	cl, err := client.Dial(context.Background(), client.Config{Addrs: []string{p.Addr}, Timeout: 3 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	text := strings.Repeat("x", 32<<10)
	acked := 0
	c.Await("calls to be refused", func() bool {
		_, err := cl.Call(context.Background(), "kv", "set", "calls", acked+1)
		if err == nil {
			acked++
			_, err = cl.Call(context.Background(), "kv", "set", "text", text)
		}
		if err != nil && client.CodeOf(err) != client.CodeOverloaded {
			t.Fatalf("code %v: %v", client.CodeOf(err), err)
		}
		return err != nil
	})
	reads := func() {
		t.Helper()
		v, err := cl.Query(context.Background(), "kv", "get", "calls")
		if err != nil || v[0] != int64(acked) {
			t.Fatalf("reads %v, %v; %d were acknowledged", v, err, acked)
		}
	}
	reads()
	if text := c.Syncsh("status", "-c", p.Addr); !strings.Contains(text, "disk full") || !strings.Contains(text, "n1: the disk of n1 has no space for the log") {
		t.Fatalf("status says\n%s", text)
	}
	if text := c.Syncsh("status", "--json", "-c", p.Addr); !strings.Contains(text, `"disk_full":"the disk of n1`) {
		t.Fatalf("status --json says\n%s", text)
	}

	p.Kill()
	p.MustStart(t)
	c.Await("a leader", func() bool { s := c.Status(); return s != nil && s.Leader != "" })
	reads()
	c.Await("the started node to notice", func() bool { return strings.Contains(c.Syncsh("status", "-c", p.Addr), "disk full") })
	if err := os.Remove(other); err != nil {
		t.Fatal(err)
	}
	c.Await("calls to be taken", func() bool {
		_, err := cl.Call(context.Background(), "kv", "set", "calls", acked+1)
		return err == nil
	})
	acked++
	reads()
	if code := p.Stop(t); code != 0 {
		t.Fatalf("exit code %d after SIGTERM", code)
	}
	var st syscall.Statfs_t
	if err := syscall.Statfs(disk, &st); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d calls on a disk of 6 MiB, %d KiB left", acked, int64(st.Bavail)*int64(st.Bsize)>>10)
}
