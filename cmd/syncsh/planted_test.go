//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/membership"
	"github.com/syncsh/syncsh/internal/cli/watch"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

// The tests in this file inject the faults that the syncsh commands verify, restore, status and
// doctor are meant to detect. Each command must report each fault in both its output and its exit
// code, with and without --json.

// checkFaultReported checks that a syncsh command reports a fault, by running it with and without
// --json. It returns an error unless both runs exit with the given code and print something that
// matches the pattern.
func checkFaultReported(code int, pattern string, args ...string) error {
	for _, args := range [][]string{args, append(slices.Clone(args), "--json")} {
		var stdout, stderr bytes.Buffer
		cmd := exec.Command("syncsh", args...)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		// The error is ignored because the exit code is checked below. It is -1 if the command did
		// not start.
		cmd.Run()
		output := stdout.String() + stderr.String()
		if got := cmd.ProcessState.ExitCode(); got != code || !regexp.MustCompile(pattern).MatchString(output) {
			return fmt.Errorf("syncsh %s: exit code %d, want %d and a match for %s in\n%s", strings.Join(args, " "), got, code, pattern, output)
		}
		if slices.Contains(args, "--json") && stdout.Len() > 0 {
			var verdict struct{ OK, Healthy bool }
			if err := json.Unmarshal(stdout.Bytes(), &verdict); err != nil || (verdict.OK || verdict.Healthy) != (code == 0) {
				return fmt.Errorf("syncsh %s: exit code %d with %s", strings.Join(args, " "), code, output)
			}
		}
	}
	return nil
}

// faultCluster is a cluster of in-process nodes into which the tests inject faults. It has the
// default objects, such as counter and kv, deployed.
type faultCluster struct {
	*testing.T
	dir       string
	addrs     []string
	confs     []node.Config
	nodes     []*node.Node
	client    *client.Client
	clockSkew atomic.Int64 // offset that is added to the last node's clock
}

func newFaultCluster(t *testing.T, size int, conf node.Config) *faultCluster {
	effort.Integration(t)
	c := &faultCluster{T: t, dir: t.TempDir()}
	started := cluster.Start(t, size, func(i int, own *node.Config) {
		conf.Name, conf.Addr, conf.Expect, conf.Join = own.Name, own.Addr, own.Expect, own.Join
		conf.Data = filepath.Join(c.dir, conf.Name)
		if i == size-1 {
			conf.Now = func() time.Time { return time.Now().Add(time.Duration(c.clockSkew.Load())) }
		}
		*own = conf
	})
	c.addrs, c.confs, c.nodes = started.Addrs, started.Configs, started.Nodes
	c.check(deployWhenReady(t.Context(), c.nodes[0], scripts.Default()))
	c.client = started.Dial(client.Config{})
	return c
}

