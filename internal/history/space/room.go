// Package space gives memory and disk space to the commands that hold a state outside a node, such as
// restore, at and undo.
//
// A command's memory follows what its process has, and not the size of the state or the memory of the cluster.
// A state that exceeds its room spills, as on a node, and no result depends on that. All states of a process share
// one scratch file, which has no name, and is created only when it is needed.
//
// A failed write to that file is no error, since the data may still fit in memory. So whoever builds a state must call
// Check regularly, or read its dump through a Reader.
package space

import (
	"runtime/debug"

	"github.com/syncsh/syncsh/internal/server/memory"
	"github.com/syncsh/syncsh/luafsm"
)

// Options returns the options for one more machine. Its room depends on the memory that is free now, so a command
// that holds several states must call Options for each.
func Options() luafsm.Options {
	return luafsm.Options{Room: room(), Spill: shared().spill}
}

// PackedOptions is like Options, for a machine that runs few calls. That packs all its small tables at once.
func PackedOptions() luafsm.Options {
	return luafsm.Options{Room: luafsm.LeastRoom, SpillRoom: room(), Spill: shared().spill}
}

// Reserve returns the memory that a command leaves free if it can, for a node beside it.
func Reserve() int64 { return min(96<<20, memory.Available()/5) }

// roomMax is a quarter of the memory, as on a node. It is 0 if the memory is unknown.
func roomMax() int64 { return memory.Available() / 4 }

// roomMin keeps a command that has almost no memory from spilling a state that takes almost none.
const roomMin = 4 << 20

// room returns how large a state may be before it spills.
func room() int64 {
	room := roomIn(memory.Free())
	if room < roomMax() && memory.Heap() > room/4 { // that may be an earlier state, which is now garbage
		debug.FreeOSMemory()
		room = roomIn(memory.Free())
	}
	return room
}

// roomIn leaves half of the free memory for garbage, and for the old values that a version keeps.
func roomIn(free int64) int64 { return min(roomMax(), max((free-Reserve())/2, roomMin)) }
