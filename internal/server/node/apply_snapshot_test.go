package node

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// slowDumpFS delays each block that is written to a snapshot file, and each that is read to verify it.
type slowDumpFS struct {
	persist.FS
	write, verify atomic.Int64 // in ns
}

func (fs *slowDumpFS) Create(path string) (persist.File, error) { return fs.slow(path, fs.FS.Create) }
func (fs *slowDumpFS) Open(path string) (persist.File, error)   { return fs.slow(path, fs.FS.Open) }

func (fs *slowDumpFS) slow(path string, open func(string) (persist.File, error)) (persist.File, error) {
	f, err := open(path)
	if temporary, _ := filepath.Match("snapshot-*.tmp", filepath.Base(path)); temporary && err == nil {
		f = slowDumpFile{f, fs}
	}
	return f, err
}

type slowDumpFile struct {
	persist.File
	fs *slowDumpFS
}

func (f slowDumpFile) WriteAt(p []byte, offset int64) (int, error) {
	time.Sleep(time.Duration(f.fs.write.Load()))
	return f.File.WriteAt(p, offset)
}

func (f slowDumpFile) ReadAt(p []byte, offset int64) (int, error) {
	time.Sleep(time.Duration(f.fs.verify.Load()))
	return f.File.ReadAt(p, offset)
}

// Calls that arrive too fast for a long snapshot keep the log and the old versions within their limits. Yet none waits
// for more than a small part of that snapshot.
func TestSnapshotSlowsCallsEvenly(t *testing.T) {
	const rows = 4 * textsPerRoom
	padding := strings.Repeat("x", 10_000)
	long := strings.Repeat("y", 1000)
	fillLog := func(t *testing.T, cl *client.Client, _ *rand.Rand) error {
		_, err := cl.Call(t.Context(), "texts", "ignore", padding)
		return err
	}
	fillVersions := func(t *testing.T, cl *client.Client, r *rand.Rand) error {
		_, err := cl.Call(t.Context(), "texts", "churn", r.IntN(rows), 10, long)
		return err
	}
	snapshot := func(t *testing.T, n *Node) error {
		_, err := dial(t, n).Snapshot(t.Context())
		return err
	}
	backup := func(t *testing.T, n *Node) error {
		raw, err := n.OpenBackup(t.Context())
		if err == nil {
			raw.Close()
		}
		return err
	}
	for i, c := range []struct {
		name      string
		call      func(*testing.T, *client.Client, *rand.Rand) error
		dump      func(*testing.T, *Node) error
		followers bool // they write the slow snapshots, and the leader does not
	}{
		{"log", fillLog, snapshot, false},
		{"versions", fillVersions, snapshot, false},
		{"versions in a backup", fillVersions, backup, false},
		{"log of the followers", fillLog, snapshot, true},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			if i > 0 {
				effort.Long(t)
			}
			fs := &slowDumpFS{FS: persist.OSFS()}
			var leader *Node
			var slow []*Node
			if c.followers {
				nodes, _ := startThree(t, func(i int, cfg *Config) {
					cfg.Memory, cfg.Priority = spillMemory, -i
					if i > 0 {
						cfg.FS = fs
					}
				})
				leader, slow = nodes[0], nodes[1:]
				time.Sleep(time.Minute)
				awaitCondition(t, "the preferred leader", leader.leads.Load)
			} else {
				leader = startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, FS: fs})
				slow = []*Node{leader}
			}
			cl := deployTexts(t, leader, 8)
			mustForTexts(t, cl, "add", 0, rows)

			fs.write.Store(int64(200 * time.Millisecond))
			fs.verify.Store(int64(10 * time.Millisecond))
			ended := make(chan error, len(slow))
			for _, n := range slow {
				go func() { ended <- c.dump(t, n) }()
			}
			n, began, r := slow[0], time.Now(), rand.New(rand.NewPCG(1, 2))
			var longest time.Duration
			for len(ended) == 0 {
				time.Sleep(2 * time.Millisecond)
				called := time.Now()
				mustSucceed(t, c.call(t, cl, r))
				longest = max(longest, time.Since(called))
				for _, name := range []string{"log", "versions"} {
					if h := holderUsage(n, name); h.Bytes > h.Limit+h.Limit/16 {
						t.Fatalf("%s takes %d of %d bytes", name, h.Bytes, h.Limit)
					}
				}
			}
			took := time.Since(began)
			for range slow {
				mustSucceed(t, <-ended)
			}
			t.Logf("the longest call took %v of %v", longest, took)
			if longest == 0 || longest > took/6 {
				t.Errorf("the longest call took %v of %v, want a wait, but no more than a sixth", longest, took)
			}
		})
	}
}

