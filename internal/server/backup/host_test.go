package backup_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const shipCluster = "00112233445566778899aabbccddeeff"

// hookedStore calls a function before each request, which may make it fail. size is that of a Put.
type hookedStore struct {
	backup.Store
	hook  *func(op, name string, size int64) error
	hides *func(location string) bool // selects the files that a listing leaves out
}

func (s hookedStore) before(op, name string, size int64) error {
	if *s.hook == nil {
		return nil
	}
	return (*s.hook)(op, name, size)
}

func (s hookedStore) List(ctx context.Context) ([]backup.File, error) {
	if err := s.before("list", "", 0); err != nil {
		return nil, err
	}
	files, err := s.Store.List(ctx)
	return slices.DeleteFunc(files, func(f backup.File) bool { return *s.hides != nil && (*s.hides)(s.Location(f.Name)) }), err
}

func (s hookedStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if err := s.before("open", s.Location(name), 0); err != nil {
		return nil, 0, err
	}
	return s.Store.Open(ctx, name)
}

func (s hookedStore) Put(ctx context.Context, name string, content *io.SectionReader) error {
	if err := s.before("put", name, content.Size()); err != nil {
		return err
	}
	return s.Store.Put(ctx, name, content)
}

func (s hookedStore) Delete(ctx context.Context, name string) error {
	if err := s.before("delete", name, 0); err != nil {
		return err
	}
	return s.Store.Delete(ctx, name)
}

func (s hookedStore) Sub(name string) backup.Store {
	return hookedStore{s.Store.Sub(name), s.hook, s.hides}
}

// testHost is a leader with a Coordinator, whose clock and log the test controls. Each entry has one index.
type testHost struct {
	*testing.T
	backup.Host // nil: the test plays the part of the tasks that need the other methods
	coordinator *backup.Coordinator
	store       backuptest.Memory
	hook        func(op, name string, size int64) error
	hides       func(location string) bool
	report      backup.Report

	name    string
	now     time.Time
	leader  raft.ID
	term    raft.Term
	index   uint64
	changed uint64
	recent  *piece.Buffer
	disk    *persist.MemFS // nil if the host has no history
	dir     *persist.Dir
	alarms  []string
}

// newTestHost returns a host with a history, and a backup at index 1.
func newTestHost(t *testing.T) *testHost {
	h := &testHost{T: t, name: "original", store: backuptest.NewMemory(), now: time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC), leader: 1, term: 1, disk: persist.NewMemFS()}
	var err error
	h.dir, err = persist.Open("data", persist.Options{FS: h.disk, SegmentBytes: 1 << 20})
	h.check(err)
	h.check(h.dir.SetIdentity(persist.Identity{NodeID: 1, Name: "n1"}))
	_, err = h.dir.Load()
	h.check(err)
	h.restart()
	h.apply(10)
	h.run(0)
	h.backUp()
	return h
}

// restart replaces the coordinator and the buffer.
func (h *testHost) restart() {
	h.recent = piece.NewBuffer(16 << 10)
	h.recent.Note(raft.Entry{}, raft.Index(h.index), [16]byte{})
	h.coordinator = backup.NewCoordinator(backup.Config{
		Store: hookedStore{h.store, &h.hook, &h.hides}, Every: time.Hour, Delay: time.Second, Log: slog.New(slog.DiscardHandler), WorkBytes: 1 << 20, Uploader: h.name,
	}, h)
}

// clone returns another node with the same state and destination, but no history.
func (h *testHost) clone() *testHost {
	other := &testHost{T: h.T, name: "clone", store: h.store, now: h.now, leader: h.leader, term: h.term, index: h.index, changed: h.changed}
	other.restart()
	return other
}

func (h *testHost) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *testHost) Now() time.Time          { return h.now }
func (h *testHost) ID() raft.ID             { return 1 }
func (h *testHost) Cluster() string         { return shipCluster }
func (h *testHost) Leader() raft.ID         { return h.leader }
func (h *testHost) ChangedAt() uint64       { return h.changed }
func (h *testHost) Recent() *piece.Buffer   { return h.recent }
func (h *testHost) BackupGap(text string)   { h.alarms = append(h.alarms, "gap: "+text) }
func (h *testHost) BackupCorrupt(err error) { h.alarms = append(h.alarms, "corrupt: "+err.Error()) }

func (h *testHost) ReportBackup(wire.BackupStatus) {}

func (h *testHost) DigestAt(context.Context, uint64) (*[16]byte, error) { return nil, nil }

func (h *testHost) CurrentIndex(context.Context) (uint64, error) { return h.index, nil }