func (c *faultCluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// eventually calls the given function until it returns nil, and fails the test if that takes too
// long.
func (c *faultCluster) eventually(attempt func() error) {
	c.Helper()
	cluster.Eventually(c.T, attempt)
}

// restart starts a killed node again. It retries, because a child process of another test may
// briefly hold copies of the node's lock and port.
func (c *faultCluster) restart(i int) {
	c.eventually(func() (err error) {
		c.nodes[i], err = node.Start(c.confs[i])
		return err
	})
	c.Cleanup(c.nodes[i].Kill)
}

func (c *faultCluster) run(args ...string) {
	c.Helper()
	if out, err := exec.Command("syncsh", append(args, "-c", c.addrs[0], "--timeout", patience.String())...).CombinedOutput(); err != nil {
		c.Fatalf("syncsh %v: %v\n%s", args, err, out)
	}
}

// setKV stores a string of the given size in bytes in the key-value object "kv", always under the
// same key. Tests use it to make the log grow.
func (c *faultCluster) setKV(size int) {
	c.Helper()
	_, err := c.client.Call(c.Context(), "kv", "set", "k", strings.Repeat("x", size))
	c.check(err)
}

func (c *faultCluster) scheduleBackups(to string) {
	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	cfg := backup.Config{Store: backup.Dir(to), Every: time.Second, Keep: backup.Keep{Newest: 1}, Log: slog.New(slog.DiscardHandler)}
	running.Go(func() { service.RunBackups(ctx, c.nodes[0], cfg) })
	c.Cleanup(func() { cancel(); running.Wait() })
}

// corruptions lists the ways in which the tests corrupt a file. Each function receives a copy of
// the file's content and returns the corrupted content.
var corruptions = map[string]func([]byte) []byte{
	"first byte":  func(b []byte) []byte { return flipByte(b, 0) },
	"middle byte": func(b []byte) []byte { return flipByte(b, usedBytes(b)/2) },
	"last byte":   func(b []byte) []byte { return flipByte(b, usedBytes(b)-1) },
	"truncated":   func(b []byte) []byte { return b[:len(b)-1] },
	"extended":    func(b []byte) []byte { return append(b, 'x') },
	"emptied":     func([]byte) []byte { return nil },
}

func flipByte(b []byte, at int) []byte {
	b[at] ^= 0x04
	return b
}

// usedBytes returns the length of a file's content without the zeros that pad the end of a log
// segment.
func usedBytes(b []byte) int { return len(bytes.TrimRight(b, "\x00")) }

// corruptInTurn corrupts a file in each of the ways listed in the map corruptions, and calls check
// after each one. It then restores the file's original content.
func (c *faultCluster) corruptInTurn(file string, check func() error) {
	c.Helper()
	content, err := os.ReadFile(file)
	c.check(err)
	for how, corrupt := range corruptions {
		c.check(os.WriteFile(file, corrupt(slices.Clone(content)), 0o600))
		if err := check(); err != nil {
			c.Errorf("%s, %s: %v", file, how, err)
		}
	}
	c.check(os.WriteFile(file, content, 0o600))
}

// The test corrupts one file of each kind in a data directory, one at a time. syncsh verify must
// either detect the corruption or say that it did not check that file. The test finds the files by
// listing the directory, so it will also cover new kinds of file.
func TestPlantedFaultsVerify(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 1, node.Config{Durability: "async", History: persist.History{Bytes: 1 << 30}, Memory: 64 << 20})
	// Write enough data to fill the first log segment.
	for range 3 {
		c.setKV(400 << 10)
	}
	c.run("snapshot")
	dir, earlyCopy := filepath.Join(c.dir, "n1"), filepath.Join(c.dir, "sealed")
	c.nodes[0].Kill()
	// Copy the data directory now, while the first log segment is full but has not been moved into
	// the history directory yet.
	c.check(os.CopyFS(earlyCopy, os.DirFS(dir)))
	c.restart(0)
	// The node has so little memory that these writes move the first log segment and the first
	// snapshot into the history directory.
	for range 5 {
		c.setKV(400 << 10)
		c.run("snapshot")
	}
	c.setKV(1)
	c.nodes[0].Kill()
	for _, stray := range []string{"notes.txt", "history/notes.txt"} {
		c.check(os.WriteFile(filepath.Join(dir, stray), []byte("not ours"), 0o600))
	}
	// Retry, because a child process of another test may briefly hold the directory's lock.
	c.eventually(func() error { return checkFaultReported(0, "", "verify", dir) })

	c.check(checkFaultReported(2, `only the history of a data directory`, "verify", filepath.Join(dir, persist.HistoryDir)))

	oldest := filepath.Join(dir, persist.HistoryDir, "000001.wal")
	intact, err := os.ReadFile(oldest)
	c.check(err)
	c.check(os.WriteFile(oldest, append([]byte("XXXXXXXX"), intact[8:]...), 0o600))
	if out, err := exec.Command("syncsh", "log", "cat", dir, "--from", "1", "--to", "2").CombinedOutput(); err == nil || !strings.Contains(string(out), "unreadable: 000001.wal") {
		t.Errorf("log cat of a segment with a corrupt header: %v\n%s", err, out)
	}
	c.check(os.WriteFile(oldest, intact, 0o600))

	notChecked := []string{"async", "notes.txt", "history/notes.txt"}
	var kinds []string
	c.check(fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		kind := regexp.MustCompile(`\d+`).ReplaceAllString(name, "N")
		if err != nil || entry.IsDir() || slices.Contains(kinds, kind) {
			return err
		}
		kinds = append(kinds, kind)
		file, quoted := filepath.Join(dir, name), regexp.QuoteMeta(name)
		switch {
		// A node never reads the content of these files, so there is nothing to verify.
		case name == "lock" || kind == "N.free":
		case slices.Contains(notChecked, name) || strings.HasSuffix(name, ".tmp"):
			return checkFaultReported(0, `not checked: `+quoted+`|"not_checked":\[[^]]*"`+quoted, "verify", dir)
		default:
			c.corruptInTurn(file, func() error { return checkFaultReported(1, `(damaged: |"text":")(wal )?`+quoted, "verify", dir) })
		}
		return nil
	}))
	for _, kind := range []string{"identity", "bootstrap", "async", "N.wal", "snapshot-N-N.snap", "history/N.wal", "history/snapshot-N-N.snap"} {
		if !slices.Contains(kinds, kind) {
			t.Errorf("the directory has no %s, only %v", kind, kinds)
		}
	}

	// A boot id other than the current one means that the host has crashed.
	if out, _ := exec.Command("syncsh", "verify", dir).Output(); bytes.Contains(out, []byte("may lack")) && runtime.GOOS == "linux" {
		t.Errorf("a crash of the process alone loses nothing, but verify prints:\n%s", out)
	}
	c.check(os.WriteFile(filepath.Join(dir, "async"), []byte("an earlier boot\n"), 0o600))
	c.check(checkFaultReported(0, `may lack acknowledged calls`, "verify", dir))
	if out, _ := exec.Command("syncsh", "inspect", dir).Output(); !bytes.Contains(out, []byte("may lack acknowledged calls")) {
		t.Errorf("inspect does not mention the crash:\n%s", out)
	}

	c.check(checkFaultReported(0, `2 segments|"segments":2`, "verify", earlyCopy))
	c.corruptInTurn(filepath.Join(earlyCopy, "000001.wal"), func() error { return checkFaultReported(1, `000001\.wal`, "verify", earlyCopy) })

	// syncsh inspect promises to check the newest snapshot too.
	snapshots, err := filepath.Glob(filepath.Join(earlyCopy, "snapshot-*.snap"))
	c.check(err)
	c.corruptInTurn(slices.Max(snapshots), func() error { return checkFaultReported(1, `(damaged: |"text":")snapshot-`, "inspect", earlyCopy) })

	c.check(os.Mkdir(filepath.Join(dir, "built"), 0o700))
	c.check(os.Link(filepath.Join(dir, persist.IdentityFile), filepath.Join(dir, "built", persist.IdentityFile)))
	c.check(checkFaultReported(1, `was interrupted here`, "verify", dir))
}

