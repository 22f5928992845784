package raft_test

import (
	"fmt"

	"github.com/syncsh/syncsh/raft"
)

// host is the code that an application must supply to drive a Raft. In this example the disk is a
// variable, the network is a slice, and the state machine only records the entries that it applies.
type host struct {
	*raft.Raft
	disk    []raft.Save
	applied []string
	read    raft.ReadState
}

// processOutputs performs the work that Raft has requested: it saves the log, applies committed
// entries and records completed reads. It returns the messages to send.
func (h *host) processOutputs() (outgoing []raft.Message) {
	for h.HasOutput() {
		out := h.Output()
		if !out.Save.Empty() {
			h.disk = append(h.disk, out.Save) // a real program would write to a file and fsync it
			h.Stored(out.Save.LSN)
		}
		// The messages can be sent at once, because the Save above is already durable. A program
		// that writes to disk asynchronously must hold back each message until the Save whose LSN
		// is in the message's After field is durable.
		outgoing = append(outgoing, out.Messages...)
		for _, e := range out.Committed {
			if e.Kind == raft.EntryBatch {
				h.applied = append(h.applied, string(e.Data))
			}
			h.Applied(e.Index)
		}
		for _, r := range out.Reads { // everything up to r.Index has been applied above
			h.read = r
		}
	}
	return outgoing
}

func Example() {
	founders := raft.Configuration{Members: []raft.Member{
		{ID: 1, Role: raft.Voter}, {ID: 2, Role: raft.Voter}, {ID: 3, Role: raft.Voter},
	}}
	first := raft.Initial{HardState: raft.HardState{Term: 1, Commit: 1}, Entries: []raft.Entry{raft.Bootstrap(founders)}}
	hosts := map[raft.ID]*host{}
	for _, m := range founders.Members {
		r, err := raft.New(raft.Config{ID: m.ID, Seed: 1}, first)
		if err != nil {
			panic(err)
		}
		hosts[m.ID] = &host{Raft: r}
	}
	var network []raft.Message
	run := func() {
		for _, m := range founders.Members {
			network = append(network, hosts[m.ID].processOutputs()...)
		}
		for len(network) > 0 {
			m := network[0]
			if err := hosts[m.To].Step(m); err != nil {
				panic(err)
			}
			network = append(network[1:], hosts[m.To].processOutputs()...)
		}
	}
	tick := func() {
		for _, m := range founders.Members {
			hosts[m.ID].Tick()
		}
		run()
	}

	for hosts[1].Leader() == 0 {
		tick()
	}
	leader := hosts[hosts[1].Leader()]
	if _, _, _, err := leader.Propose([]byte("set colour blue"), 1); err != nil {
		panic(err)
	}
	run()
	tick() // followers hear of the commit with the next heartbeat
	readID := leader.Read()
	run()
	fmt.Println(hosts[1].applied, hosts[2].applied, hosts[3].applied)
	fmt.Println(leader.read.ID == readID, leader.read.Index == leader.Commit())
	// Output:
	// [set colour blue] [set colour blue] [set colour blue]
	// true true
}
