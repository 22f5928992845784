package diff

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/printer"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// These constants limit the length of a summary, and so its memory.
const (
	TablesMax            = 100     // tables listed
	summaryTableLinesMax = 100     // fields and examples in one table
	summaryLinesMax      = 1000    // the same in all tables
	summaryFieldsMax     = 8       // fields that no script names, of an object or of a table's rows
	summaryRowsMax       = 3       // examples among a table's rows
	summaryValuesMax     = 8       // distinct values of a field that are counted
	CountedMax           = 1 << 20 // rows and objects remembered, so that each counts once
	summarySampleMax     = 1000    // entries visited for each table, once Summary.left is used up
)

// A Side is one of the two states.
type Side struct {
	View    *state.Version // nil for a store's current state
	Scripts []command.Script
	// Prototype returns the name under which an object counts, and whether the object exists.
	Prototype func(object string) (string, bool)
}

// A Summary counts the differences between two states by prototype, table and field.
type Summary struct {
	before, after Side
	tables        []*tableSummary
	byName        map[tableName]*tableSummary
	leftOut       int // differences in tables beyond TablesMax
	lineCount     int
	counted       int // entries in all tableSummary.counted

	// left limits the entries that are visited inside added and removed tables. Each kind of change has
	// its own limit, so that both sides of a renamed table appear.
	left [changeKinds]int

	// A key is taken for the name of a field, rather than for data, if it is a word of the scripts.
	words map[lua.LValue]bool // collected on first use
}

// NewSummary returns an empty summary, which visits up to entriesMax entries inside added and removed tables.
func NewSummary(before, after Side, entriesMax int) *Summary {
	s := &Summary{before: before, after: after, byName: map[tableName]*tableSummary{}}
	s.left[changeAdded] = entriesMax / 2
	s.left[changeRemoved] = entriesMax / 2
	return s
}

// Exhausted reports whether the summary has visited as many entries as it may.
func (s *Summary) Exhausted() bool { return s.left[changeAdded] <= 0 || s.left[changeRemoved] <= 0 }

// A tableName identifies a table in all instances of a prototype. key is empty for the objects themselves.
type tableName struct{ prototype, key string }

type tableSummary struct {
	tableName
	path    []lua.LValue // in the first object; its length is the position of an entry's key in a path
	objects int
	entries [changeKinds]int

	// A dry run reports its writes in any order, so one entry may come up repeatedly.
	counted   map[countedEntry]struct{}
	lastOwner string
	lastEntry countedEntry

	examples []string // of whole entries
	fields   []*fieldSummary
	byKey    map[string]*fieldSummary // see appendField
	unnamed  []lua.LValue             // keys in the entries that count as fields, although no script names them
	leftOut  int                      // differences in fields for which there is no room

	sampled [changeKinds]int // see summarySampleMax
	partial bool             // some entries were not visited
}

// A countedEntry is an entry of one object's table, or with a nil key that table itself.
type countedEntry struct {
	owner string
	key   lua.LValue
}

// Add records that the value at path differs. If both values are tables, one is a list and the
// other a map.
func (s *Summary) Add(path []lua.LValue, old, now lua.LValue) {
	oldTable, _ := state.TableOf(old)
	newTable, _ := state.TableOf(now)
	if len(path) == 1 { // a whole object: list its fields
		d := Differ{Before: s.before.View, After: s.after.View, Found: s.Add, Path: slices.Clone(path), Left: math.MaxInt}
		d.tables(oldTable, newTable)
		return
	}
	t := s.table(path[:len(path)-1])
	if t == nil {
		s.leftOut++
		return
	}
	shown := false
	if len(path) == len(t.path)+1 {
		shown = s.addEntry(t, path, old, now)
	} else {
		if entry := (countedEntry{t.lastOwner, path[len(t.path)]}); entry != t.lastEntry {
			t.lastEntry = entry
			t.entries[changeAltered] += s.countOnce(t, entry)
		}
		if f := s.field(t, path, old, now); f != nil {
			f.add(path, old, now, false)
			shown = f.count == 1
		}
	}
	switch {
	case oldTable != nil && newTable == nil:
		s.addContents(path, oldTable, changeRemoved, shown)
	case oldTable == nil && newTable != nil:
		s.addContents(path, newTable, changeAdded, shown)
	}
}

