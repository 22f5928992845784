package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/server/scratch"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
)

const (
	spillMemory = 16 << 20
	spillRoom   = spillMemory / 4
	// textsPerRoom rows of the script take about a room. One call adds, changes or deletes textsPerCall.
	textsPerRoom = 4000
	textsPerCall = 100
)

const texts = `local T = object "texts"
local function key(i) return "key" .. 1000000 + i end
function T:init() self.rows = {} end
function T.replicated:add(from, n) for i = from, from + n - 1 do self.rows[key(i)] = ("%08d"):format(i):rep(125) end end
function T.replicated:flip(from, n) for i = from, from + n - 1 do self.rows[key(i)] = self.rows[key(i)]:reverse() end end
function T.replicated:delete(from, n) for i = from, from + n - 1 do self.rows[key(i)] = nil end end
function T.replicated:churn(i, n, text) for j = 1, n do self.rows[key((i + j * 997) % 16000) .. "+"] = text end end
function T.replicated:set(i, text) self.rows[key(i)] = text end
function T.replicated:ignore(text) end
function T.query:get(i) return self.rows[key(i)] end
`

// deployTexts deploys that script, and raises the quota to the given rooms.
func deployTexts(t *testing.T, n *Node, rooms int) *client.Client {
	t.Helper()
	awaitQuota(t, n)
	cl := dial(t, n)
	deployNamed(t, cl, "texts.lua", texts)
	awaitCondition(t, "the higher quota", func() bool {
		time.Sleep(100 * time.Millisecond)
		return cl.SetSetting(t.Context(), "state_bytes", float64(rooms*spillRoom)) == nil
	})
	return cl
}

// forTexts calls a method for the rows up to the given one. It stops at an error, and returns the rows that it has done.
// The pauses let ticks pass, as they would in real time.
func forTexts(t *testing.T, cl *client.Client, method string, from, to int) (int, error) {
	for ; from < to; from += textsPerCall {
		if _, err := cl.Call(t.Context(), "texts", method, from, textsPerCall); err != nil {
			return from, err
		}
		time.Sleep(10 * time.Millisecond)
	}
	return from, nil
}

func mustForTexts(t *testing.T, cl *client.Client, method string, from, to int) {
	t.Helper()
	if done, err := forTexts(t, cl, method, from, to); err != nil {
		t.Fatalf("%s at row %d: %v", method, done, err)
	}
}

func checkText(t *testing.T, cl *client.Client, row int) {
	t.Helper()
	v, err := cl.Query(t.Context(), "texts", "get", row)
	if got := mustSingleValue(t, v, err); got != strings.Repeat(fmt.Sprintf("%08d", row), 125) {
		t.Fatalf("row %d is %.20v", row, got)
	}
}

func hasAlarm(n *Node, name string) bool {
	n.alarms.mu.Lock()
	defer n.alarms.mu.Unlock()
	return n.alarms.kind[name] != nil
}

// limitedScratchFS limits the length of the scratch file, without announcing that in the free space.
type limitedScratchFS struct {
	persist.FS
	limit atomic.Int64
}

func newLimitedScratchFS(limit int64) *limitedScratchFS {
	fs := &limitedScratchFS{FS: persist.OSFS()}
	fs.limit.Store(limit)
	return fs
}

func (fs *limitedScratchFS) CreateUnnamed(dir string) (persist.File, error) {
	f, err := fs.FS.CreateUnnamed(dir)
	return limitedFile{f, &fs.limit}, err
}

type limitedFile struct {
	persist.File
	limit *atomic.Int64
}

func (f limitedFile) WriteAt(p []byte, offset int64) (int, error) {
	if offset+int64(len(p)) > f.limit.Load() {
		return 0, syscall.EFBIG
	}
	return f.File.WriteAt(p, offset)
}