// A snapshot of another cluster is copied into a data directory, in an attempt to restore it. The
// commands that read the directory must report it, and the node must not reset its log to it.
func TestPlantedFaultsForeignSnapshot(t *testing.T) {
	t.Parallel()
	other := newFaultCluster(t, 1, node.Config{})
	for range 10 {
		other.setKV(1)
	}
	other.run("snapshot")
	other.nodes[0].Kill()
	files, err := filepath.Glob(filepath.Join(other.dir, "n1", "snapshot-*.snap"))
	other.check(err)
	foreign, name := files[0], filepath.Base(files[0])

	for _, hasSnapshot := range []bool{false, true} {
		c := newFaultCluster(t, 1, node.Config{})
		c.setKV(3)
		if hasSnapshot {
			c.run("snapshot")
		}
		c.nodes[0].Kill()
		dir := filepath.Join(c.dir, "n1")
		c.eventually(func() error { return checkFaultReported(0, "", "verify", dir) })

		c.check(os.Link(foreign, filepath.Join(dir, name)))
		reported := name + ".* belongs to another cluster"
		c.check(checkFaultReported(1, reported, "verify", dir))
		c.check(checkFaultReported(1, reported, "inspect", dir))
		if out, err := exec.Command("syncsh", "at", "now", `kv:get("k")`, "--data", dir).CombinedOutput(); err != nil || !regexp.MustCompile(`(?s)xxx.*`+reported).Match(out) {
			t.Errorf("at must ignore the snapshot, and say so: %v\n%s", err, out)
		}
		c.check(checkFaultReported(1, reported, "recover", "--force-new-cluster", "--yes", "--data", dir))
		c.eventually(func() error {
			n, err := node.Start(c.confs[0])
			if err == nil {
				n.Kill()
				t.Fatal("the node started from another cluster's snapshot")
			}
			if !errors.Is(err, persist.ErrIdentity) {
				return err
			}
			return nil
		})

		// The node doesn't load the history, so it starts once the file is there.
		c.check(os.MkdirAll(filepath.Join(dir, persist.HistoryDir), 0o700))
		c.check(os.Rename(filepath.Join(dir, name), filepath.Join(dir, persist.HistoryDir, name)))
		c.eventually(func() error { return checkFaultReported(1, "history/"+reported, "verify", dir) })
		c.restart(0)
	}
}

