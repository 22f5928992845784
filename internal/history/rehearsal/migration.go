package rehearsal

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/luafsm"
)

// A Migration reports what the rehearsed scripts' migrate methods, and the init methods of their
// new objects, do to the state at the end of a rehearsal.
//
// The replay alone can't show this: it migrates the state at its start, which is often empty.
// But it provides a reference. Migrating after the calls should give the same state as
// migrating first and then running the calls with the new scripts.
type Migration struct {
	Changes []string // summary of what the migration changes, in any object
	// Stepwise is set if a migration ran steps after its deploy, whose report can't cover them.
	Stepwise bool
	// CreatesOnly is set if the scripts create an object, but migrate none.
	CreatesOnly bool
	// Compared is set if the replay could run the scripts. Differences then summarises how the
	// migrated state differs from the one that the replay arrived at.
	Compared    bool
	Differences []string
	// Losses lists the objects that lose data; see losses.go.
	Losses []Loss
	// Disappears lists what the migration removes from the objects for which the replay is no
	// reference: those in Shared, or all unless Compared is set.
	Disappears []Removal
	// Converted lists the objects without a loss in which old values are replaced or dropped.
	Converted []string
	// Renumbered describes the numbers that differ as the ids of pending timers do, if nothing else
	// in the objects differs. They need not be ids.
	Renumbered []string
	// Untimed lists the objects whose timers were compared without their due times. Their init or
	// migrate sets a timer, and the replay runs it at another time.
	Untimed []string
	// Emitted is the number of events that init and migrate emit. They are not compared.
	Emitted uint64
	// Shared lists the objects for which the replay is no independent reference: it began by
	// running the same migrate on their data.
	Shared []string
	// Forgotten lists the paths that the new init sets, but that are nil after the migration.
	Forgotten []string
	// AlsoForgotten counts the other instances that lack each path of Forgotten.
	AlsoForgotten map[string]int
	// Resumed is set if the scripts finish a migration that had begun. The previous version's init
	// is then unknown, so Forgotten may list a field that it set and that a method removed.
	Resumed bool

	values map[string]int // Loss.After for each object that the migration changes; nil until they are counted
}

// Conclusive reports whether the comparison with the replay covers all that the migration does.
func (g *Migration) Conclusive() bool {
	return g.Compared && len(g.Shared)+len(g.Renumbered)+len(g.Untimed) == 0 && g.Emitted == 0
}

// A migrated holds the final state of a rehearsal before and after its migration.
type migrated struct {
	before, after    *luafsm.Version
	objects          []string        // those whose version rose, or whose migration the scripts finished
	raised           map[string]bool // those whose version rose
	resumed          bool            // see Migration.Resumed
	stepwise         bool
	oldInit, newInit luafsm.InitFields
	cancelled        int                // timers
	timersSet        map[string]int     // by object
	timers           []command.TimerSet // pending after the migration
	scripts          []command.Script   // all that are deployed after, and then before
	deployed         []command.Script   // those before
	prototypeOf      func(object string) string
}

// migrate deploys the scripts on m. It returns nil if that neither migrates, reindexes nor creates an object.
// The objects that are passed as reindexed count as such, although m has their indexes already.
func (p *Past) migrate(ctx context.Context, m *luafsm.Machine, scripts []command.Script, rules luafsm.Rules, reindexed []string) (*migrated, error) {
	before := m.Publish()
	reindexed = slices.Concat(reindexed, m.Reindexed())
	oldInit := m.InitFields()
	timers := m.TimerIDs()
	newest := m.NewestTimer()
	old, err := history.NewNode("", before, nil).Describe(ctx)
	if err != nil {
		return nil, err
	}
	if err := deployNow(m, scripts, rules); err != nil {
		return nil, err
	}
	steps, notable := 0, 1000
	err = m.FinishMigrations(scripts, func() error {
		if steps++; steps == notable && p.LongMigration != nil {
			p.LongMigration(steps)
			notable *= 10
		}
		return history.Interruption(ctx)
	})
	if err != nil {
		return nil, err
	}
	after := m.Publish()
	resumed, err := resumedBy(ctx, scripts, before, after)
	if err != nil {
		return nil, err
	}
	objects := luafsm.Migrated(before, after)
	raised := map[string]bool{}
	for _, name := range objects {
		raised[name] = true
	}
	for _, o := range resumed {
		objects = append(objects, o.Name)
		delete(oldInit, cmp.Or(o.Prototype, o.Name)) // it is already that of the new version
	}
	if len(reindexed) > 0 { // they too are replayed on a separate state
		objects = slices.Compact(slices.Sorted(slices.Values(append(objects, reindexed...))))
	}
	if len(objects) == 0 && len(after.Objects()) <= len(before.Objects()) {
		return nil, nil
	}
	return &migrated{
		before: before, after: after, objects: objects, raised: raised, resumed: len(resumed) > 0, stepwise: steps > 0,
		oldInit: oldInit, newInit: m.InitFields(), deployed: old.Scripts, scripts: slices.Concat(scripts, old.Scripts),
		cancelled: m.TimersGone(timers), timersSet: timersSet(m, newest), timers: pendingTimers(m), prototypeOf: m.Prototype,
	}, nil
}

