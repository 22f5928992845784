package luafsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/luafsm/internal/printer"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// An Omission is something that a new init does, but that an existing object would lack after a deploy. It is only a
// fact. Package lint decides whether the code copes with it.
type Omission struct {
	Kind OmissionKind
	// Path has the keys of a field below self, or the method of a timer. For an entry it begins with the other object's name.
	Path []string
	// Name is how a report shows the field, the timer's method or the entry.
	Name   string
	Others int // further instances that lack the field

	Prototype    string
	ObjectScript string // defines the prototype
	Script       string // with Line, where init is defined
	Line         int

	Migrated    bool // the deploy raises the object's version
	StartsFalse bool // init sets the field to false
	Optional    bool // the schema declares the field as optional

	methods []*method // of the prototype
}

// HasMethod reports whether a function is among the prototype's methods, wherever it is defined. The name of its first
// parameter tells it from other functions on its line.
func (o Omission) HasMethod(script string, line int, parameter string) bool {
	return slices.ContainsFunc(o.methods, func(m *method) bool {
		return m.script == script && m.line == line && m.fn != nil && m.proto.NumParameters > 0 && m.proto.DbgLocals[0].Name == parameter
	})
}

// An OmissionKind says what init does.
type OmissionKind uint8

const (
	OmittedField OmissionKind = iota + 1
	OmittedTimer
	OmittedEntry // init adds a string key to the state of another object
)

// Text describes the omission, and how to repair it.
func (o Omission) Text() string {
	advice := "raise the version, and set it in migrate"
	if o.Migrated {
		advice = "set it in migrate"
	}
	switch {
	case o.Kind == OmittedTimer:
		return fmt.Sprintf("init sets a timer for %s, but the existing object has none; %s", o.Name, advice)
	case o.Kind == OmittedEntry:
		return fmt.Sprintf("init of %s sets %s, but that stays nil, since init doesn't run for an existing object; %s", o.Prototype, o.Name, advice)
	case o.Migrated:
		return ForgottenText(o.Name, o.Others)
	}
	return fmt.Sprintf("init sets %s, but it stays nil in the existing object%s; %s", o.Name, asInOthers(o.Others), advice)
}

// ForgottenText returns the text for a field that a migration has omitted, given the number of other instances that lack it.
func ForgottenText(name string, others int) string {
	return "init sets " + name + ", but it is nil after the migration" + asInOthers(others) + "; set it in migrate"
}

func asInOthers(instances int) string {
	if instances == 0 {
		return ""
	}
	return fmt.Sprintf(", as in other instances (%d)", instances)
}

// omission returns one that belongs to d's init.
func (d *definition) omission(kind OmissionKind, name string, migrated bool, path ...string) Omission {
	return Omission{
		Kind: kind, Path: path, Name: name, Migrated: migrated,
		Prototype: d.name, ObjectScript: d.script, Script: d.init.script, Line: d.init.line, methods: d.order,
	}
}

func keyTexts(path []lua.LValue) (keys []string) {
	for _, key := range path {
		keys = append(keys, key.String())
	}
	return keys
}

// entryPaths holds paths of string keys that begin with an object's name, by how a report shows them.
type entryPaths map[string][]lua.LValue

// entriesMax limits the entryPaths of one init.
const entriesMax = 1000

// observeEntries adds the paths that commits set in objects other than the named one, until the result is called.
func (m *Machine) observeEntries(own string, entries entryPaths) (stop func()) {
	m.store.Verify = func(in state.Inspector) error {
		for i := 0; i < in.Writes() && len(entries) < entriesMax; i++ {
			t := in.Written(i)
			key, _ := in.Replaced(i)
			if path := m.namedPath(in, t, key); len(path) > 1 && path[0].String() != own && in.Get(t.AsValue(), key).Kind != state.NilKind {
				entries[printer.BriefPath(path)] = path
			}
		}
		return m.verify(in)
	}
	return func() { m.store.Verify = m.verify }
}

// namedPath returns the path of t[key] among the objects, or nil if some key on it is no string.
func (m *Machine) namedPath(in state.Inspector, t *state.Table, key state.Key) (path []lua.LValue) {
	for ; t != nil && key.Text() != ""; t, key = in.Place(t) {
		path = append(path, lua.LString(strings.Clone(key.Text())))
		if t == m.store.Root() {
			slices.Reverse(path)
			return path
		}
	}
	return nil
}

// findEntryGaps adds the entries of other objects that the new init sets, and that are nil now.
func (m *Machine) findEntryGaps(f *gapFinder, objects []*object, newInit InitFields) {
	searched := map[*definition]bool{}
	for _, o := range objects {
		init := newInit[o.class]
		if searched[init.of] {
			continue
		}
		searched[init.of] = true
		for _, name := range slices.Sorted(maps.Keys(init.entries)) {
			if path := init.entries[name]; m.lacks(path) {
				f.effects = append(f.effects, init.of.omission(OmittedEntry, name, f.migrates(o), keyTexts(path)...))
			}
		}
	}
}

// lacks reports whether the value at a path of the objects is nil.
func (m *Machine) lacks(path []lua.LValue) bool {
	var value lua.LValue = m.store.Root()
	for _, key := range path {
		t, ok := state.TableOf(value)
		if !ok {
			return true
		}
		value = t.Get(nil, key)
	}
	return value == lua.LNil
}

// has reports whether an init sets the timer or the entry of an omission.
func (i initial) has(o Omission) bool {
	if o.Kind == OmittedTimer {
		return slices.Contains(i.timers, o.Path[0])
	}
	return i.entries[o.Name] != nil
}
