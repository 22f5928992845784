package undo

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
)

// UseLoad ends the refusals for which a load would serve.
const UseLoad = "'syncsh load --at' can put objects back, but discards all later calls to them"

// A Request holds the arguments of "syncsh undo".
type Request struct {
	Indexes    []uint64
	Selections []command.Selection
	Import     bool          // each index of an imported row stands for all rows of its import
	Imports    []uint64      // imported rows that do so in any case; Indexes may have them too
	Fixes      []command.Fix // a single one applies to all deploys in Indexes
	Keep       []Kept
	Amend      []string // the built-in ledgers that the repair may change
	Reuse      bool     // the payments and holds that the repair takes back may be made again at once

	// Rerun and Skip list methods as prototype:method, or "exec" for chunks. They say whether ambiguous calls
	// take effect, for which Skip has precedence. Rerun also accepts calls that would act otherwise, or
	// whose payments block.
	Rerun, Skip []string
	// RerunIndexes lists calls that had no effect, and take effect whatever Skip says. A method can't stand
	// for them, since its false may mean "refused" in one call, and "done already" in the next. It may also
	// list calls whose payments block.
	RerunIndexes []uint64
}

// Kept is a path that stays as it really is.
type Kept struct {
	Text string       // in Lua notation
	Path []lua.LValue // the object's name first
}

// A Mistake is a Request whose commands have been found in the log.
type Mistake struct {
	Commands []history.Logged // in the order of the log; an import is represented by its first row
	Selected []history.Logged // the first call of each selection
	Imports  []history.Import
	// OtherImports are those into the same methods, which may be resumed parts of Imports.
	OtherImports []history.Import
	// Unselected describes the drops and deploys that pass the filters of a selection, which takes only calls.
	Unselected Unselected

	name    command.Undo
	first   history.Logged
	deploys []uint64              // those among its indexes
	fixed   map[uint64][]deployed // the scripts of each fix
	keep    []Kept
	reuse   bool
}

// Find looks up the commands of a request, and checks that they are of a kind that can be undone.
func Find(ctx context.Context, logs *history.Past, r Request) (*Mistake, error) {
	for _, kept := range r.Keep {
		if object := kept.Path[0].String(); slices.Contains(r.Amend, object) {
			return nil, fmt.Errorf("--amend %s contradicts --keep %s; leave out one of them", object, kept.Text)
		}
	}
	m := &Mistake{keep: r.Keep, reuse: r.Reuse, name: command.Undo{
		Indexes:      slices.Concat(r.Indexes, r.Imports),
		Selections:   r.Selections,
		Amend:        union(r.Amend, nil),
		Rerun:        r.Rerun,
		Skip:         r.Skip,
		RerunIndexes: ascending(r.RerunIndexes),
		NewerThan016: len(r.Rerun) > 0,
	}}
	for _, kept := range r.Keep {
		m.name.Keep = append(m.name.Keep, kept.Text)
	}
	if r.Import || len(r.Imports) > 0 {
		if err := m.findImports(ctx, logs, r); err != nil {
			return nil, err
		}
	}
	m.name.Indexes = ascending(m.name.Indexes)
	if err := m.findCommands(ctx, logs); err != nil {
		return nil, err
	}
	if err := m.findFixes(ctx, logs, r.Fixes); err != nil {
		return nil, err
	}
	for _, selection := range r.Selections {
		if err := m.findSelection(ctx, logs, selection); err != nil {
			return nil, err
		}
	}
	m.first = slices.MinFunc(slices.Concat(m.Commands, m.Selected), func(a, b history.Logged) int { return cmp.Compare(a.Index, b.Index) })
	if err := m.findReruns(ctx, logs); err != nil {
		return nil, err
	}
	return m, nil
}