// This is TestLargeSpilled in virtual time, with a sixteenth of its memory, records and rate. The updates beside a long
// snapshot would copy more than old versions may retain. But the snapshot drops what it has written, so they don't queue.
func TestScatteredUpdatesDoNotQueueBehindASnapshot(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const rows, batch, period = 232_000, 2000, time.Second / 125
		fs := &slowDumpFS{FS: persist.OSFS()}
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Durability: "async", Memory: spillMemory, FS: fs})
		cl := deployTexts(t, n, 8)
		deployNamed(t, cl, "accounts.lua", `local A = object "accounts"
function A:init() self.rows = {} end
function A.replicated:add(from, n)
  for i = from, from + n - 1 do self.rows["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000, opened = now(), currency = "EUR"} end
end
function A.replicated:credit(i) local row = self.rows["acct" .. i] row.cents = row.cents + 1 end`)
		for from := 0; from < rows; from += batch {
			_, err := cl.Call(t.Context(), "accounts", "add", from, batch)
			mustSucceed(t, err)
		}
		_, err := cl.Snapshot(t.Context())
		mustSucceed(t, err)

		fs.write.Store(int64(270 * time.Millisecond))
		ended := make(chan error, 1)
		go func() {
			_, err := dial(t, n).Snapshot(t.Context())
			ended <- err
		}()
		began, r := time.Now(), rand.New(rand.NewPCG(1, 2))
		var longest time.Duration
		var retained int64
		for due := began; len(ended) == 0; due = due.Add(period) {
			time.Sleep(time.Until(due))
			_, err := cl.Call(t.Context(), "accounts", "credit", r.IntN(rows))
			mustSucceed(t, err)
			longest = max(longest, time.Since(due))
			retained = max(retained, n.holders.versions.Load())
		}
		mustSucceed(t, <-ended)
		took := time.Since(began)
		t.Logf("in %v, the longest call took %v, and versions retained %d of %d bytes", took, longest, retained, n.holders.versions.Limit())
		if took < 15*time.Second || longest > 100*time.Millisecond {
			t.Error("want a snapshot of at least 15 s, and no call that waits for it")
		}
	})
}

// A snapshot retains nothing while its file is verified.
func TestSnapshotReleasesItsVersionEarly(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		fs := &slowDumpFS{FS: persist.OSFS()}
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, FS: fs})
		cl := deployTexts(t, n, 1)
		mustForTexts(t, cl, "add", 0, textsPerRoom/4)
		fs.verify.Store(int64(time.Second))
		ended := make(chan error, 1)
		go func() {
			_, err := cl.Snapshot(t.Context())
			ended <- err
		}()
		time.Sleep(100 * time.Millisecond)
		mustForTexts(t, cl, "flip", 0, textsPerRoom/4)
		time.Sleep(time.Second)
		if h := holderUsage(n, "versions"); h.Bytes > 0 || len(ended) > 0 {
			t.Errorf("versions retain %d bytes; the snapshot has ended: %v", h.Bytes, len(ended) > 0)
		}
		mustSucceed(t, <-ended)
	})
}

// The estimate of a dump's progress keeps rising, and stays below 1, even if the dump is far longer than expected.
func TestDumpProgressNeverStalls(t *testing.T) {
	d := &dump{expected: 1000}
	last := -1.0
	for written := int64(0); written < 5000; written += 100 {
		d.written.Store(written)
		got := d.progress()
		if got <= last || got >= dumpShare {
			t.Fatalf("the progress is %v at %d bytes, after %v", got, written, last)
		}
		last = got
	}
}