// Given a corrupt backup, syncsh restore must fail without creating a data directory, and must not
// fall back to an older backup. syncsh verify must reject the same backup with the same exit code.
func TestPlantedFaultsRestore(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 1, node.Config{})
	backups, target := filepath.Join(c.dir, "backups"), filepath.Join(c.dir, "restored")
	refused := func(code int, pattern, source string) error {
		err := errors.Join(checkFaultReported(code, pattern, "restore", source, "--data", target, "--name", "n1"), checkFaultReported(code, pattern, "verify", source))
		if _, statErr := os.Stat(target); statErr == nil {
			err = errors.Join(err, errors.New("the data directory was created"), os.RemoveAll(target))
		}
		return err
	}
	c.check(os.Mkdir(backups, 0o700))
	c.check(refused(2, `has no backups|is not a data directory`, backups))
	c.check(refused(2, `no such file`, filepath.Join(backups, "absent.snap")))

	c.run("backup", backups)
	c.setKV(10)
	newest := filepath.Join(backups, "newest.snap")
	c.run("backup", newest)
	c.check(checkFaultReported(0, `newest\.snap`, "verify", backups))
	c.corruptInTurn(newest, func() error { return refused(1, `newest\.snap`, backups) })

	c.check(checkFaultReported(2, `not empty`, "restore", newest, "--data", backups, "--name", "n1"))

	c.setKV(15)
	c.run("backup", filepath.Join(backups, "nightly"))
	c.check(checkFaultReported(0, `backups.nightly`, "verify", backups))
	c.check(os.WriteFile(filepath.Join(backups, "later.snap.gz"), []byte("\x1f\x8b"), 0o600))
	c.check(checkFaultReported(0, `ignoring files .*: later\.snap\.gz`, "verify", backups))
	c.check(os.Mkdir(filepath.Join(backups, "2026"), 0o700))
	c.check(checkFaultReported(0, `ignoring subdirectories: 2026`, "verify", backups))

	c.setKV(20)
	c.run("backup", backups)
	bootstrappedByMistake := newFaultCluster(t, 1, node.Config{})
	bootstrappedByMistake.run("backup", filepath.Join(backups, "other.snap"))
	c.check(checkFaultReported(2, `backups of 2 clusters`, "restore", backups, "--data", target, "--name", "n1"))
	c.check(checkFaultReported(0, `name one of those 2`, "verify", backups))
}

