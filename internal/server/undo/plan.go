package undo

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A Plan is the chunk that takes back a mistake, if it runs directly after Index.
type Plan struct {
	Index  uint64
	Source string
	Args   []byte
	Values int     // the number of paths that it sets
	Timers []int64 // those that it cancels

	replay  *Replay
	paths   []path
	objects []string
}

// Empty reports whether there is nothing to undo.
func (p *Plan) Empty() bool { return p.Values == 0 && len(p.Timers) == 0 }

// BlockedError is returned when later commands depend on the mistake.
type BlockedError struct{ Blocks []*Finding }

func (e *BlockedError) Error() string {
	return "the undo is blocked; if no way out suits, " + useLoad
}

// Compare finds the paths at which the machines differ. Plan does so too, and is quick if Compare
// was called shortly before. The first comparison takes time in proportion to the size of the objects.
func (r *Replay) Compare() {
	r.damaged.update(&r.written, r.real.Objects(), r.ideal.Objects())
	r.written = pathSet{}
	r.writes = 0
}

// Plan returns the chunk that makes the real objects equal to the ideal ones. It tries the chunk on the
// real machine, so it fails if the cluster would refuse it. The replay must have passed the whole mistake.
func (r *Replay) Plan() (*Plan, error) {
	if err := r.checkKept(); err != nil {
		return nil, err
	}
	r.Compare()
	p := &Plan{Index: r.Index(), replay: r, paths: r.damaged.appendPaths(nil, nil)}
	p.Values = len(p.paths)
	if blocks := r.blocks(); len(blocks) > 0 {
		return nil, &BlockedError{blocks}
	}
	p.Timers = slices.Sorted(maps.Keys(r.timers))
	var w chunkWriter
	for _, changed := range p.paths {
		if len(changed) == 1 {
			return nil, r.errOtherObject(changed[0].String())
		}
		if err := w.set(changed, valueAt(r.ideal, changed)); err != nil {
			return nil, tooLarge(err.Error())
		}
	}
	p.objects = w.objects
	p.Source, p.Args = w.chunk(r.mistake.name, p.Index, p.Timers)
	return p, r.try(p)
}

// blocks returns the findings that forbid a plan now. The comparison must be up to date.
func (r *Replay) blocks() []*Finding {
	var unresolved []*Finding // a later command may still resolve these
	objects := map[string]bool{}
	for name := range r.damaged.below {
		objects[name.String()] = true
	}
	for _, id := range slices.Sorted(maps.Keys(r.timers)) {
		if d := r.timers[id]; d.ideal.ID != 0 {
			unresolved = merged(unresolved, missingTimer(d))
		} else {
			objects[d.real.Object] = true
		}
	}
	rewritable := map[string]bool{} // by prototype
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		prototype := r.real.Outline().Prototype(name)
		if _, known := rewritable[prototype]; !known {
			rewritable[prototype] = r.mayRewrite(name)
		}
		if rewritable[prototype] {
			continue
		}
		cause, known := r.diverged[name]
		if !known { // only its timers differ
			cause = r.mistake.Commands[0]
		}
		unresolved = append(unresolved, newFinding(BuiltIn, name, name, cause))
	}
	blocks := slices.DeleteFunc(slices.Clone(r.Findings), func(f *Finding) bool { return !f.Kind.Blocks() })
	return append(blocks, unresolved...)
}

func (r *Replay) errOtherObject(name string) error {
	if r.real.Machine().Has(name) {
		return fmt.Errorf("%s would not exist without the mistake, and an undo can't drop an object; drop it first", name)
	}
	return fmt.Errorf("%s would exist without the mistake, and an undo can't create an object; %s", name, useLoad)
}

// try runs a plan on the real machine, and rolls it back.
func (r *Replay) try(p *Plan) error {
	objects := r.real.Objects().Digest()
	if !p.Empty() {
		var result []byte
		result, objects = r.real.Predict(command.AppendExec(nil, p.Source, p.Args))
		if _, err := command.ParseResult(result); err != nil {
			return ExplainRejection(err)
		}
	}
	if objects != r.ideal.Objects().Digest() {
		return errors.New("internal error: the repair would not give the objects of the replay")
	}
	return nil
}

// ExplainRejection returns the error for a chunk that the state machine has rejected.
func ExplainRejection(err error) error {
	e, ok := errors.AsType[*command.Error](err)
	if !ok || e.Code != command.CodeBudget && e.Code != command.CodeBadArgument {
		return err
	}
	// A repair can't be split, whatever the advice for other chunks says.
	reason, _, _ := strings.Cut(e.Message, ", or ")
	return tooLarge(reason)
}

func tooLarge(reason string) error {
	return fmt.Errorf("the repair does not fit in one transaction: %s; otherwise %s", reason, useLoad)
}

// Summary describes the changes per object, in indented lines. It takes time in proportion to the size
// of those objects. Like Changes, it must be called before the replay continues.
func (p *Plan) Summary() []string {
	real, ideal := p.replay.real.Machine().Publish(), p.replay.ideal.Machine().Publish()
	defer real.Release()
	defer ideal.Release()
	return luafsm.Summarize(real, ideal, p.objects)
}

// Changes returns every path that the plan sets, with its present and its repaired value.
func (p *Plan) Changes() []command.Changed {
	changes := make([]command.Changed, len(p.paths))
	for i, changed := range p.paths {
		changes[i] = command.Changed{Path: encodePath(changed), Old: seen(valueAt(p.replay.real, changed)), New: seen(valueAt(p.replay.ideal, changed))}
	}
	return changes
}

func seen(v lua.LValue) command.Seen {
	if v == lua.LNil {
		return command.Seen{}
	}
	encoded, err := state.AppendValue(nil, nil, v, state.Limits{})
	return command.Seen{Value: encoded, TooLarge: err != nil}
}