// A full scratch file refuses growth, and lets data be changed and deleted. That holds after a replay and after a
// restart from a snapshot too. Deleting data ends it.
func TestFullScratchFileRefusesOnlyGrowth(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log logLines
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, FS: newLimitedScratchFS(2 * spillRoom)}
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		n := startNode(t, cfg)
		cl := deployTexts(t, n, 8)
		rows, err := forTexts(t, cl, "add", 0, 8*textsPerRoom)
		if client.CodeOf(err) != client.CodeBudget || rows < textsPerRoom || rows > 2*textsPerRoom {
			t.Fatalf("the state grows to %d rows, and then gives %v", rows, err)
		}
		settled := 0 // the length of the log when the node had last started up
		checkNoRefusal := func() {
			t.Helper()
			if since := log.String()[settled:]; strings.Contains(since, "writes are refused") {
				t.Fatalf("the node has refused all writes for a time:\n%s", since)
			}
		}
		checkNoRefusal()
		for _, restart := range effort.Pick([]string{"replay"}, []string{"none", "replay", "snapshot"}, []string{"none", "replay", "snapshot"}) {
			if restart == "snapshot" {
				_, err := cl.Snapshot(t.Context())
				mustSucceed(t, err)
			}
			if restart != "none" {
				stop(t, n)
				n = startNode(t, cfg)
				await(t, n)
				cl = dial(t, n)
			}
			time.Sleep(3 * time.Second) // a replay outruns the collector, which has now freed its pages
			settled = len(log.String())
			if _, err := forTexts(t, cl, "add", rows, rows+textsPerRoom); client.CodeOf(err) != client.CodeBudget || !hasAlarm(n, wire.AlarmScratchLow) {
				t.Fatalf("restart %s: growth gives %v; alarm: %v", restart, err, hasAlarm(n, wire.AlarmScratchLow))
			}
			mustForTexts(t, cl, "flip", 0, rows)
			mustForTexts(t, cl, "flip", 0, rows)
			mustForTexts(t, cl, "delete", rows-textsPerCall, rows)
			rows -= textsPerCall
			checkText(t, cl, 12)
			checkNoRefusal()
		}
		mustForTexts(t, cl, "delete", textsPerCall, rows)
		time.Sleep(time.Second)
		awaitCondition(t, "the end of the cap", func() bool {
			held := true
			onLoop(n, func(l *loop) { held = l.replica.Applied().Usage.Held })
			return !held && !hasAlarm(n, wire.AlarmScratchLow)
		})
		checkNoRefusal()
	})
}

// A disk that takes no page at all must not let updates fill the memory, nor a replay or a restore. The node
// continues once it has space.
func TestFailingScratchFileSparesTheMemory(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const rows = 4 * textsPerRoom
		fs := newLimitedScratchFS(1 << 40)
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, FS: fs}
		n := startNode(t, cfg)
		cl := deployTexts(t, n, 8)
		mustForTexts(t, cl, "add", 0, rows)
		checkMemory := func(when string) {
			t.Helper()
			if got := n.spill.resident.Load(); got < spillRoom || got > 2*spillRoom {
				t.Errorf("%s: the state takes %d bytes in a room of %d", when, got, spillRoom)
			}
		}

		fs.limit.Store(0)
		done, err := forTexts(t, cl, "flip", textsPerCall, rows)
		if err == nil || !strings.Contains(err.Error(), "no space for the scratch file") {
			t.Fatalf("updates end at row %d with %v", done, err)
		}
		checkMemory("after updates")
		checkText(t, cl, 12)
		fs.limit.Store(1 << 40)
		mustForTexts(t, cl, "flip", done, rows)

		stop(t, n)
		fs.limit.Store(0)
		n = startNode(t, cfg)
		time.Sleep(5 * time.Second)
		checkMemory("in a replay")
		if !hasAlarm(n, wire.AlarmScratchLow) {
			t.Error("the waiting node has no alarm")
		}
		fs.limit.Store(1 << 40)
		await(t, n)
		cl = dial(t, n)
		checkText(t, cl, 12)
		_, err = cl.Snapshot(t.Context())
		mustSucceed(t, err)

		stop(t, n)
		fs.limit.Store(0)
		n = startNode(t, cfg)
		select {
		case <-n.Done():
		case <-n.Ready():
		}
		if !hasEnded(n) || !errors.Is(n.Err(), scratch.ErrFull) {
			t.Errorf("a restore without space ends with %v", n.Err())
		}
	})
}

func hasEnded(n *Node) bool {
	select {
	case <-n.Done():
		return true
	default:
		return false
	}
}

// If other files take the disk after the quota was raised, the scratch file leaves the rest to the log and the snapshots.
func TestScratchFileLeavesSpaceForSnapshots(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		fs := persist.NewMemFS()
		cfg := Config{Name: "n1", Single: true, Data: "/data", Memory: spillMemory, FS: fs, segmentBytes: 1 << 20}
		n := startNode(t, cfg)
		cl := deployTexts(t, n, 8)
		mustForTexts(t, cl, "add", 0, textsPerRoom*3/2)
		_, err := cl.Snapshot(t.Context())
		mustSucceed(t, err)
		fs.SetSpace(6 << 20)
		rows, err := forTexts(t, cl, "add", textsPerRoom*3/2, 8*textsPerRoom)
		if free := n.dir.FreeBytes(); client.CodeOf(err) != client.CodeBudget || free < n.budget.Log {
			t.Fatalf("growth ends at %d rows with %v, and leaves %d bytes", rows, err, free)
		}
		_, err = cl.Snapshot(t.Context())
		mustSucceed(t, err)
		mustForTexts(t, cl, "delete", 0, rows)
	})
}

