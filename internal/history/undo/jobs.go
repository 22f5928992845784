package undo

import (
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/queue"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/luafsm/state"
)

// An undo never changes a built-in queue. It only says which jobs the operator may have to correct.

// A Job is one that an undone call has added, changed or removed.
type Job struct {
	ID    int64
	State string          // after the call: ready, delayed, reserved, dead or removed
	Value command.Changed // without an old value, like those of a Sample
}

// IsQueue reports whether an object is a built-in queue or pqueue.
func (r *Replay) IsQueue(object string) bool {
	return slices.Contains(queue.Names, r.builtIn(object).Name)
}

// jobsChangedBy returns the first few jobs that an undone step has changed, and whether there are more. It must be
// called before the step is settled. The removed ones are known only while the repaired machine has the actual queue.
func (r *Replay) jobsChangedBy(s *step, object string) (jobs []Job, more bool) {
	before := jobPaths(r.repaired, s.actual.Writes, object)
	if _, diverged := r.diverged[object]; diverged {
		before = nil
	}
	after := jobPaths(r.actual, s.actual.Writes, object)
	ids := union(slices.Sorted(maps.Keys(after)), slices.Sorted(maps.Keys(before)))
	for _, id := range ids[:min(len(ids), sampleChangesMax)] {
		if p, exists := after[id]; exists {
			jobs = append(jobs, Job{ID: id, State: queue.States[p[1].String()], Value: jobValue(r.actual, p)})
		} else {
			jobs = append(jobs, Job{ID: id, State: "removed", Value: jobValue(r.repaired, before[id])})
		}
	}
	return jobs, len(ids) > len(jobs)
}

// jobPaths returns the paths of a queue's jobs that are at, above or below the written paths, by their ids.
func jobPaths(in *luafsm.Tracer, written []path, object string) map[int64]path {
	found := map[int64]path{}
	for _, p := range written {
		if len(p) < 2 || p[0] != lua.LString(object) || queue.States[p[1].String()] == "" {
			continue
		}
		places := p[2:min(len(p), 3)]
		if len(places) == 0 {
			places = keysAt(in, p)
		}
		for _, place := range places {
			if id, ok := valueAt(in, field(object, p[1].String(), place, lua.LString(queue.JobID))).(lua.LNumber); ok {
				found[int64(id)] = field(object, p[1].String(), place)
			}
		}
	}
	return found
}

func jobValue(in *luafsm.Tracer, job path) command.Changed {
	p := append(slices.Clip(job), lua.LString(queue.JobValue))
	return command.Changed{Path: encodePath(p), New: seen(valueAt(in, p), state.Limits{Bytes: sampleValueBytesMax})}
}
