package node_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

const (
	historyAge    = 12 * time.Second
	historyPeriod = historyAge / 12
	sessionTTL    = time.Second
	// erasedWithin is the bound of the manual. Sessions count their time in whole seconds.
	erasedWithin = historyAge*3/2 + sessionTTL + time.Second
)

const peopleScript = `local People = object "people"
function People:init() self.rows = {} end
function People.replicated:set(key, value) self.rows[key] = value end
function People.replicated:pop(key)
  local value = self.rows[key]
  self.rows[key] = nil
  return value
end
function People.replicated:announce(value) emit("joined", value) end
function People.replicated:remind(seconds, value) return after(seconds, "fail", value) end
function People.replicated:fail(value) error("no reminder") end
`

// datedFS is the system's file system, but dates a file by virtual time when it gets its name.
type datedFS struct{ persist.FS }

func (f datedFS) Rename(from, to string) error {
	if strings.HasSuffix(from, ".tmp") {
		if err := os.Chtimes(from, time.Time{}, time.Now()); err != nil {
			return err
		}
	}
	return f.FS.Rename(from, to)
}

// SyncDir and the files' Sync do nothing, since no host crashes in these tests.
func (datedFS) SyncDir(string) error { return nil }

func (f datedFS) Create(path string) (persist.File, error) { return unsynced(f.FS.Create(path)) }
func (f datedFS) Open(path string) (persist.File, error)   { return unsynced(f.FS.Open(path)) }

type unsyncedFile struct{ persist.File }

func (unsyncedFile) Sync() error { return nil }

func unsynced(f persist.File, err error) (persist.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

// erasing is a cluster of three nodes whose histories have an age.
type erasing struct {
	*cluster.Cluster
	t *testing.T
}

func startErasing(t *testing.T, configure func(i int, cfg *node.Config)) *erasing {
	e := &erasing{t: t}
	e.Cluster = cluster.Start(t, 3, func(i int, cfg *node.Config) {
		cfg.Data, cfg.FS = t.TempDir(), datedFS{persist.OSFS()}
		cfg.History.Age = historyAge
		cfg.SetSegmentBytes(128 << 10) // an idle cluster never fills one
		if configure != nil {
			configure(i, cfg)
		}
	})
	e.AwaitHealthy()
	cl := e.Dial(client.Config{})
	defer cl.Close()
	cluster.Deploy(t, cl, "people.lua", peopleScript)
	e.must(cl.SetSetting(t.Context(), "session_ttl", sessionTTL.Seconds()))
	// The history thins out snapshots that are larger than the log between them, which delays the expiry.
	ballast := make([]byte, 64<<10)
	rand.Read(ballast)
	e.call("set", "ballast", string(ballast))
	return e
}

func (e *erasing) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

// call calls a method in a session of its own, as the command line does.
func (e *erasing) call(method string, args ...any) []any {
	e.t.Helper()
	cl := e.Dial(client.Config{})
	defer cl.Close()
	results, err := cl.Call(e.t.Context(), "people", method, args...)
	e.must(err)
	return results
}

// holders returns the files of a data directory that contain the text. It decompresses snapshots,
// and searches all other files as they are.
func (e *erasing) holders(dir, text string) (found []string) {
	e.t.Helper()
	for {
		found = nil
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := os.ReadFile(path)
			if err == nil && persist.StartsLikeSnapshot(bytes.NewReader(content)) {
				content = append(content, decompressed(content)...)
			}
			if bytes.Contains(content, []byte(text)) {
				found = append(found, path)
			}
			return err
		})
		if !errors.Is(err, fs.ErrNotExist) { // otherwise the node has moved a file meanwhile
			e.must(err)
			return found
		}
	}
}

// decompressed returns as much of a snapshot's content as is readable, since it may be partial.
func decompressed(file []byte) []byte {
	r, err := persist.OpenSnapshotStream(io.NopCloser(bytes.NewReader(file)), int64(len(file)), "snapshot")
	if err != nil {
		return nil
	}
	defer r.Close()
	content, _ := io.ReadAll(r)
	return content
}

// wantOnDisks checks that every node has the text in its data directory, or that none has.
func (e *erasing) wantOnDisks(text string, want bool) {
	e.t.Helper()
	for _, cfg := range e.Configs {
		if found := e.holders(cfg.Data, text); (len(found) > 0) != want {
			e.t.Errorf("%s has %q in the files %v; want it on disk: %v", cfg.Name, text, found, want)
		}
	}
}