func TestPlantedFaultsStatusAndDoctor(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]struct {
		nodes int
		plant func(c *faultCluster)
		want  string
	}{
		"a member is down":   {3, func(c *faultCluster) { c.nodes[2].Kill() }, `degraded.*n3 does not respond`},
		"the quorum is lost": {2, func(c *faultCluster) { c.nodes[1].Kill() }, `unhealthy.*(no leader|no quorum)`},
		"a clock is wrong":   {3, func(c *faultCluster) { c.clockSkew.Store(int64(time.Hour)) }, `clock_skew`},
		"the log was deleted": {1, func(c *faultCluster) {
			c.check(os.Remove(filepath.Join(c.dir, "n1", "000001.wal")))
		}, `log_missing`},
		"the state is near its quota": {1, func(c *faultCluster) {
			c.run("settings", "state_bytes", fmt.Sprint(1<<20))
			c.setKV(900 << 10)
		}, `state_quota`},
		"backups can't be written": {1, func(c *faultCluster) {
			c.scheduleBackups(filepath.Join(c.dir, "n1", persist.IdentityFile, "backups"))
		}, `backup_failed`},
		"the newest backup is truncated": {1, func(c *faultCluster) {
			c.scheduleBackups(filepath.Join(c.dir, "backups"))
			c.eventually(func() error {
				s, err := c.client.Status(c.Context())
				if err != nil || s.Backup == nil || s.Backup.CheckedMs == s.Backup.TakenMs {
					return errors.Join(err, errors.New("no backup has been skipped yet"))
				}
				return os.Truncate(s.Backup.Location, 100)
			})
		}, `backup_corrupt`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newFaultCluster(t, f.nodes, node.Config{})
			for _, command := range []string{"status", "doctor"} {
				c.eventually(func() error { return checkFaultReported(0, "", command, "-c", c.addrs[0]) })
			}
			f.plant(c)
			for _, command := range []string{"status", "doctor"} {
				c.eventually(func() error { return checkFaultReported(1, f.want, command, "-c", c.addrs[0]) })
			}
		})
	}
}

// syncsh status must warn about a cluster whose setup is probably a mistake, even if the cluster is
// healthy.
func TestPlantedFaultsStatusWarnings(t *testing.T) {
	t.Parallel()
	c, other := newFaultCluster(t, 2, node.Config{}), newFaultCluster(t, 1, node.Config{})
	awaitWarning := func(pattern string, addrs ...string) {
		t.Helper()
		c.eventually(func() error {
			return checkFaultReported(0, `(warning: |"warnings":\[")`+pattern, "status", "-c", strings.Join(addrs, ","))
		})
	}
	c.eventually(func() error { return checkFaultReported(0, "", "status", "-c", c.addrs[0]) })
	if out, _ := exec.Command("syncsh", "status", "-c", strings.Join(c.addrs, ",")).Output(); bytes.Contains(out, []byte("warning")) {
		t.Errorf("a sound setup has warnings:\n%s", out)
	}
	awaitWarning(`address \S+: node n1 belongs to another cluster`, c.addrs[0], other.addrs[0])
	other.nodes[0].Kill()
	awaitWarning(`address \S+: .*can't fail over`, c.addrs[0], other.addrs[0])
	c.nodes[1].Kill()
	c.confs[1].Durability = "async"
	c.restart(1)
	awaitWarning(`durability: async on n2, fsync on n1`, c.addrs[0])
	// If n2 is the leader, the outcome of its removal may be unknown. With its id, a retry is safe.
	members, err := c.client.Members(t.Context())
	c.check(err)
	n2, err := membership.Pick(members, "n2")
	c.check(err)
	c.eventually(func() error { return exec.Command("syncsh", "member", "remove", n2.ID, "-c", c.addrs[0]).Run() })
	awaitWarning(`address \S+: node n2 is not a member`, c.addrs...)
	for _, args := range [][]string{{"snapshot"}, {"backup", t.TempDir()}, {"export", "kv.data"}} {
		c.eventually(func() error { // n2 may learn of its removal a moment later
			out, err := exec.Command("syncsh", append(args, "--stale", "-c", c.addrs[1])...).CombinedOutput()
			if err != nil || !bytes.Contains(out, []byte("n2 was removed from the cluster")) {
				return fmt.Errorf("%s from a removed node: %v\n%s", args[0], err, out)
			}
			return nil
		})
	}
}

