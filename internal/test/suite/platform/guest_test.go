//go:build linux

package platform

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// guestPatience bounds one wait for the guest, which may include an emulated boot on a busy host.
const guestPatience = 30 * time.Minute

// guest is a Debian system under QEMU, with a real systemd, Docker engine and page cache. It has no
// network device.
type guest struct {
	qemu    nodetest.Process
	share   string // the host's directory that is /share in the guest
	console string // the file that receives the guest's console
}

// guestFiles returns the directory with the guest's disk, kernel and initrd. Building them takes
// minutes, so they are kept until the script changes.
func guestFiles(t *testing.T) string {
	const script = "testdata/guest/build"
	sum := sha256.Sum256([]byte(nodetest.MustReadFile(t, script)))
	dir, err := filepath.Abs(fmt.Sprintf("%s/bin/guest-%x", sourceRoot, sum[:4]))
	nodetest.NoError(t, err)
	if !nodetest.Exists(dir) {
		t.Log("building", dir)
		nodetest.CommandOutput(t, ".", nil, script, dir)
	}
	return dir
}

// startGuest begins to boot a guest from a fresh disk.
func startGuest(t *testing.T) *guest {
	files := guestFiles(t)
	dir := t.TempDir()
	g := &guest{share: dir + "/share", console: dir + "/console"}
	nodetest.NoError(t, os.Mkdir(g.share, 0o755))
	nodetest.CommandOutput(t, ".", nil, "cp", "--sparse=always", files+"/disk", dir)
	g.put(t, "testdata/guest/agent", "agent")
	g.qemu.Name = "guest"
	g.qemu.Binary = "qemu-system-x86_64"
	g.qemu.Args = []string{
		"-nic", "none", "-m", "4096", "-cpu", "Westmere", "-display", "none", "-serial", "file:" + g.console,
		// The guest's clock counts instructions, so that the shipped timeouts and health checks hold
		// however slow the emulation is.
		"-icount", "shift=0",
		"-kernel", files + "/kernel", "-initrd", files + "/initrd",
		"-append", "root=/dev/vda rw console=ttyS0 mitigations=off cryptomgr.notests",
		"-drive", "format=raw,if=virtio,file=" + dir + "/disk",
		"-virtfs", "local,mount_tag=share,security_model=none,path=" + g.share,
	}
	nodetest.NoError(t, g.qemu.Start())
	t.Cleanup(func() { g.qemu.Kill() })
	return g
}

// put copies a file or directory to the share.
func (g *guest) put(t *testing.T, path, name string) {
	t.Helper()
	nodetest.CommandOutput(t, ".", nil, "cp", "-rL", path, filepath.Join(g.share, name))
	nodetest.CommandOutput(t, ".", nil, "chmod", "-R", "a+rX", g.share)
}

// read returns the content of a file on the share, or "" if it does not exist yet.
func (g *guest) read(name string) string {
	content, _ := os.ReadFile(filepath.Join(g.share, name))
	return string(content)
}

// start makes the guest run a bash script, and does not wait for it.
func (g *guest) start(t *testing.T, script string) {
	t.Helper()
	nodetest.NoError(t, os.RemoveAll(g.share+"/status"))
	nodetest.NoError(t, os.RemoveAll(g.share+"/stdout"))
	nodetest.NoError(t, os.WriteFile(g.share+"/next", []byte(script+"\n"), 0o644))
	nodetest.NoError(t, os.Chmod(g.share+"/next", 0o644)) // whatever the umask
	nodetest.NoError(t, os.Rename(g.share+"/next", g.share+"/job"))
}

// await waits for a condition. The test fails if the script or the guest fails first.
func (g *guest) await(t *testing.T, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(guestPatience); !done(); time.Sleep(100 * time.Millisecond) {
		nodetest.NoError(t, g.qemu.Crash())
		if status := g.read("status"); status != "" && status != "0\n" {
			t.Fatalf("exit code %s%s%s", status, g.read("stdout"), g.read("stderr"))
		}
		if time.Now().After(deadline) {
			t.Fatalf("timeout\n%s\n%s", g.read("stderr"), nodetest.Tail(nodetest.MustReadFile(t, g.console), 30))
		}
	}
}

// run runs a bash script in the guest, and returns its output.
func (g *guest) run(t *testing.T, script string) string {
	t.Helper()
	g.start(t, script)
	g.await(t, func() bool { return g.read("status") == "0\n" })
	return strings.TrimSpace(g.read("stdout"))
}

// expect runs a script, and checks the last lines of its output.
func (g *guest) expect(t *testing.T, step, script, want string) {
	t.Helper()
	if got := g.run(t, script); !strings.HasSuffix("\n"+got, "\n"+want) {
		t.Fatalf("%s: got\n%s\nwant it to end with\n%s\n%s", step, got, want, g.read("stderr"))
	}
	t.Log("ok:", step)
}

// cutPower stops the guest at once, which loses its page cache, and begins to boot it again.
func (g *guest) cutPower(t *testing.T) {
	t.Helper()
	g.qemu.Kill()
	nodetest.NoError(t, g.qemu.Start())
}