// A lagging follower installs a spilled snapshot in place of its own spilled state, and in the same part of its file.
func TestSpilledStateIsTransferred(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const rows = 4 * textsPerRoom
		var configs [3]Config
		var peak, installs atomic.Int64
		var follower atomic.Pointer[Node]
		nodes, _ := startThree(t, func(i int, cfg *Config) {
			cfg.Memory, cfg.Priority = spillMemory, -i
			cfg.onWork = func(w *replica.Work) {
				if n := follower.Load(); i == 2 && n != nil {
					if w.Kind == replica.WorkInstall {
						installs.Add(1)
					}
					peak.Store(max(peak.Load(), n.scratch.Usage().Allocated))
				}
			}
			configs[i] = *cfg
		})
		cl := deployTexts(t, nodes[0], 8)
		mustForTexts(t, cl, "add", 0, rows)
		stop(t, nodes[2])
		for range 100 {
			_, err := cl.Call(t.Context(), "texts", "ignore", strings.Repeat("x", 50_000))
			mustSucceed(t, err)
		}
		n := startNode(t, configs[2])
		follower.Store(n)
		await(t, n)
		checkText(t, dial(t, n), rows-1)
		if installs.Load() == 0 {
			t.Error("the follower has installed no snapshot")
		}
		if got := n.spill.resident.Load(); got > spillRoom {
			t.Errorf("the installed state takes %d bytes of memory", got)
		}
		if got := peak.Load(); got > 6*spillRoom {
			t.Errorf("the scratch file has grown to %d bytes for a state of %d", got, 4*spillRoom)
		}
	})
}

// If its data directory is deleted, a node still makes a backup, and keeps that out of its memory.
func TestRescueOfASpilledState(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory})
		cl := deployTexts(t, n, 8)
		mustForTexts(t, cl, "add", 0, textsPerRoom*3/2)
		temp := filepath.Join(t.TempDir(), "temp")
		t.Setenv("TMPDIR", temp)
		mustSucceed(t, os.RemoveAll(n.cfg.Data))
		awaitCondition(t, "the rescue", func() bool { return n.rescue.dir.Load() != nil })
		if _, err := n.OpenBackup(t.Context()); err == nil || !strings.Contains(err.Error(), temp) {
			t.Errorf("without a temporary directory, the backup gives %v", err)
		}
		mustSucceed(t, os.Mkdir(temp, 0o700))
		raw, err := n.OpenBackup(t.Context())
		mustSucceed(t, err)
		defer raw.Close()
		if size, err := raw.Size(); err != nil || size == 0 || uint64(size) != raw.Meta.Bytes {
			t.Errorf("the backup has %d of %d bytes: %v", size, raw.Meta.Bytes, err)
		}
	})
}

// The status shows what is cold and what is pinned, and has neither for a state that fits.
func TestStatusShowsColdData(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory})
		cl := deployTexts(t, n, 8)
		s, err := cl.Status(t.Context())
		if err != nil || s.State.Spilled || s.Nodes[0].Scratch != nil {
			t.Fatalf("an empty state has the status %+v, %v", s, err)
		}
		const rows, long = textsPerRoom * 5 / 4, 100_000
		mustForTexts(t, cl, "add", 0, rows)
		_, err = cl.Call(t.Context(), "texts", "set", 0, strings.Repeat("x", long))
		mustSucceed(t, err)
		time.Sleep(10 * time.Second)
		checkText(t, cl, 1000)
		s, err = cl.Status(t.Context())
		mustSucceed(t, err)
		if u := s.State; !u.Spilled || u.PinnedBytes < long || u.PinnedBytes > 2*long {
			t.Errorf("the state is %+v", u)
		}
		if u := s.Nodes[0].Scratch; u == nil || u.ColdBytes < rows*900 || u.FileBytes < u.ColdBytes || u.ReadBytes == 0 || u.WrittenBytes < rows*900 {
			t.Errorf("the scratch file is %+v", u)
		}
		mustForTexts(t, cl, "flip", 0, rows)
		if h := holderUsage(n, "cold"); h.Bytes < h.Limit/2 || h.Bytes > h.Limit {
			t.Errorf("the cache and the bookkeeping take %+v", h)
		}
	})
}
