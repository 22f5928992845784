package undo

import (
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A Footprint describes what the undone calls, and the timers that they set, did to an object.
type Footprint struct {
	Calls int
	// Samples has the first few, if the object is kept, or the repair must not change it.
	Samples []Sample
}

// A Sample is a command, and the first few values that it wrote to an object.
type Sample struct {
	Example
	Changes []command.Changed // without their old values

	Jobs     []Job // the first few, if the object is a queue
	MoreJobs bool
}

// These limits bound the memory of a Footprint, and its share of the report.
const (
	samplesMax          = 10
	sampleChangesMax    = 8
	sampleValueBytesMax = 1 << 10
)

// request identifies a command and its retries.
type request struct{ session, serial uint64 }

// leaveOut follows a call or chunk of the mistake that has succeeded.
func (r *Replay) leaveOut(s *step) error {
	r.UndoneCalls[r.methodOf(s)]++
	r.undoneHashes[r.hash(s)] = true
	o := original{index: s.actual.Index}
	if first, imported := r.mistake.importOf(&s.Command); imported {
		o = original{index: first, imported: true}
	} else {
		r.requests[request{s.Session, s.Serial}] = true
	}
	r.originals[r.hashWithSender(s)] = o
	r.noteFootprints(s)
	return r.settle(s)
}

// passOver follows a command of the mistake that has failed, or was a retry. Among other calls that is
// harmless, unless the operator has named a retry in place of the call that ran.
func (r *Replay) passOver(s *step) error {
	index := s.actual.Index
	_, imported := r.mistake.importOf(&s.Command)
	retriesAnother := command.Succeeded(s.actual.Result) && !r.requests[request{s.Session, s.Serial}]
	selected := r.mistake.names(index) && !imported
	if selected && (s.Kind.Deploys() || retriesAnother || isSingleCall(r.mistake.name)) {
		return errNoEffect(index)
	}
	r.PassedOver++
	return nil
}

func errNoEffect(index uint64) error {
	return fmt.Errorf("the command at index %d had no effect: it failed, or was a retry of an earlier one", index)
}

// checkLeftOut returns an error if the mistake consists of calls that were all passed over.
func (r *Replay) checkLeftOut() error {
	if len(r.UndoneCalls) == 0 && len(r.mistake.Imports) == 0 && len(r.mistake.deploys) == 0 {
		return errors.New("the calls to undo had no effect: they failed, or were retries of earlier ones")
	}
	return nil
}

// Footprint returns what the undone calls did to an object, or nil if they left it alone.
func (r *Replay) Footprint(object string) *Footprint { return r.footprints[object] }

// noteFootprints records what an undone step did. It must be called before the step is settled.
func (r *Replay) noteFootprints(s *step) {
	for _, id := range setBy(s.actual) {
		r.ownTimers[id] = true
	}
	for _, object := range r.objectsChangedBy(s) {
		f := r.footprints[object]
		if f == nil {
			f = new(Footprint)
			r.footprints[object] = f
		}
		f.Calls++
		kept := r.keepsObject(object)
		if (kept || r.Reversal(object) != "") && len(f.Samples) < samplesMax {
			f.Samples = append(f.Samples, r.sample(s, object))
		}
		if kept {
			r.add(newFinding(Stays, object, object, s.example()))
		}
	}
}

// objectsChangedBy returns the sorted names of the objects whose values or timers an undone step has changed.
func (r *Replay) objectsChangedBy(s *step) (objects []string) {
	for _, p := range s.actual.Writes {
		objects = append(objects, p[0].String())
	}
	for _, id := range touchedBy(s.actual) {
		if set, _ := r.actual.Timer(id); set.ID != 0 {
			objects = append(objects, set.Object)
		} else if cancelled, _ := r.repaired.Timer(id); cancelled.ID != 0 {
			objects = append(objects, cancelled.Object)
		}
	}
	slices.Sort(objects)
	return slices.Compact(objects)
}

func (r *Replay) sample(s *step, object string) Sample {
	sample := Sample{Example: s.example()}
	for _, p := range s.actual.Writes {
		if p[0].String() == object && len(sample.Changes) < sampleChangesMax {
			value := seen(valueAt(r.actual, p), state.Limits{Bytes: sampleValueBytesMax})
			sample.Changes = append(sample.Changes, command.Changed{Path: encodePath(p), New: value})
		}
	}
	if r.IsQueue(object) {
		sample.Jobs, sample.MoreJobs = r.jobsChangedBy(s, object)
	}
	return sample
}