// findCommands looks up the indexes of the mistake in one pass.
func (m *Mistake) findCommands(ctx context.Context, logs *history.Past) error {
	indexes := m.name.Indexes
	if len(indexes) == 0 {
		return nil
	}
	err := logs.Commands(ctx, indexes[0], indexes[len(indexes)-1], func(logged history.Logged) bool {
		if m.names(logged.Index) {
			m.Commands = append(m.Commands, logged.Clone())
		}
		return true
	})
	if err != nil {
		return err
	}
	for i, index := range indexes {
		if i >= len(m.Commands) || m.Commands[i].Index != index {
			return fmt.Errorf("index %d is an entry of the cluster's own, and not a command", index)
		}
		c, err := decode(m.Commands[i])
		if err != nil {
			return err
		}
		if err := checkKind(index, &c); err != nil {
			return err
		}
		if c.Kind.Deploys() {
			m.deploys = append(m.deploys, index)
		}
	}
	return nil
}

func commandAt(logs *history.Past, index uint64) (command.Command, error) {
	logged, err := logs.CommandAt(index)
	if err != nil {
		return command.Command{}, err
	}
	return decode(logged)
}

func decode(logged history.Logged) (command.Command, error) {
	c, err := command.Decode(logged.Command)
	if err != nil {
		return c, fmt.Errorf("the command at index %d is unreadable: %w", logged.Index, err)
	}
	return c, nil
}

func checkKind(index uint64, c *command.Command) error {
	switch {
	case c.Kind == command.Call, c.Kind == command.Exec, c.Kind.Deploys():
		return nil
	case c.Kind == command.Create:
		return fmt.Errorf("index %d created %s, which 'syncsh drop' reverses", index, c.Object)
	case c.Kind == command.Drop, c.Kind == command.DropAll, c.Kind == command.Load:
		return fmt.Errorf("index %d is a %s, which can't be undone; %s", index, c.Kind, UseLoad)
	case c.Kind == command.Tick:
		return fmt.Errorf("index %d fired a timer or ran a migration step; undo the call or deploy that made it go wrong; "+
			"undoing the one that started a periodic job takes back all of its runs, and stops it", index)
	}
	return fmt.Errorf("index %d is not a call, a chunk or a deploy, but of the kind %q", index, c.Kind)
}

// findImports replaces each index that stands for an import by that of the import's first row.
func (m *Mistake) findImports(ctx context.Context, logs *history.Past, r Request) error {
	all, err := logs.Imports(ctx)
	if err != nil {
		return err
	}
	for i, index := range m.name.Indexes {
		named := slices.Contains(r.Imports, index)
		if !named && !r.Import {
			continue
		}
		c, err := commandAt(logs, index)
		if err != nil {
			return err
		}
		if at := slices.IndexFunc(all, func(found history.Import) bool { return found.Has(&c) }); at >= 0 {
			m.name.Indexes[i] = all[at].First
			m.name.Imports = append(m.name.Imports, all[at].First)
		} else if named {
			return errNoImport(index)
		}
	}
	if len(m.name.Imports) == 0 {
		return errNoImport(m.name.Indexes[0])
	}
	m.name.Imports = ascending(m.name.Imports)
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

func errNoImport(index uint64) error {
	return fmt.Errorf("--import: index %d is not a row of an import, or the history lacks the start of that import", index)
}

// Name returns the request as the log will record it.
func (m *Mistake) Name() command.Undo { return m.name }

// First returns the lowest index of the mistake.
func (m *Mistake) First() uint64 { return m.first.Index }

// Last returns the highest index that the request names.
func (m *Mistake) Last() uint64 {
	var last uint64
	for _, fix := range m.name.Fixes {
		last = max(last, fix.By)
	}
	for _, index := range slices.Concat(m.name.Indexes, m.name.RerunIndexes) {
		last = max(last, index)
	}
	for _, selection := range m.name.Selections {
		last = max(last, selection.To)
	}
	return last
}

func (m *Mistake) names(index uint64) bool { return hasIndex(m.name.Indexes, index) }

// ascending returns the distinct indexes in order.
func ascending(indexes []uint64) []uint64 {
	return slices.Compact(slices.Sorted(slices.Values(indexes)))
}

func hasIndex(sorted []uint64, index uint64) bool {
	_, found := slices.BinarySearch(sorted, index)
	return found
}

// importOf reports whether c is a row of an undone import, and returns the index of its first row.
func (m *Mistake) importOf(c *command.Command) (first uint64, imported bool) {
	for _, own := range m.Imports {
		if own.Has(c) {
			return own.First, true
		}
	}
	return 0, false
}
