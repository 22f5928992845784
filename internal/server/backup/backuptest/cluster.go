package backuptest

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const shopScript = `local Shop = object "shop"
function Shop:init() self.orders = {} end
function Shop.replicated:order(id) self.orders[id] = index() end`

// A Cluster applies commands to a state machine, and writes its backups and its log when a test says so.
// It names the pieces as docs/internals/FORMATS.md says, without the code of package backup.
type Cluster struct {
	Timeline backup.Timeline
	Machine  *luafsm.Machine
	Now      time.Time                // the next entry is one second later
	Digests  map[uint64]luafsm.Digest // of the state after each entry

	t       testing.TB
	store   backup.Store
	pending []raft.Entry
	frames  []piece.Frame // sealed, but not uploaded
}

// NewCluster returns a cluster that has deployed the object shop, at the given time.
func NewCluster(t testing.TB, store backup.Store, id string, now time.Time) *Cluster {
	c := &Cluster{Timeline: backup.Timeline{Cluster: id, Number: 1}, Machine: luafsm.New(luafsm.Options{}), Now: now, Digests: map[uint64]luafsm.Digest{}, t: t, store: store}
	c.Commit(command.AppendUpgrade(nil, 15))
	c.Commit(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "shop.lua", Source: shopScript}}))
	c.pending = nil
	c.Begin()
	return c
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) put(store backup.Store, name string, content []byte) {
	c.must(store.Put(c.t.Context(), name, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))))
}

// Begin writes the marker of c.Timeline.
func (c *Cluster) Begin() {
	c.put(c.store.Sub(c.Timeline.String()), fmt.Sprintf("%d.begin", c.Now.UnixMilli()), []byte(c.Timeline.Cluster+"\n"))
}

// Copy returns a cluster with the same state and destination.
func (c *Cluster) Copy() *Cluster {
	m, err := c.Machine.Clone(luafsm.Options{}, func() error { return nil })
	c.must(err)
	return &Cluster{Timeline: c.Timeline, Machine: m, Now: c.Now, Digests: map[uint64]luafsm.Digest{}, t: c.t, store: c.store}
}

// Index returns the last log index.
func (c *Cluster) Index() uint64 { return uint64(c.Machine.Index()) }

// Commit applies the commands as one entry, and returns its last index.
func (c *Cluster) Commit(commands ...[]byte) uint64 {
	c.Now = c.Now.Add(time.Second)
	data := command.AppendBatch(nil, command.BatchHead{Clock: c.Now.UnixMilli(), Seed: c.Index()}, commands...)
	return c.Apply(raft.EntryBatch, len(commands), data)
}

// Apply applies an entry of any kind, and returns its last index.
func (c *Cluster) Apply(kind raft.EntryKind, span int, data []byte) uint64 {
	e := raft.Entry{Index: c.Machine.Index() + raft.Index(span), Term: 1, Span: uint32(span), Kind: kind, Data: data}
	c.Machine.Apply(e, &luafsm.Results{Each: func(int, []byte) {}})
	c.must(c.Machine.Err())
	c.pending = append(c.pending, e)
	c.Digests[c.Index()] = c.Machine.Digest()
	return c.Index()
}

// Order commits one entry with a call of shop:order for each id.
func (c *Cluster) Order(ids ...string) uint64 {
	var calls [][]byte
	for _, id := range ids {
		args, err := client.EncodeArgs(id)
		c.must(err)
		calls = append(calls, command.AppendCall(nil, 0, 0, "shop", "order", args))
	}
	return c.Commit(calls...)
}

// Seal makes the entries since the last frame a frame of the next piece, with the given digest.
func (c *Cluster) Seal(digest luafsm.Digest) {
	c.frames = append(c.frames, piece.Encode(c.pending, digest))
	c.pending = nil
}

// Upload writes the entries since the last piece as a piece, and returns its name. If it has several
// frames, it is compressed like a merged one.
func (c *Cluster) Upload() string {
	if len(c.pending) > 0 {
		c.Seal(c.Machine.Digest())
	}
	frames := c.frames
	c.frames = nil
	if len(frames) > 1 {
		var err error
		frames, err = piece.Shrink(frames)
		c.must(err)
	}
	var content []byte
	var clock int64
	for _, f := range frames {
		content = append(content, f.Bytes...)
		clock = max(clock, f.Clock)
	}
	sum := xxh3.HashSeed(content, xxh3.HashString(c.Timeline.Cluster))
	name := fmt.Sprintf("%016d-%016d-%d-%016x.log", frames[0].After+1, frames[len(frames)-1].Last, clock, sum)
	c.put(c.store.Sub(c.Timeline.String()), name, content)
	return name
}

// Backup writes a scheduled backup of the present state, and returns its name.
func (c *Cluster) Backup() string {
	v := c.Machine.Publish()
	defer v.Release()
	path := filepath.Join(c.t.TempDir(), "backup")
	member := raft.Member{ID: raft.ID(xxh3.HashString(c.Timeline.Cluster)), Role: raft.Voter, Name: "n1", Addr: "n1:7400"}
	_, err := persist.WriteSnapshotFile(path, raft.SnapshotMeta{Index: c.Machine.Index(), Term: 1, Config: raft.Configuration{Members: []raft.Member{member}}}, v.Dump)
	c.must(err)
	content, err := os.ReadFile(path)
	c.must(err)
	name := backup.Name{Time: c.Now, Cluster: c.Timeline.Cluster, Index: c.Index()}.String()
	c.put(c.store, name, content)
	return name
}
