//go:build linux

package platform

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const sourceRoot = "../../../.."

// requirePlatformRun skips the test unless the given
// tools are installed. If they include chroot or unshare, it skips the test unless the user
// is root.
func requirePlatformRun(t *testing.T, tools ...string) {
	t.Helper()
	if os.Geteuid() != 0 && (slices.Contains(tools, "chroot") || slices.Contains(tools, "unshare")) {
		t.Skipf("%s skipped: it requires root", t.Name())
	}
	nodetest.RequireTools(t, tools...)
}

func crossBuild(t *testing.T, file, target string) string {
	file = filepath.Join(t.TempDir(), file)
	nodetest.CommandOutput(t, sourceRoot, []string{target, "CGO_ENABLED=0"}, "go", "build", "-buildvcs=false", "-o", file, "./cmd/syncsh")
	return file
}

// image describes syncsh's container image, as defined by the last stage of the Dockerfile.
type image struct {
	user     string
	env, cmd []string
}

func readImage(t *testing.T) (im image) {
	_, stage, _ := strings.Cut(nodetest.MustReadFile(t, sourceRoot+"/contrib/docker/Dockerfile"), "FROM scratch")
	for line := range strings.Lines(stage) {
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "USER":
			im.user = rest
		case "ENV":
			im.env = strings.Fields(rest)
		case "CMD":
			nodetest.NoError(t, json.Unmarshal([]byte(rest), &im.cmd))
		}
	}
	return im
}