func (h *testHost) OpenHistory() (*persist.Past, error) {
	if h.disk == nil {
		return nil, nil
	}
	return persist.OpenPast("data", h.disk)
}

// nextEntry returns a call with an argument that can't be compressed.
func (h *testHost) nextEntry(bytes int) raft.Entry {
	args := make([]byte, bytes)
	rand.NewChaCha8([32]byte{byte(h.index), byte(h.index >> 8), byte(h.term)}).Read(args)
	data := command.AppendBatch(nil, command.BatchHead{Clock: h.now.UnixMilli(), Count: 1}, command.AppendCall(nil, 0, 0, "kv", "set", args))
	return raft.Entry{Index: raft.Index(h.index + 1), Term: h.term, Span: 1, Kind: raft.EntryBatch, Data: data}
}

func (h *testHost) save(e raft.Entry, commit raft.Index) {
	if h.disk != nil {
		h.check(h.dir.Append(raft.Save{HardState: &raft.HardState{Term: h.term, Commit: commit}, Entries: []raft.Entry{e}}))
		h.check(h.dir.Sync())
	}
}

// apply commits and applies a call. As on a real disk, the commit index lags.
func (h *testHost) apply(bytes int) {
	e := h.nextEntry(bytes)
	h.save(e, raft.Index(max(h.index, 2)-2))
	h.index++
	h.changed = h.index
	h.recent.Note(e, e.Index, [16]byte{1})
}

// run lets time pass, and does what the coordinator asks for.
func (h *testHost) run(d time.Duration) {
	for end := h.now.Add(d); ; h.now = h.now.Add(backup.WatchEvery) {
		if h.coordinator.Watch().Upload {
			h.coordinator.Upload(h.Context())
		}
		if h.coordinator.Watch().Tidy {
			h.coordinator.Tidy(h.Context())
		}
		h.report = h.coordinator.Watch()
		if !h.now.Before(end) {
			return
		}
	}
}

// calls applies a call of the given size in each of n seconds.
func (h *testHost) calls(n, bytes int) {
	for range n {
		h.apply(bytes)
		h.run(time.Second)
	}
}

// tryBackUp stores a file that stands for a backup of the current state.
func (h *testHost) tryBackUp(bytes int) (string, error) {
	name := h.coordinator.NameBackup(h.index)
	file := io.NewSectionReader(strings.NewReader(strings.Repeat("x", bytes)), 0, int64(bytes))
	return name.String(), h.coordinator.StoreBackup(h.Context(), name, func() error { return h.coordinator.Store.Put(h.Context(), name.String(), file) })
}

func (h *testHost) backUp() {
	h.Helper()
	_, err := h.tryBackUp(1)
	h.check(err)
	h.run(0)
}

func (h *testHost) expireOldestBackup() {
	files, _ := h.store.List(h.Context())
	name := files[slices.IndexFunc(files, func(f backup.File) bool { return strings.HasSuffix(f.Name, backup.Suffix) })].Name
	hook := h.hook
	h.hook = nil
	h.check(h.coordinator.DeleteBackup(h.Context(), name))
	h.hook = hook
}

func (h *testHost) timeline(number int) backup.Store {
	return h.store.Sub(backup.Timeline{Cluster: shipCluster, Number: number}.String())
}

func (h *testHost) pieces(timeline int) []backup.File {
	files, _ := h.timeline(timeline).List(h.Context())
	return slices.DeleteFunc(files, func(f backup.File) bool { return !strings.HasSuffix(f.Name, ".log") })
}

// logged returns the indexes that can be read from the last timeline, as in "2-5 9-9".
func (h *testHost) logged() string {
	h.Helper()
	l, err := backuptest.List(h.Context(), h.store)
	h.check(err)
	var ranges [][2]raft.Index
	h.check(l.Select(backup.Timeline{Cluster: shipCluster}).Entries(0, func(e raft.Entry, _ bool) error {
		if n := len(ranges); n > 0 && ranges[n-1][1]+1 == e.Index {
			ranges[n-1][1]++
		} else {
			ranges = append(ranges, [2]raft.Index{e.Index, e.Index})
		}
		return nil
	}))
	var texts []string
	for _, r := range ranges {
		texts = append(texts, fmt.Sprint(r[0], "-", r[1]))
	}
	return strings.Join(texts, " ")
}

// expect checks the log in the destination, and that each of the new alarms starts with the given text.
func (h *testHost) expect(logged string, alarms ...string) {
	h.Helper()
	if got := h.logged(); got != logged || !slices.EqualFunc(h.alarms, alarms, strings.HasPrefix) {
		h.Fatalf("the destination has %q, with the alarms %q; want %q and %q", got, h.alarms, logged, alarms)
	}
	h.alarms = nil
}