// stillHalted warns of the migrations that are halted after a deploy, which d describes. It
// returns an error if one of them runs a module among the scripts, as that deploy would.
func stillHalted(m *luafsm.Machine, d *command.Description, scripts []command.Script) (lines []string, err error) {
	v := m.Publish()
	defer v.Release()
	halted := v.Migrations().Migrations
	if len(halted) == 0 {
		return nil, nil
	}
	given := withDependents(d.Scripts, scripts)
	for _, g := range halted {
		if prototype, _ := d.Object(m.Prototype(g.Object)); given[prototype.Script] {
			return nil, &command.Error{Code: command.CodeScript, Message: luafsm.WouldHalt(g)}
		}
		lines = append(lines, command.Warning+luafsm.WouldHalt(g))
	}
	if len(lines) > effectsShown {
		lines = append(lines[:effectsShown], command.Warning+"more migrations would halt than are shown")
	}
	return lines, nil
}

// resumedBy returns the objects whose unfinished migration was finished by code of the scripts.
func resumedBy(ctx context.Context, scripts []command.Script, before, after *luafsm.Version) (objects []command.Object, err error) {
	names := luafsm.Resumed(before, after)
	if len(names) == 0 {
		return nil, nil
	}
	d, err := history.NewNode("", after, nil).Describe(ctx)
	if err != nil {
		return nil, err
	}
	given := withDependents(d.Scripts, scripts)
	for _, name := range names {
		o, _ := d.Object(name)
		if prototype, _ := d.Object(cmp.Or(o.Prototype, name)); given[prototype.Script] {
			objects = append(objects, o)
		}
	}
	return objects, nil
}

// compare compares the two states with each other and with the replay.
func (s *migrated) compare(r replay) (*Migration, error) {
	replayed := r.machine
	before, after := s.before, s.after
	rose := map[string]bool{}
	for _, name := range s.objects {
		rose[name] = true
	}
	// A migration can write to any object. The migrated ones come first, because a summary is short.
	existing := slices.Concat(s.objects, slices.DeleteFunc(slices.Clone(before.Objects()), func(name string) bool { return rose[name] }))
	all := slices.Concat(existing, slices.DeleteFunc(after.Objects(), func(name string) bool { return before.HasValue(name, nil) }))
	shown := all
	if len(s.objects) == 0 { // a new object's own fields are no change
		shown = existing
	}
	moved := newMoves(wordsOf(s.scripts), rememberedValues())
	changes := luafsm.SummarizeFunc(before, after, shown, func(path []lua.LValue, old, now lua.LValue) bool {
		moved.add(path, old, now)
		return true
	})
	g := &Migration{Changes: changes, CreatesOnly: len(s.objects) == 0, Compared: replayed != nil, Stepwise: s.stepwise, Resumed: s.resumed}
	if s.cancelled > 0 {
		g.Changes = append(g.Changes, fmt.Sprintf("  timers cancelled: %d", s.cancelled))
	}
	set, timed := 0, map[string]bool{}
	for _, name := range shown {
		set += s.timersSet[name]
	}
	for _, name := range all {
		timed[name] = s.timersSet[name]+r.timersSet[name] == 0
		if g.Compared && !timed[name] {
			g.Untimed = append(g.Untimed, name)
		}
	}
	if set > 0 {
		g.Changes = append(g.Changes, fmt.Sprintf("  timers set: %d", set))
	}
	if g.Emitted = after.LastEvent() - before.LastEvent(); g.Emitted > 0 && !g.CreatesOnly {
		g.Changes = append(g.Changes, fmt.Sprintf("  events emitted: %d", g.Emitted))
	}
	g.AlsoForgotten = map[string]int{}
	for _, o := range lint.Unexcused(luafsm.Forgotten(before, after, s.oldInit, s.newInit, s.objects), s.scripts) {
		g.Forgotten = append(g.Forgotten, o.Name)
		g.AlsoForgotten[o.Name] = o.Others
	}
	reference := after
	if g.Compared {
		reference = replayed.Publish()
		defer reference.Release()
		timers := pendingTimers(replayed)
		g.Differences = luafsm.SummarizeRenumbered(reference, after, all, counterparts(timers, s.timers))
		if len(g.Differences) == 0 && len(timers) > 0 {
			g.Renumbered = luafsm.Summarize(reference, after, all)
		}
		g.Differences = append(g.Differences, timersOf(timers, timed).differences(timersOf(s.timers, timed))...)
	}
	for _, name := range existing {
		if r.hadData[name] {
			g.Shared = append(g.Shared, name)
		}
	}
	if moved.onlyAdds() || (len(g.Differences) == 0 && moved.keepsAll()) {
		return g, nil
	}
	return g, s.judge(g, r, reference)
}

// affectedObjects returns the objects whose migration ran between two versions, followed by the others
// whose state differs.
func affectedObjects(before, after *luafsm.Version) []string {
	objects := slices.Concat(luafsm.Migrated(before, after), luafsm.Resumed(before, after))
	migrated := map[string]bool{}
	for _, name := range objects {
		migrated[name] = true
	}
	for _, name := range after.Objects() {
		if migrated[name] {
			continue
		}
		if changes, _, _ := luafsm.Compare(before, after, []string{name}); len(changes) > 0 { // it fails only for an unknown object
			objects = append(objects, name)
		}
	}
	return objects
}
