package raft

import "testing"

// The other voters commit each entry before an untrusted follower has written the one before it. The
// follower must regain its vote all the same, but only once its goal is on disk.
func TestSlowFollowerRegainsTrust(t *testing.T) {
	first := Bootstrap(Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Voter}, {ID: 3, Role: Voter}}})
	r, err := New(Config{ID: 1, ElectionTicks: 30, HeartbeatTicks: 5},
		Initial{HardState: HardState{Term: first.Term, Commit: first.Index}, Entries: []Entry{first}, Untrusted: true})
	if err != nil {
		t.Fatal(err)
	}
	const goal = 3
	previous := first
	var saves []Save
	for index := Index(2); index <= goal+1; index++ {
		e := Entry{Index: index, Term: 2, Span: 1, Kind: EntryNoop}
		err := r.Step(Message{Kind: MsgAppend, From: 2, To: 1, Term: 2, Stream: 1,
			LogIndex: previous.Index, LogTerm: previous.Term, Entries: []Entry{e}, Commit: max(index, goal)})
		if err != nil {
			t.Fatal(err)
		}
		saves = append(saves, r.Output().Save)
		previous = e
	}
	for _, save := range saves {
		r.Stored(save.LSN)
		if durable := save.Entries[0].Index; r.Untrusted() != (durable < goal) {
			t.Errorf("with index %d on disk and the goal %d, Untrusted is %v", durable, goal, r.Untrusted())
		}
	}
}

// A new leader's commit index may lag behind its predecessor's, so the goal alone may omit entries
// that the follower once helped to commit. They precede the leader's first entry, and the follower
// must not vote before that one is on its own disk, even if the others have committed it.
func TestTrustWaitsForADurableEntryOfTheTerm(t *testing.T) {
	first := Bootstrap(Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Voter}, {ID: 3, Role: Voter}}})
	r, err := New(Config{ID: 1, ElectionTicks: 30, HeartbeatTicks: 5},
		Initial{HardState: HardState{Term: first.Term, Commit: first.Index}, Entries: []Entry{first}, Untrusted: true})
	if err != nil {
		t.Fatal(err)
	}
	const term = 3
	previous := first
	receive := func(e Entry, commit Index) Save {
		err := r.Step(Message{Kind: MsgAppend, From: 2, To: 1, Term: term, Stream: 1,
			LogIndex: previous.Index, LogTerm: previous.Term, Entries: []Entry{e}, Commit: commit})
		if err != nil {
			t.Fatal(err)
		}
		previous = e
		return r.Output().Save
	}
	goal := receive(Entry{Index: 2, Term: term - 1, Span: 1, Kind: EntryNoop}, 2)
	lost := receive(Entry{Index: 3, Term: term - 1, Span: 1, Kind: EntryNoop}, 2)
	ofTerm := receive(Entry{Index: 4, Term: term, Span: 1, Kind: EntryNoop}, 4)
	for _, save := range []Save{goal, lost, ofTerm} {
		r.Stored(save.LSN)
		r.Output()
		if durable := save.Entries[0]; r.Untrusted() != (durable.Term < term) {
			t.Errorf("with index %d of term %d on disk, Untrusted is %v in term %d", durable.Index, durable.Term, r.Untrusted(), term)
		}
	}
}
