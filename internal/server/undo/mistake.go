package undo

import (
	"context"
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/history"
)

// useLoad ends the refusals for which a load would serve.
const useLoad = "'syncsh load --at' can put objects back, but discards their later calls"

// A Request holds the arguments of "syncsh undo".
type Request struct {
	Indexes []uint64
	Import  bool   // an index of an imported row stands for all rows of its import
	Fix     uint64 // the deploy that has corrected the deploys in Indexes, or 0
	Keep    []Kept
}

// Kept is a path that stays as it really is.
type Kept struct {
	Text string       // in Lua notation
	Path []lua.LValue // the object's name first
}

// A Mistake is a Request whose commands have been found in the log.
type Mistake struct {
	Commands []history.Logged // in the order of the log; an import is represented by its first row
	Imports  []history.Import
	// OtherImports are those into the same methods, which may be resumed parts of Imports.
	OtherImports []history.Import

	name  command.Undo
	fixed []command.Script // the scripts of the deploy that has corrected it
	keep  []Kept
}

// Find looks up the commands of a request, and checks that they are of a kind that can be undone.
func Find(ctx context.Context, logs *history.Past, r Request) (*Mistake, error) {
	m := &Mistake{keep: r.Keep, name: command.Undo{Indexes: slices.Clone(r.Indexes), Fix: r.Fix}}
	for _, kept := range r.Keep {
		m.name.Keep = append(m.name.Keep, kept.Text)
	}
	if r.Import {
		if err := m.findImports(ctx, logs); err != nil {
			return nil, err
		}
	}
	slices.Sort(m.name.Indexes)
	m.name.Indexes = slices.Compact(m.name.Indexes)
	hasDeploy := false
	for _, index := range m.name.Indexes {
		logged, c, err := commandAt(logs, index)
		if err != nil {
			return nil, err
		}
		if err := checkKind(index, &c, r.Fix); err != nil {
			return nil, err
		}
		hasDeploy = hasDeploy || c.Kind.Deploys()
		m.Commands = append(m.Commands, logged)
	}
	if r.Fix == 0 {
		return m, nil
	}
	_, fix, err := commandAt(logs, r.Fix)
	switch {
	case err != nil:
		return nil, err
	case !fix.Kind.Deploys():
		return nil, fmt.Errorf("--fix: index %d is not a deploy; 'syncsh scripts' shows the index of each script's last one", r.Fix)
	case !hasDeploy:
		return nil, fmt.Errorf("--fix: no index to undo is a deploy")
	}
	m.fixed = fix.Scripts
	return m, nil
}

func commandAt(logs *history.Past, index uint64) (history.Logged, command.Command, error) {
	logged, err := logs.CommandAt(index)
	if err != nil {
		return logged, command.Command{}, err
	}
	c, err := command.Decode(logged.Command)
	if err != nil {
		return logged, c, fmt.Errorf("the command at index %d is unreadable: %w", index, err)
	}
	return logged, c, nil
}

func checkKind(index uint64, c *command.Command, fix uint64) error {
	switch {
	case c.Kind == command.Call, c.Kind == command.Exec:
		return nil
	case c.Kind.Deploys() && fix <= index:
		return fmt.Errorf("index %d is a deploy: deploy the correction, and pass its index as --fix; 'syncsh scripts' shows it", index)
	case c.Kind.Deploys():
		return nil
	case c.Kind == command.Create:
		return fmt.Errorf("index %d created %s, which 'syncsh drop' reverses", index, c.Object)
	case c.Kind == command.Drop, c.Kind == command.DropAll, c.Kind == command.Load:
		return fmt.Errorf("index %d is a %s, which can't be undone; use 'syncsh load --at' to put the objects back", index, c.Kind)
	case c.Kind == command.Tick:
		return fmt.Errorf("index %d fired a timer or ran a migration step; undo the call or deploy that started it", index)
	}
	return fmt.Errorf("index %d is not a call, a chunk or a deploy, but of the kind %q", index, c.Kind)
}

// findImports replaces the index of each imported row by that of its import's first row.
func (m *Mistake) findImports(ctx context.Context, logs *history.Past) error {
	all, err := logs.Imports(ctx)
	if err != nil {
		return err
	}
	for i, index := range m.name.Indexes {
		_, c, err := commandAt(logs, index)
		if err != nil {
			return err
		}
		if at := slices.IndexFunc(all, func(found history.Import) bool { return found.Has(&c) }); at >= 0 {
			m.name.Indexes[i] = all[at].First
			m.name.Imports = append(m.name.Imports, all[at].First)
		}
	}
	if len(m.name.Imports) == 0 {
		return fmt.Errorf("--import: index %d is not a row of an import, or the history lacks the start of that import", m.name.Indexes[0])
	}
	slices.Sort(m.name.Imports)
	m.name.Imports = slices.Compact(m.name.Imports)
	for _, found := range all {
		if slices.Contains(m.name.Imports, found.First) {
			m.Imports = append(m.Imports, found)
		}
	}
	for _, found := range all {
		sameMethod := func(own history.Import) bool { return own.Object == found.Object && own.Method == found.Method }
		if !slices.Contains(m.Imports, found) && slices.ContainsFunc(m.Imports, sameMethod) {
			m.OtherImports = append(m.OtherImports, found)
		}
	}
	return nil
}

// First returns the lowest index of the mistake.
func (m *Mistake) First() uint64 { return m.name.Indexes[0] }

// Last returns the highest index that the request names.
func (m *Mistake) Last() uint64 { return max(slices.Max(m.name.Indexes), m.name.Fix) }

func (m *Mistake) names(index uint64) bool {
	_, found := slices.BinarySearch(m.name.Indexes, index)
	return found
}

func (m *Mistake) imported(c *command.Command) bool {
	return slices.ContainsFunc(m.Imports, func(own history.Import) bool { return own.Has(c) })
}

// checkCovers returns an error unless the mistake includes that of an earlier undo. The replay leaves out
// that undo, whose values were computed from the real state, and would otherwise bring its mistake back.
func (m *Mistake) checkCovers(index uint64, earlier command.Undo) error {
	if earlier.Fix != 0 && m.name.Fix != 0 && earlier.Fix != m.name.Fix {
		return fmt.Errorf("index %d is an undo with another --fix, and a replay can have only one; %s", index, useLoad)
	}
	covered := includes(m.name.Indexes, earlier.Indexes) && includes(m.name.Imports, earlier.Imports)
	if !slices.Equal(m.name.Indexes, earlier.Indexes) { // repeating an undo may change what it keeps
		covered = covered && includes(m.name.Keep, earlier.Keep)
	}
	if !covered {
		return fmt.Errorf("index %d is an earlier undo, which can't be replayed; add its arguments to this one: %s", index, earlier.Arguments())
	}
	return nil
}

func includes[T comparable](all, some []T) bool {
	return !slices.ContainsFunc(some, func(v T) bool { return !slices.Contains(all, v) })
}
