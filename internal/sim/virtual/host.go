package virtual

import (
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A Task is an activity whose duration the Host chooses.
type Task uint8

const (
	Tick     Task = iota + 1 // the interval until the next tick
	Turn                     // the delay between waking the event loop and running it
	Save                     // executing Process.Write
	Apply                    // the delay until the applier runs
	Read                     // executing queries
	Snapshot                 // writing a snapshot
	Part                     // reading a snapshot chunk for a peer
)

// Host is the simulated environment of a Process. A type that embeds *Process must
// implement the methods from Clocks to Fails. Process provides defaults for the others.
type Host interface {
	// Clocks returns the current clock readings; see replica.SetClocks.
	Clocks() (wall int64, monotonic uint64)
	// Takes returns the duration of a task.
	Takes(Task) time.Duration
	// Send sends a peer message, like replica.Send. Snapshot chunks already contain their
	// data.
	Send(to raft.ID, m wire.PeerMessage) (leaves bool)
	// Output sees each replica output before its work items and Save are queued.
	Output(*replica.Output)
	// Fails handles a fatal error by stopping the process or the simulation.
	Fails(error)

	// Effects receives the applier's effects. SnapshotWritten receives a snapshot write's result.
	replica.Effects
	SnapshotWritten(raft.SnapshotMeta, error)
	// Work executes a prefix of the pending work items and returns how many it executed.
	Work([]replica.Work, *replica.Done) int
	// Wrote receives the result of a write before the replica does, so that checks can
	// track durability independently.
	Wrote(*raft.Save, error)
	// Ticked is called after each tick of the replica. Settled is called after every event.
	Ticked()
	Settled()
}

type Config struct {
	persist.Options
	Identity   persist.Identity
	Founding   raft.Configuration // the initial members, or empty if this node joins later
	Durability replica.Durability
	Machine    luafsm.Options
	Print      func(object, text string) // receives what queries print; Machine.Print does so for log entries
	Replica    replica.Config
}
