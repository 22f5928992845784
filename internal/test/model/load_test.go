package model

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A backup describes the objects of one load, as they were earlier in the run.
type backup struct {
	index  raft.Index
	timers map[any]string // those that must fire, as checkTimers lists them
}

// nextLoadStep continues the generator's load, or backs up some objects and begins to load them. Other
// actions change the objects, their scripts and the quota between the steps.
func (g *generator) nextLoadStep() []byte {
	if len(g.loadSteps) == 0 {
		g.loadSteps = g.planLoad()
	}
	step := g.loadSteps[0]
	g.loadSteps = g.loadSteps[1:]
	return step
}

func (g *generator) planLoad() (steps [][]byte) {
	names := slices.DeleteFunc(slices.Clone(objects), func(name string) bool { return !g.m.Has(name) || g.m.Migrating(name) || g.IntN(2) == 0 })
	if len(names) == 0 || g.m.Version() < command.Load.Since() {
		return [][]byte{command.AppendTick(nil)}
	}
	b := backup{g.m.Index(), map[any]string{}}
	for _, id := range g.m.TimerIDs() {
		if t, _ := g.m.Timer(id); t.Method == "ring" && slices.Contains(names, t.Object) {
			b.timers[valueAt(decode(t.Args), 1.0)] = t.Object
		}
	}
	g.backups = append(g.backups, b)
	id := uint64(len(g.backups))

	var pages luafsm.PageList
	plan, err := luafsm.Extract(dumpOf(g.m), names, luafsm.Options{Memo: scriptCache}, &pages)
	check(err)
	plan.Replace = true
	plan.Margin = 12 // a run records a step for every index
	steps = append(steps, command.AppendLoadBegin(nil, id, plan))
	for i, page := range pages {
		steps = append(steps, command.AppendLoadPage(nil, id, uint64(i+1), page))
	}
	return append(steps, command.AppendLoadCommit(nil, id, plan.Names()))
}

// skipTo advances the log with a no-op entry, as a leader does for a load.
func (r *recorder) skipTo(index raft.Index) {
	if index <= r.m.Index() {
		return
	}
	e := entry{Index: index, Term: 1, Span: uint32(index - r.m.Index()), Kind: raft.EntryNoop}
	e.after = apply(r.m, e.Entry, nil)
	r.steps = append(r.steps, slices.Repeat([]step{r.observe()}, int(e.Span))...)
	r.entries = append(r.entries, e)
}

// loaded reports whether the step has put a backup's objects in place.
func (s step) loaded() bool { return s.command.CommitsLoad() && s.result.Code == command.CodeOK }

// checkLoads checks that a commit gives its objects the backup's state, and that a load changes nothing
// else. It leaves out commits that migrate, because migrate may change any object.
func checkLoads(r *run) error {
	for i, s := range r.steps {
		if s.command.Kind != command.Load || (s.loaded() && s.reports("version")) {
			continue
		}
		for name, got := range s.objects {
			want := r.steps[i-1].objects[name]
			if s.loaded() && slices.Contains(s.command.Objects, name) {
				want = r.steps[r.backups[s.command.Load.ID-1].index].objects[name]
			}
			if got.Code != want.Code || !bytes.Equal(got.Values, want.Values) {
				return fmt.Errorf("index %d: %s is %s %v; want %s %v", i, name, got.Code, decode(got.Values), want.Code, decode(want.Values))
			}
		}
	}
	return nil
}

func (s step) reports(text string) bool { return bytes.Contains(s.result.Values, []byte(text)) }
