package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// The progress of a snapshot transfer is logged every two seconds, not for each
// chunk.
func TestProgress(t *testing.T) {
	var log bytes.Buffer
	n := &loop{Node: &Node{log: slog.New(slog.NewTextHandler(&log, nil))}}
	noteChunk := func(offset uint64) {
		noteChunk := raft.SnapshotChunk{Meta: raft.SnapshotMeta{Index: 9, Bytes: 1000}, Offset: offset, Length: 100}
		n.received(&replica.Output{Chunks: []raft.SnapshotChunk{noteChunk}})
	}
	noteChunk(0)
	n.ticks = behindTicks - 1
	noteChunk(100)
	if log.Len() > 0 {
		t.Errorf("logged at once: %s", log.String())
	}
	n.ticks++
	noteChunk(400)
	noteChunk(500)
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "index=9 bytes=500 of=1000") {
		t.Errorf("logged: %s", got)
	}
}

// outOfOrderFS is a file system on which reads finish out of order. A read at offset 0 blocks until
// cap(laterReads) reads at other offsets have finished.
type outOfOrderFS struct {
	persist.FS
	laterReads chan struct{}
}

type outOfOrderFile struct {
	persist.File
	laterReads chan struct{}
}

func (f outOfOrderFS) Open(path string) (persist.File, error) {
	file, err := f.FS.Open(path)
	return outOfOrderFile{file, f.laterReads}, err
}

func (f outOfOrderFile) ReadAt(b []byte, offset int64) (int, error) {
	if f.laterReads != nil && offset == 0 {
		for range cap(f.laterReads) {
			<-f.laterReads
		}
	} else if f.laterReads != nil {
		defer func() { f.laterReads <- struct{}{} }()
	}
	return f.File.ReadAt(b, offset)
}

// A snapshot's chunks are sent in order, even if the disk reads complete out of
// order.
func TestChunksLeaveInOrder(t *testing.T) {
	const parts = 20
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fs := &outOfOrderFS{FS: persist.NewMemFS()}
	dir, err := persist.Open("data", persist.Options{FS: fs})
	must(err)
	defer dir.Close()
	w, err := dir.CreateSnapshot(5, 1, raft.Configuration{Members: []raft.Member{{ID: 1, Role: raft.Voter}}})
	must(err)
	meta, err := w.Finish()
	must(err)
	n := &Node{store: replica.NewStore(dir, replica.Fsync, luafsm.Options{})}
	p := &peer{node: n, id: 2}
	p.bulk = peerChannel{peer: p, out: newOutbox(), bulk: true, version: wire.Version}
	fs.laterReads = make(chan struct{}, parts-1)
	for offset := range uint64(parts) {
		n.sendChunk(p, raft.Message{Kind: raft.MsgSnapshot, To: 2, Snapshot: &raft.SnapshotChunk{Meta: meta, Offset: offset, Length: 1}})
	}
	<-n.group.Empty()
	r := wire.NewReader(bytes.NewReader(p.bulk.out.buf), wire.FrameBytesMax)
	for offset := range uint64(parts) {
		frame, err := r.Next()
		must(err)
		m, err := wire.DecodePeer(frame)
		must(err)
		if got := m.Raft.Snapshot.Offset; got != offset {
			t.Errorf("part %d begins at %d", offset, got)
		}
	}
}