// unpack creates the container image's file system in the directory root. As in the real image, the
// user that runs syncsh can write only to /data.
func (im image) unpack(root string) error {
	const script = `umask 022 && mkdir -p "$0/bin" "$0/etc" && install -m 755 "$1" "$0/bin/syncsh" && install -d -m 700 "$0/data" && chown "$2" "$0/data"`
	if out, err := exec.Command("sh", "-c", script, root, nodetest.Binary, im.user).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// process prepares a syncsh process that is chrooted into the directory root, without starting it.
// The process sees only the container image's environment variables and those in the parameter env.
func (im image) process(root string, env []string, args ...string) *nodetest.Process {
	chroot, _ := exec.LookPath("chroot")
	return &nodetest.Process{Name: filepath.Base(root), Binary: "env",
		Args: slices.Concat([]string{"-i"}, im.env, env, []string{chroot, "--userspec=" + im.user, root, "syncsh"}, args)}
}

func TestPlatformSystemd(t *testing.T) {
	requirePlatformRun(t, "systemd-analyze")
	dir := t.TempDir()
	unit := strings.Replace(nodetest.MustReadFile(t, sourceRoot+"/contrib/systemd/syncsh.service"), "ExecStart=syncsh", "ExecStart="+nodetest.Binary, 1)
	nodetest.NoError(t, os.WriteFile(dir+"/syncsh.service", []byte(unit), 0o644))
	nodetest.NoError(t, os.Mkdir(dir+"/multi-user.target.wants", 0o755))
	nodetest.NoError(t, os.Symlink("../syncsh.service", dir+"/multi-user.target.wants/syncsh.service"))
	verify := func(level string) string {
		cmd := exec.Command("systemd-analyze", "verify", "--man=no", "multi-user.target", "syncsh.service")
		cmd.Env = append(os.Environ(), "SYSTEMD_UNIT_PATH="+dir+":", "SYSTEMD_LOG_LEVEL="+level)
		// The exit status is ignored, because problems in the host's own units also make the
		// command fail.
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	if out := verify("warning"); strings.Contains(out, "syncsh") {
		t.Error(out)
	}
	_, dump, _ := strings.Cut(verify("debug"), "-> Unit syncsh.service:")
	for dependency, want := range map[string]bool{
		"WantedBy: multi-user.target": true, "Before: multi-user.target": false,
		"After: basic.target": true, "Conflicts: shutdown.target": true, "Before: shutdown.target": true,
	} {
		if strings.Contains(dump, dependency) != want {
			t.Errorf("%s: want %v in\n%s", dependency, want, regexp.MustCompile(`(?m)^.*\.target .*\n`).FindAllString(dump, -1))
		}
	}
}

func TestPlatformArm64(t *testing.T) {
	requirePlatformRun(t, "qemu-aarch64-static")
	c := nodetest.NewCluster(t, 3)
	arm, script := c.Nodes[2], filepath.Join(c.Dir, "f.lua")
	arm.Binary, arm.Args = "qemu-aarch64-static", slices.Insert(arm.Args, 0, crossBuild(t, "syncsh", "GOARCH=arm64"))
	nodetest.NoError(t, os.WriteFile(script, []byte(`local F = object "f"
		function F.replicated:mix(x) self[#self + 1] = {x * 0.1 + 0.7, math.exp(x / 7) ^ 1.3, math.sin(x * 1e9), random(), ("%d %.17g"):format(x, x / 3)} end`), 0o644))
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect(), "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", script)
	for _, leader := range []string{"n1", arm.Name} {
		c.Await(leader+" to lead", func() bool {
			c.Command("transfer", leader).Run()
			s := c.Status()
			return s != nil && s.Leader == leader
		})
		c.Syncsh("eval", "for i = 1, 100 do f:mix(i) end")
		c.AwaitEqual(3)
	}
	c.Syncsh("snapshot", "-c", arm.Addr)
	if s := c.AwaitEqual(3); s.Nodes[2].Arch != "linux/arm64" || arm.Stop(t) != 0 {
		t.Errorf("%+v\n%s", s.Nodes[2], arm.Log())
	}
	// The native binary must be able to read the data that the arm64 node wrote.
	c.Syncsh("verify", arm.Data)
}

func TestPlatformWindows(t *testing.T) {
	requirePlatformRun(t, "wine", "wineserver", "x86_64-w64-mingw32-ld", "unshare")
	dir := filepath.Dir(crossBuild(t, "syncsh.exe", "GOOS=windows"))
	env := []string{"WINEPREFIX=" + dir + "/wine", "WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree,mshtml=", "TMPDIR=" + dir}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(name, args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
		return cmd
	}
	// At the end, stop the Wine server that belongs to this test's Wine prefix.
	defer command("wineserver", "-k").Run()
	nodetest.CommandOutput(t, dir, env, "sh", "-c", "wine wineboot -i >/dev/null 2>&1 && wineserver -w")
	// Programs built by Go need this DLL, which Wine 8 does not provide.
	const dll = "wine/drive_c/windows/system32/bcryptprimitives.dll"
	if _, err := os.Stat(filepath.Join(dir, dll)); err != nil {
		nodetest.NoError(t, os.WriteFile(dir+"/prng.def", []byte("LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng=advapi32.SystemFunction036\n"), 0o644))
		nodetest.CommandOutput(t, dir, nil, "x86_64-w64-mingw32-ld", "--shared", "-e", "0", "-o", dll, "prng.def")
	}
	const puts = `for i = 1, %d do kv:set("k", ("x"):rep(%d)) end` + "\n"

	t.Run("full disk", func(t *testing.T) {
		repl := command("unshare", "--mount", "sh", "-c", "mkdir small && mount -t tmpfs -o size=4m none small && wine syncsh.exe --data small/d kv; wineserver -w")
		repl.Stdin = strings.NewReader("print(pcall(function() " + strings.TrimSpace(fmt.Sprintf(puts, 40, 100_000)) + " end))\n#kv:get('k')\n")
		if out, _ := repl.CombinedOutput(); !regexp.MustCompile(`(?s)false.*space.*\n100000`).Match(out) {
			t.Errorf("want a refused call and a read:\n%s", out)
		}
	})

	t.Run("segment in use", func(t *testing.T) {
		repl := command("wine", "syncsh.exe", "--data", "d", "kv")
		in, err := repl.StdinPipe()
		nodetest.NoError(t, err)
		out, err := repl.StdoutPipe()
		nodetest.NoError(t, err)
		repl.Stderr = os.Stderr
		nodetest.NoError(t, repl.Start())
		lines := bufio.NewScanner(out)
		run := func(input string) {
			t.Helper()
			io.WriteString(in, input+"print('finished')\n")
			for lines.Scan() {
				if strings.Contains(lines.Text(), "finished") {
					return
				}
			}
			t.Fatal("the REPL has ended")
		}
		run(fmt.Sprintf(puts, 30, 60_000))

		// On Windows, an open file normally can't be deleted. To block the node from deleting its
		// first log segment, start a process with that file as its standard input. The process
		// stays alive because it waits for a response from this listener, which never sends one.
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		nodetest.NoError(t, err)
		defer silent.Close()
		holder := command("wine", "cmd", "/c", `syncsh.exe status --wait 10m -c `+silent.Addr().String()+` < d\000001.wal`)
		nodetest.NoError(t, holder.Start())
		go func() { holder.Wait(); silent.Close() }()
		conn, err := silent.Accept()
		nodetest.NoError(t, err)
		defer conn.Close()

		run(strings.Repeat(fmt.Sprintf(puts, 50, 60_000)+".snapshot\n", 4) + "kv:set('k', 'kept')\n")
		in.Close()
		nodetest.NoError(t, repl.Wait())
		if _, err := os.Stat(dir + "/d/000001.wal"); err != nil {
			t.Errorf("the segment was not held: %v", err)
		}
		again := command("wine", "syncsh.exe", "--data", "d")
		again.Stdin = strings.NewReader("kv:get('k')\n")
		if out, err := again.CombinedOutput(); err != nil || !strings.Contains(string(out), "kept") {
			t.Errorf("after a restart: %v\n%s", err, out)
		}
	})
}