// Nodes that each bootstrap with --expect 1 form separate clusters, although --join connects them.
// Each is healthy, so the status must name the other.
func TestPlantedFaultsSeparateClusters(t *testing.T) {
	t.Parallel()
	c, other := newFaultCluster(t, 1, node.Config{}), newFaultCluster(t, 1, node.Config{})
	other.nodes[0].Kill()
	c.nodes[0].Kill() // a node refuses to start if a join address has already responded from another cluster
	other.confs[0].Name, other.confs[0].Data, other.confs[0].Join = "other", t.TempDir(), nil
	other.restart(0)
	other.run("status", "--wait", patience.String())
	other.nodes[0].Kill()
	other.confs[0].Join = c.addrs // a blank node would refuse to bootstrap beside them
	other.restart(0)
	c.restart(0)
	for _, command := range []string{"status", "doctor"} {
		c.eventually(func() error {
			return checkFaultReported(0, `refuses to join with other at \S+, which belongs to another cluster`, command, "-c", c.addrs[0])
		})
	}
	c.eventually(func() error {
		return checkFaultReported(0, "node other is not a member of this cluster", "doctor", "-c", c.addrs[0], "--addr", other.addrs[0])
	})
}

// A node was moved by copying its data directory, and the original has started again. Both are
// healthy leaders, so only a command that is given both addresses can notice.
func TestPlantedFaultsCopiedNode(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 1, node.Config{})
	c.nodes[0].Kill()
	moved := c.confs[0]
	moved.Addr, moved.Data, moved.Join = wiretest.Addrs(t, 1)[0], filepath.Join(c.dir, "copy"), nil
	c.check(os.CopyFS(moved.Data, os.DirFS(c.confs[0].Data)))
	cluster.Launch(t, moved)
	c.eventually(func() error { return checkFaultReported(0, "", "status", "-c", moved.Addr) })
	c.restart(0)
	both := c.addrs[0] + "," + moved.Addr
	c.eventually(func() error { return checkFaultReported(0, "node n1 runs twice", "status", "-c", both) })
	c.eventually(func() error { return checkFaultReported(1, "node n1 runs twice", "doctor", "-c", both) })

	alias := strings.Replace(moved.Addr, "127.0.0.1", "localhost", 1)
	if out, _ := exec.Command("syncsh", "status", "-c", moved.Addr+","+alias).CombinedOutput(); bytes.Contains(out, []byte("runs twice")) {
		t.Errorf("two addresses of one process:\n%s", out)
	}
}

// A node without a data directory bootstraps a new cluster when it restarts. A client may still be
// watching the old cluster. Its watch must then fail with ErrOtherCluster, not with a permission
// error.
func TestWatchOfReplacedCluster(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 1, node.Config{})
	c.nodes[0].Kill()
	cluster.StartNode(t, node.Config{Name: "n1", Addr: c.addrs[0], Expect: 1})
	c.eventually(func() error {
		err := watch.Print(t.Context(), c.client, []client.WatchOptions{{Topic: "*", Timeout: 100 * time.Millisecond}}, false)
		if !errors.Is(err, client.ErrOtherCluster) || exitCode(err) != exitFailed {
			return fmt.Errorf("exit code %d: %w", exitCode(err), err)
		}
		return nil
	})
}
