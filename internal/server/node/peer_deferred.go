package node

import (
	"slices"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const (
	// encodeBytesMax is the size up to which a channel's sender fills its buffer with Raft messages. It
	// leaves further ones to the writer goroutine.
	//
	// A member that catches up is sent many megabytes at once, and the sender is the loop. Go makes a
	// goroutine help with a collection in proportion to what it allocates. Beside a large state that
	// would take seconds, in which the leader would send no heartbeats.
	encodeBytesMax = 256 << 10

	// These estimate a Raft message's size without its data, and likewise an entry's.
	raftHeadBytes  = 256
	entryHeadBytes = 48
)

// A deferredMessage is a message that waits outside an outbox's buffer.
type deferredMessage struct {
	raft  *raft.Message // it refers to the data of the log or of a chunk, which never changes
	frame []byte        // any other message is encoded at once, since its sender may reuse the data
	bytes int
}

// deferredMessages is the queue of what follows an outbox's buffer.
type deferredMessages struct {
	messages []deferredMessage
	bytes    int
}

// addMessage queues a message for a peer. The caller holds mu.
func (o *outbox) addMessage(m wire.PeerMessage) {
	tooLarge := m.Raft != nil && len(o.buf)+raftBytes(m.Raft) > encodeBytesMax
	if tooLarge || o.deferred.bytes > 0 {
		o.deferred.add(m)
	} else {
		o.buf = appendPeerFrame(o.buf, m)
	}
}

// takeDeferred removes and returns the next deferred messages, once it is their turn. Like take, it is
// for the writer goroutine.
func (o *outbox) takeDeferred() deferredMessages {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) > 0 || o.deferred.bytes == 0 {
		return deferredMessages{}
	}
	taken := o.deferred.take(writeBytesMax)
	o.writing = taken.bytes
	if o.deferred.bytes > 0 {
		o.wake.set()
	}
	return taken
}

func (q *deferredMessages) add(m wire.PeerMessage) {
	var d deferredMessage
	if m.Raft != nil {
		own := *m.Raft
		own.Entries = slices.Clone(own.Entries) // or a slow peer would keep the whole log alive after its compaction
		d.raft = &own
		d.bytes = raftBytes(&own)
	} else {
		d.frame = appendPeerFrame(nil, m)
		d.bytes = len(d.frame)
	}
	q.messages = append(q.messages, d)
	q.bytes += d.bytes
}

// take removes and returns the first message, and those after it that fit into bytesMax.
func (q *deferredMessages) take(bytesMax int) (taken deferredMessages) {
	for _, d := range q.messages {
		if taken.bytes > 0 && taken.bytes+d.bytes > bytesMax {
			break
		}
		taken.messages = append(taken.messages, d)
		taken.bytes += d.bytes
	}
	count := len(taken.messages)
	clear(q.messages[:count])
	q.messages = q.messages[count:]
	q.bytes -= taken.bytes
	return taken
}

// appendFrames encodes the messages.
func (q *deferredMessages) appendFrames(b []byte) []byte {
	b = slices.Grow(b, q.bytes)
	for _, d := range q.messages {
		if d.raft != nil {
			b = appendPeerFrame(b, wire.PeerMessage{Raft: d.raft})
		} else {
			b = append(b, d.frame...)
		}
	}
	return b
}

func appendPeerFrame(b []byte, m wire.PeerMessage) []byte {
	b, mark := wire.BeginFrame(b)
	return wire.EndFrame(wire.AppendPeer(b, m), mark)
}

// raftBytes estimates the size of a message.
func raftBytes(m *raft.Message) int {
	bytes := raftHeadBytes
	for i := range m.Entries {
		bytes += entryHeadBytes + len(m.Entries[i].Data)
	}
	if m.Snapshot != nil {
		bytes += len(m.Snapshot.Data)
	}
	return bytes
}
