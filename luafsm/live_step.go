package luafsm

import (
	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/raft"
)

// A LiveStep takes live queries from one state of the machine to a later one. It has
// everything that was written in between and, on request, a version of the later state.
type LiveStep struct {
	livePoint
	writes  *state.Writes
	version *Version // may be nil
}

// A livePoint is what a query can depend on besides the tables and the names of objects.
type livePoint struct {
	index  raft.Index
	second int64 // now(), rounded down
	code   *code
	limits limits
}

// HasLiveStep reports whether anything that live queries depend on has changed since the
// last LiveStep.
func (m *Machine) HasLiveStep() bool {
	return m.live.writes == nil || m.live.index != m.index || m.live.second != m.querySecond()
}

func (m *Machine) querySecond() int64 { return max(m.clock, m.queryClock) / 1000 }

// LiveStep returns the next step, which the caller must pass to Live.Advance. From the first
// call until StopLiveSteps, the machine lists its writes.
//
// Only a step with a version can run queries. A version makes the machine copy what it
// writes, so the caller should request one only if Live.Pending.
func (m *Machine) LiveStep(withVersion bool) LiveStep {
	s := LiveStep{livePoint: livePoint{m.index, m.querySecond(), m.code, *m.limits}, writes: m.live.writes}
	if s.writes == nil { // the first step of this machine, for example after a snapshot
		s.writes = &state.Writes{All: true}
	}
	if withVersion {
		s.version = m.Publish()
	}
	m.live = liveRecord{s.index, s.second, new(state.Writes)}
	m.store.Record(m.live.writes)
	return s
}

// StopLiveSteps stops listing writes.
func (m *Machine) StopLiveSteps() {
	m.live = liveRecord{}
	m.store.Record(nil)
}

// A liveRecord is what a machine keeps between two steps.
type liveRecord struct {
	index  raft.Index
	second int64
	writes *state.Writes // nil unless there are live queries
}