// addEntry records that a whole entry of t differs, and reports whether it became an example.
func (s *Summary) addEntry(t *tableSummary, path []lua.LValue, old, now lua.LValue) (shown bool) {
	kind := kindOfChange(old, now)
	t.entries[kind]++
	f := s.field(t, path, old, now)
	if f == nil {
		return false
	}
	if s.isNamed(path[len(t.path)]) {
		f.add(path, old, now, false)
		return f.count == 1
	}
	examplesMax := summaryRowsMax
	if t.key == "" {
		examplesMax = summaryFieldsMax
	}
	if shown = len(t.examples) < examplesMax || f.count == 0; shown {
		t.examples = append(t.examples, s.example(path, old, now))
		s.lineCount++
	}
	// The table's own line counts the rows that come and go.
	isRow := kind != changeAltered && (isFilled(s.before.View, old) || isFilled(s.after.View, now))
	f.add(path, old, now, shown || isRow)
	return shown
}

// addContents records the values inside a table that is added or removed as a whole. shown says
// whether that table is an example.
func (s *Summary) addContents(path []lua.LValue, contents *state.Table, kind changeKind, shown bool) {
	view := s.after.View
	if kind == changeRemoved {
		view = s.before.View
	}
	if contents.Count(view) == 0 {
		return
	}
	shown = shown && printer.BriefShowsAll(view, contents, printer.BriefDepth)
	t := s.table(path)
	if t == nil {
		s.leftOut++
		return
	}
	if len(path) == len(t.path) {
		t.entries[kind] += contents.Count(view)
	}
	path = slices.Clip(path) // appending must not overwrite the caller's
	var visit func(key, value lua.LValue) bool
	visit = func(key, value lua.LValue) bool {
		if !s.mayVisit(t, kind) {
			return false
		}
		path = append(path, key)
		old, now := lua.LValue(lua.LNil), value
		if kind == changeRemoved {
			old, now = now, old
		}
		if inner, ok := state.TableOf(value); ok && inner.Count(view) > 0 {
			inner.Each(view, visit)
		} else if f := s.field(t, path, old, now); f != nil {
			f.add(path, old, now, shown)
		}
		path = path[:len(path)-1]
		return true
	}
	contents.Each(view, visit)
}

// isFilled reports whether v is a table with entries.
func isFilled(view *state.Version, v lua.LValue) bool {
	t, ok := state.TableOf(v)
	return ok && t.Count(view) > 0
}

// mayVisit counts an entry inside an added or removed table, and reports whether the limits allow it.
func (s *Summary) mayVisit(t *tableSummary, kind changeKind) bool {
	switch {
	case s.left[kind] > 0:
		s.left[kind]--
	case t.sampled[kind] < summarySampleMax:
		t.sampled[kind]++
	default:
		t.partial = true
		return false
	}
	return true
}

// countOnce returns 0 if it remembers an entry, and otherwise 1.
func (s *Summary) countOnce(t *tableSummary, entry countedEntry) int {
	if _, known := t.counted[entry]; known {
		return 0
	}
	if s.counted < CountedMax {
		s.counted++
		t.counted[entry] = struct{}{}
	}
	return 1
}

// table returns the counts for the differences below a path, or nil if there is no room for another
// table. An object's entries that no script names are its rows, and get no table of their own.
func (s *Summary) table(path []lua.LValue) *tableSummary {
	owner := path[0].String()
	prototype, exists := s.after.Prototype(owner)
	if !exists {
		prototype, _ = s.before.Prototype(owner)
	}
	name := tableName{prototype: prototype}
	depth := 1
	if len(path) > 1 && s.isNamed(path[1]) {
		name.key = path[1].String()
		depth = 2
	}
	t := s.byName[name]
	if t == nil {
		if len(s.tables) == TablesMax {
			return nil
		}
		t = &tableSummary{tableName: name, path: slices.Clone(path[:depth]), counted: map[countedEntry]struct{}{}, byKey: map[string]*fieldSummary{}}
		s.byName[name] = t
		s.tables = append(s.tables, t)
	}
	if t.lastOwner != owner {
		t.lastOwner = owner
		t.objects += s.countOnce(t, countedEntry{owner: owner})
	}
	return t
}

