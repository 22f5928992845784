package lab

import (
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A View receives the transient events needed to visualise a world. Its methods are called
// during a Step, or when a client sends a request.
type View interface {
	Sent(Message)
	// Started is called with the state that a node recovered from its disk.
	Started(node string, rec *persist.Recovered)
	// Wrote is called after a node has written a Save to its disk.
	Wrote(node string, s *raft.Save)
}

type MessageKind string

const (
	MessageCall      MessageKind = "call"      // client requests and responses, including forwarded ones
	MessageEntries   MessageKind = "entries"   // log entries and their acknowledgements
	MessageVote      MessageKind = "vote"      // votes and pre-votes
	MessageHeartbeat MessageKind = "heartbeat" // heartbeats and all other peer messages
	MessageSnapshot  MessageKind = "snapshot"
)

// Message is a message in flight. From and To are node or client names.
type Message struct {
	From    string        `json:"from"`
	To      string        `json:"to"`
	Kind    MessageKind   `json:"kind"`
	Leaves  time.Duration `json:"leaves"`
	Arrives time.Duration `json:"arrives"`
	Lost    bool          `json:"lost,omitempty"` // the message will be dropped
}

func (w *World) sent(from, to string, kind MessageKind, delay time.Duration) {
	if w.conf.View != nil {
		w.conf.View.Sent(Message{From: from, To: to, Kind: kind, Leaves: w.clock.Now, Arrives: w.clock.Now + delay})
	}
}

func (w *World) lost(from, to string, kind MessageKind) {
	if w.conf.View != nil {
		w.conf.View.Sent(Message{From: from, To: to, Kind: kind, Leaves: w.clock.Now, Arrives: w.clock.Now + slowMin, Lost: true})
	}
}

func kindOf(m *wire.PeerMessage) MessageKind {
	if m.Raft == nil {
		if m.Forward != nil || m.ForwardReply != nil {
			return MessageCall
		}
		return MessageHeartbeat
	}
	switch m.Raft.Kind {
	case raft.MsgPreVote, raft.MsgPreVoteReply, raft.MsgVote, raft.MsgVoteReply, raft.MsgTimeoutNow:
		return MessageVote
	case raft.MsgSnapshot, raft.MsgSnapshotReply:
		return MessageSnapshot
	case raft.MsgRead, raft.MsgReadReply:
		return MessageCall
	case raft.MsgAppendReply:
		return MessageEntries
	case raft.MsgAppend:
		if len(m.Raft.Entries) > 0 {
			return MessageEntries
		}
	}
	return MessageHeartbeat
}

type Node struct {
	raft.Status
	Name string
	Up   bool // if false, only Name is set
	// Election is the node's election timeout. Waited is the part of it that has elapsed.
	Election, Waited time.Duration
	Applied          raft.Index // last index applied to the state machine
	Digest           luafsm.Digest
	Snapshot         raft.Index // index of the newest snapshot on disk
	Writing          bool       // a write is in progress, so the disk lags the other fields
}

// Look returns the current status of all nodes.
func (w *World) Look() []Node {
	nodes := make([]Node, len(w.members))
	for i, m := range w.members {
		nodes[i] = Node{Name: m.name, Up: m.up}
		if m.up {
			s, applied := m.Status(), m.Applier.State()
			nodes[i] = Node{Status: s, Name: m.name, Up: true, Election: time.Duration(s.Timeout) * tickInterval, Waited: time.Duration(s.Elapsed) * tickInterval,
				Applied: applied.Index, Digest: applied.Digest, Snapshot: m.Snapshot().Index, Writing: len(m.Saves) > 0}
		}
	}
	return nodes
}

// Ask runs a query directly on a node's applied state. It sends no message and takes no
// virtual time.
func (w *World) Ask(node string, query []byte) (command.Result, error) {
	m, err := w.member(node)
	if err != nil || !m.up {
		return command.Result{}, &command.Error{Code: command.CodeNoLeader, Message: node + " is down"}
	}
	v := m.Applier.Publish()
	defer v.Release()
	d := codec.NewDecoder(w.querier.Query(v, query, nil))
	res, err := command.DecodeResult(&d)
	if err == nil {
		err = res.Err()
	}
	return res, err
}

// CutLinks returns the links that Cut and Isolate have cut.
func (w *World) CutLinks() (links [][2]string) {
	for i, a := range w.members {
		for _, b := range w.members[i+1:] {
			if w.apart[link{a.id, b.id}] || w.apart[link{b.id, a.id}] {
				links = append(links, [2]string{a.name, b.name})
			}
		}
	}
	return links
}