// Values are deleted or overwritten at every phase of the expiry. Each stays in the history for
// its age, and is gone within the bound. Other calls are not disturbed.
func TestDeletedValueLeavesEveryDisk(t *testing.T) {
	effort.Long(t)
	for name, callEvery := range map[string]time.Duration{"idle": 0, "quiet": 170 * time.Millisecond} {
		memnet.Run(t, name, func(t *testing.T) {
			e := startErasing(t, nil)
			term := e.AwaitHealthy().Term
			if callEvery > 0 {
				defer e.keepCalling(callEvery)()
			}
			const count, apart = 8, historyPeriod * 6 / 10
			value := func(i int) string { return fmt.Sprintf("person%d@example.com", i) }
			e.call("set", "kept", "kept@example.com")
			for i := range count {
				e.call("set", i, value(i))
			}
			time.Sleep(2 * historyPeriod)
			began := time.Now()
			sleepUntil := func(i int, after time.Duration) { time.Sleep(time.Until(began.Add(time.Duration(i)*apart + after))) }
			var before [count]uint64
			for i := range count {
				sleepUntil(i, 0)
				before[i] = e.AwaitHealthy().Index.Commit
				if i%2 == 0 {
					e.call("pop", i)
				} else {
					e.call("set", i, "overwritten")
				}
			}
			for i := range count {
				sleepUntil(i, historyAge-historyPeriod/10)
				p, err := history.Open(e.Configs[i%3].Data, nil)
				e.must(err)
				_, err = p.At(t.Context(), before[i])
				e.must(err)
			}
			for i := range count {
				sleepUntil(i, erasedWithin)
				e.wantOnDisks(value(i), false)
			}
			e.wantOnDisks("kept@example.com", true)
			if got := e.AwaitHealthy().Term; got != term {
				t.Errorf("the term went from %d to %d", term, got)
			}
		})
	}
}

// keepCalling makes calls that fill a segment now and then, until the returned function is called.
func (e *erasing) keepCalling(every time.Duration) (stop func()) {
	cl, stopped := e.Dial(client.Config{}), make(chan struct{})
	var caller sync.WaitGroup
	caller.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(every):
			}
			if _, err := cl.Call(e.t.Context(), "people", "set", "other", strings.Repeat("x", 10<<10)); err != nil {
				e.t.Error(err)
			}
		}
	})
	return func() {
		close(stopped)
		caller.Wait()
	}
}

// A node forgets at each start which entries it may discard, and must still discard them.
func TestValueIsErasedDespiteRestarts(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		e := startErasing(t, nil)
		follower := (e.Leader() + 1) % 3
		e.call("set", "a", "gone@example.com")
		e.call("pop", "a")
		for end := time.Now().Add(erasedWithin); time.Now().Before(end); {
			e.Restart(follower)
			time.Sleep(2 * historyPeriod)
		}
		e.wantOnDisks("gone@example.com", false)
	})
}

// The age is set per node, so a follower can't rely on the leader to have one.
func TestOnlyAFollowerHasAnAge(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		e := startErasing(t, func(i int, cfg *node.Config) {
			if i > 0 {
				cfg.History, cfg.Priority = persist.History{}, 1
			}
		})
		e.AwaitStatus("another leader than n1", func(s *client.Status) bool { return s.Leader != "" && s.Leader != "n1" })
		e.call("set", "a", "gone@example.com")
		e.call("pop", "a")
		time.Sleep(erasedWithin)
		if found := e.holders(e.Configs[0].Data, "gone@example.com"); len(found) > 0 {
			t.Errorf("the value is still in %v", found)
		}
		if len(e.holders(e.Configs[1].Data, "gone@example.com")) == 0 {
			t.Error("a node without an age has discarded its log")
		}
	})
}

// installLog counts the snapshots that a node logs as installed.
type installLog struct {
	mu    sync.Mutex
	count int
}

func (l *installLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count += bytes.Count(line, []byte("installed the leader's snapshot"))
	return len(line), nil
}

func (l *installLog) installs() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

// logInstalls returns the log that a node will write to after its next start.
func (e *erasing) logInstalls(i int) *installLog {
	log := &installLog{}
	e.Configs[i].Logger = slog.New(slog.NewTextHandler(log, nil))
	return log
}