// field returns the counts for a difference in t, or nil if there is no room for another field.
func (s *Summary) field(t *tableSummary, path []lua.LValue, old, now lua.LValue) *fieldSummary {
	kind := kindOfChange(old, now)
	var buf [64]byte
	key := s.appendField(append(buf[:0], byte(kind)), t, path[len(t.path):])
	if f := t.byKey[string(key)]; f != nil {
		return f
	}
	if len(t.fields)+len(t.examples) >= summaryTableLinesMax || s.lineCount >= summaryLinesMax {
		t.leftOut++
		return nil
	}
	f := &fieldSummary{kind: kind, pattern: slices.Clone(path), example: s.example(path, old, now)}
	t.byKey[string(key)] = f
	t.fields = append(t.fields, f)
	s.lineCount++
	return f
}

// appendField appends a path inside t, without the keys that are data. Clients may store
// fields that no script names, so the first few names directly in the entries count as fields too.
func (s *Summary) appendField(b []byte, t *tableSummary, keys []lua.LValue) []byte {
	for i, key := range keys {
		b = append(b, '.')
		name, isString := key.(lua.LString)
		isRow := i == 0 && len(keys) > 1
		inRow := i == 1 && len(keys) == 2
		switch {
		case !isString || isRow:
		case s.isNamed(key), inRow && slices.Contains(t.unnamed, key):
			b = append(b, name...)
		case inRow && len(t.unnamed) < summaryFieldsMax && state.IsName(string(name)):
			t.unnamed = append(t.unnamed, key)
			b = append(b, name...)
		}
	}
	return b
}

// isNamed reports whether a key is a name that appears in the scripts.
func (s *Summary) isNamed(key lua.LValue) bool {
	if name, ok := key.(lua.LString); !ok || !state.IsName(string(name)) {
		return false
	}
	if s.words == nil {
		s.words = map[lua.LValue]bool{}
		for _, script := range slices.Concat(s.before.Scripts, s.after.Scripts) {
			for word := range luacode.Words(script.Source) {
				s.words[lua.LString(word)] = true
			}
		}
	}
	return s.words[key]
}

func (s *Summary) example(path []lua.LValue, old, now lua.LValue) string {
	return printer.BriefPath(path) + "  " + printer.BriefChange(s.before.View, s.after.View, old, now)
}

// MayCountTwice reports whether more rows have changed than s remembers.
func (s *Summary) MayCountTwice() bool { return s.counted == CountedMax }

// Lines returns the summary as indented lines.
func (s *Summary) Lines() (lines []string) {
	for _, t := range s.tables {
		details := t.details()
		if len(details) > 0 { // otherwise an example elsewhere shows the whole table
			lines = append(lines, "  "+t.heading())
		}
		for _, line := range details {
			lines = append(lines, "    "+line)
		}
	}
	if s.leftOut > 0 {
		lines = append(lines, fmt.Sprintf("  differences in other tables: %d", s.leftOut))
	}
	return lines
}

func (t *tableSummary) heading() string {
	var counts []string
	for kind := range changeKinds {
		if n := t.entries[kind]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, kind))
		}
	}
	if t.objects == 1 {
		return printer.BriefPath(t.path) + ": " + strings.Join(counts, ", ")
	}
	path := slices.Clone(t.path)
	path[0] = lua.LString(t.prototype)
	return fmt.Sprintf("%s: %s in %d instances", printer.BriefPath(path), strings.Join(counts, ", "), t.objects)
}

func (t *tableSummary) details() []string {
	lines := slices.Clone(t.examples)
	for _, f := range t.fields {
		switch {
		case !f.needed:
		case f.count == 1:
			lines = append(lines, f.example)
		case slices.Contains(t.examples, f.example):
			lines = append(lines, f.counts(t.prototype))
		default:
			lines = append(lines, f.counts(t.prototype)+"  ("+f.example+")")
		}
	}
	if t.leftOut > 0 {
		lines = append(lines, fmt.Sprintf("differences in other fields: %d", t.leftOut))
	}
	if t.partial {
		lines = append(lines, "only the first rows' fields were counted; 'syncsh rehearse' counts them all")
	}
	return lines
}
