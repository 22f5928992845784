package rehearsal

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// A column holds what all rows have at one path, such as book.rows[*].paid, in the three states of a
// rehearsal. The instances of a prototype share its columns.
type column struct {
	object, path string
	parent       *column
	children     []*column

	field      string             // the name that leads to it from its parent, unless it is for rows
	fields     map[string]*column // those of the children that have such a name
	rows, keys *column            // the other children, or nil

	hasInstances bool // it is the top column of a prototype with instances

	isKeys bool // it holds the keys of a table's rows, rather than values
	isList bool // those include positions in a list

	before, after, replayed *cells

	// replayed omits what the replay has inherited from its start, and final does not. origin and start
	// hold that older data, before and after the replay's own migration.
	final, origin, start *cells
}

// A stage selects one of a column's states.
type stage func(*column) *cells

func atOrigin(c *column) *cells   { return c.origin }
func atStart(c *column) *cells    { return c.start }
func atBefore(c *column) *cells   { return c.before }
func atAfter(c *column) *cells    { return c.after }
func atReplayed(c *column) *cells { return c.replayed }
func atFinal(c *column) *cells    { return c.final }

// A sheet arranges objects in columns. A key is taken for the name of a field if it is a word of the
// scripts, and otherwise for the key of a row.
type sheet struct {
	columns   []*column // in the order in which they were found
	words     map[lua.LValue]bool
	instances []string
	roots     map[string]position // by object
}

// A position is the address of a cell in a sheet.
type position struct {
	column *column
	row    row
}

var hashSeed = maphash.MakeSeed()

func newSheet(objects []string, prototypeOf func(object string) string, scripts []command.Script) *sheet {
	s := &sheet{words: wordsOf(scripts), instances: []string{""}, roots: map[string]position{}}
	tops := map[string]*column{}
	for _, name := range objects {
		prototype := cmp.Or(prototypeOf(name), name)
		if tops[prototype] == nil {
			tops[prototype] = &column{object: prototype, path: prototype, fields: map[string]*column{}}
		}
		root := position{tops[prototype], instanceRow(0)}
		if prototype != name {
			root.row = instanceRow(len(s.instances))
			root.column.hasInstances = true
			s.instances = append(s.instances, name)
		}
		s.roots[name] = root
	}
	return s
}

// wordsOf returns the keys that are taken for the names of fields.
func wordsOf(scripts []command.Script) map[lua.LValue]bool {
	words := map[lua.LValue]bool{}
	for _, script := range scripts {
		for word := range luacode.Words(script.Source) {
			words[lua.LString(word)] = word[0] > '9' // a number is no name
		}
	}
	return words
}

// walk adds the values of the given objects, and the keys of their rows, to a stage of the columns. It returns
// how many strings, numbers and booleans each object has, without keys.
func (s *sheet) walk(v *luafsm.Version, objects []string, into stage) (values map[string]int) {
	values = map[string]int{}
	for _, name := range s.prototypesFirst(objects) {
		values[name] = s.addEntries(s.roots[name], v.Cell(name), into)
	}
	return values
}

// addEntries adds the content of a table, which is at the given position, and returns the number of its values.
func (s *sheet) addEntries(parent position, table luafsm.Cell, into stage) (values int) {
	table.Each(func(cell luafsm.Cell) {
		at := s.locate(parent, cell.Key)
		if cell.Value == lua.LNil {
			values += s.addEntries(at, cell, into)
		}
		if at.column.field == "" {
			keys := s.keysColumn(parent.column)
			keys.isList = keys.isList || cell.InList
			into(keys).add(at.row, cell.Key)
		}
		if n, isNumber := cell.Value.(lua.LNumber); isNumber && math.IsNaN(float64(n)) {
			cell.Value = lua.LString("nan") // which equals itself
		}
		if cell.Value != lua.LNil {
			into(at.column).add(at.row, cell.Value)
			values++
		}
	})
	return values
}

// prototypesFirst reorders objects so that each prototype precedes its instances, as its rows do.
func (s *sheet) prototypesFirst(objects []string) []string {
	var prototypes, others []string
	for _, name := range objects {
		if top := s.roots[name].column; top.hasInstances && top.object == name {
			prototypes = append(prototypes, name)
		} else {
			others = append(others, name)
		}
	}
	return slices.Concat(prototypes, others)
}

// locate returns the position of an entry in the table at parent.
func (s *sheet) locate(parent position, key lua.LValue) position {
	from := parent.column
	name, _ := key.(lua.LString)
	if c := from.fields[string(name)]; c != nil {
		return position{c, parent.row}
	}
	if s.words[key] {
		c := s.addColumn(from, "."+string(name))
		c.field = string(name)
		from.fields[c.field] = c
		return position{c, parent.row}
	}
	if from.rows == nil {
		from.rows = s.addColumn(from, "[*]")
	}
	return position{from.rows, parent.row.below(key)}
}

// keysColumn returns the column for the keys of a table's rows.
func (s *sheet) keysColumn(table *column) *column {
	if table.keys == nil {
		table.keys = s.addColumn(table, "")
		table.keys.isKeys = true
	}
	return table.keys
}

// chain extends the hash of a sequence of values by one.
func chain(hash uint64, v lua.LValue) uint64 {
	type link struct {
		hash  uint64
		value lua.LValue
	}
	return maphash.Comparable(hashSeed, link{hash, v})
}

// addColumn returns a new child of a column, whose path ends with the given suffix.
func (s *sheet) addColumn(parent *column, suffix string) *column {
	c := &column{
		object: parent.object, path: parent.path + suffix, parent: parent, fields: map[string]*column{},
		before: new(cells), after: new(cells), replayed: new(cells), origin: new(cells), start: new(cells),
	}
	s.columns = append(s.columns, c)
	parent.children = append(parent.children, c)
	return c
}

// objectOf returns the name of the object that has a row of a column.
func (s *sheet) objectOf(c *column, r row) string { return cmp.Or(s.instances[r.instance()], c.object) }

// unit returns the noun for what a column holds.
func (c *column) unit() string {
	if c.isKeys {
		return "row"
	}
	return "value"
}