// A follower that is absent for less than a quarter of the age catches up from the log, although
// the leader has taken snapshots meanwhile.
func TestBrieflyAbsentFollowerNeedsNoSnapshot(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const age, restart = time.Minute, 3 * time.Second
		e := startErasing(t, func(_ int, cfg *node.Config) { cfg.History.Age = age })
		follower := (e.Leader() + 1) % 3
		log := e.logInstalls(follower)
		for range 2 {
			e.Nodes[follower].Kill()
			e.call("set", "a", "missed")
			time.Sleep(age/4 - restart)
			e.Restart(follower)
			time.Sleep(restart)
			e.wantOnDisks("missed", true)
		}
		if got := log.installs(); got != 0 {
			t.Errorf("the follower installed %d snapshots, want none", got)
		}
	})
}

// A follower that is absent for long gets a snapshot, and never sees a value that was overwritten
// meanwhile. Its own old files expire after its return.
func TestExpiryAfterALongAbsence(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		e := startErasing(t, nil)
		follower := (e.Leader() + 1) % 3
		log := e.logInstalls(follower)
		e.call("set", "a", "before@example.com")
		time.Sleep(2 * historyPeriod)
		e.Nodes[follower].Kill()
		e.call("pop", "a")
		e.call("set", "b", "meanwhile@example.com")
		e.call("set", "b", "overwritten")
		time.Sleep(historyAge / 2)
		e.Restart(follower)
		time.Sleep(historyAge / 2)
		if found := e.holders(e.Configs[follower].Data, "meanwhile@example.com"); len(found) > 0 || log.installs() != 1 {
			t.Errorf("the follower installed %d snapshots, want 1, and has the overwritten value in %v", log.installs(), found)
		}
		time.Sleep(erasedWithin - historyAge/2)
		e.wantOnDisks("before@example.com", false)
	})
}

// This follows "Erasing a value" in docs/HISTORY.md. Each copy that the page lists outlasts the
// bound, and is gone within the bound once the operator has done what the page says.
func TestErasingAsTheManualSays(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		ctx := t.Context()
		e := startErasing(t, nil)
		cl := e.Dial(client.Config{})
		e.must(cl.SetSetting(ctx, "session_ttl", 3600))
		cluster.DeployBuiltins(t, cl, "queue")
		run := func(source string) {
			t.Helper()
			_, err := cl.ExecLua(ctx, source)
			e.must(err)
		}

		e.call("announce", "event@example.com")
		pending := e.call("remind", 3600, "pending@example.com")[0]
		e.call("remind", 0.1, "failed@example.com")
		run(`queue:put("dead@example.com")`)
		run(`queue:configure{tries = 1} queue:fail(queue:reserve().receipt)`)
		for range 200 { // more sessions than the entries of a few periods remove
			e.call("set", "other", "")
		}
		e.call("set", "a", "result@example.com")
		live := e.Dial(client.Config{})
		_, err := live.Call(ctx, "people", "pop", "a")
		e.must(err)
		e.call("set", "b", "displaced@example.com")
		busy := e.Dial(client.Config{})
		for range 3 {
			_, err := busy.Call(ctx, "people", "pop", "b")
			e.must(err)
		}
		copies := []string{"event@example.com", "pending@example.com", "failed@example.com", "dead@example.com", "result@example.com"}
		time.Sleep(erasedWithin)
		for _, text := range copies {
			e.wantOnDisks(text, true)
		}
		e.wantOnDisks("displaced@example.com", false)

		e.must(cl.SetSetting(ctx, "events", 0))
		e.must(cl.SetSetting(ctx, "events", 1000))
		run(fmt.Sprintf("cancel(%d)", pending))
		_, err = cl.DiscardTimers(ctx, 0)
		e.must(err)
		run(`queue:forget(queue:dead_letters()[1].id)`)
		e.must(cl.SetSetting(ctx, "session_ttl", 1))
		time.Sleep(3 * time.Second)
		e.must(cl.SetSetting(ctx, "session_ttl", 3600))
		time.Sleep(erasedWithin)
		for _, text := range copies {
			e.wantOnDisks(text, false)
		}
		if _, err := live.Call(ctx, "people", "set", "a", "new"); err != nil {
			t.Errorf("the client of an ended session can't continue: %v", err)
		}
	})
}
