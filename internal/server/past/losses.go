package past

import (
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// This file decides whether a migration loses data. It does if it leaves fewer values, or removes
// clearly more distinct values than it adds. The second test finds a loss that new defaults make up for
// in number, but passes a conversion, which yields a new value for each old one. New timestamps or an
// index can outweigh lost rows in both, so it also does if it removes values and leaves fewer records.
//
// Only the states before and after the migration count. The replay is no witness: it may have run the
// same migrate, or methods that share its mistake.

// A Loss describes an object whose migration loses data.
type Loss struct {
	Object                  string
	Before, After, Replayed int // numbers of strings, numbers and booleans, without keys
	Dropped                 int // set only if Before and After don't show the loss
}

// A census counts the values of the objects that a migration changes. Those are taken together, since
// data may move between them. The keys of maps are values too, but positions in lists and the names of
// fields are not.
//
// Its memory grows with the number of distinct values.
type census struct {
	before, after *luafsm.Version
	objects       []string
	words         map[lua.LValue]bool // of the old and new scripts; such a key is taken for a field's name
	counts        map[lua.LValue]*occurrences
	shrinks       map[string]int // by how many values each object does; negative if it grows
}

// occurrences says how often a value occurs.
type occurrences struct{ before, after places }

type places struct {
	data   int // as a value, or as the key of a map
	labels int // as a position in a list, or as a field's name
	keys   int // as a key of any kind
}

// takeCensus counts the values of the given objects.
func takeCensus(before, after *luafsm.Version, objects []string, scripts []command.Script) *census {
	c := &census{
		before: before, after: after, objects: objects,
		words: map[lua.LValue]bool{}, counts: map[lua.LValue]*occurrences{}, shrinks: map[string]int{},
	}
	for _, s := range scripts {
		for word := range luacode.Words(s.Source) {
			c.words[lua.LString(word)] = true
		}
	}
	for _, name := range objects {
		had := c.count(before, name, func(o *occurrences) *places { return &o.before })
		has := c.count(after, name, func(o *occurrences) *places { return &o.after })
		c.shrinks[name] = had - has
	}
	return c
}

// count adds an object to one side of the census, and returns its number of values.
func (c *census) count(v *luafsm.Version, object string, side func(*occurrences) *places) (n int) {
	v.Walk(object, func(cell luafsm.Cell) {
		key, isLabel := side(c.of(cell.Key)), cell.InList || c.words[cell.Key]
		key.keys++
		if isLabel {
			key.labels++
		} else {
			key.data++
			n++
		}
		switch {
		case cell.Value == lua.LNil:
		case cell.Value == lua.LTrue && !isLabel: // a set has only keys
		case cell.Value == cell.TableKey: // a row repeats its id
		default:
			side(c.of(cell.Value)).data++
			n++
		}
	})
	return n
}

// of returns the occurrences of a value.
func (c *census) of(value lua.LValue) *occurrences {
	if n, isNumber := value.(lua.LNumber); isNumber && math.IsNaN(float64(n)) {
		value = lua.LNil // a map can't look up NaN
	}
	o := c.counts[value]
	if o == nil {
		o = new(occurrences)
		c.counts[value] = o
	}
	return o
}

// records returns the number of an object's nested tables that have a named field.
func (c *census) records(v *luafsm.Version, object string) (n int) {
	hasField := map[int]bool{} // by depth, of the tables that are being walked
	v.Walk(object, func(cell luafsm.Cell) {
		if hasField[cell.Depth+1] {
			hasField[cell.Depth+1] = false
			n++
		}
		if c.words[cell.Key] {
			hasField[cell.Depth] = true
		}
	})
	return n
}

// fewerRecords reports whether the migration leaves fewer records.
func (c *census) fewerRecords() bool {
	balance := 0
	for _, name := range c.objects {
		balance += c.records(c.after, name) - c.records(c.before, name)
	}
	return balance < 0
}

// fewerValues reports whether the migration leaves fewer values, not counting those that become keys.
func (c *census) fewerValues() bool {
	balance := 0
	for _, o := range c.counts {
		switch change := o.after.data - o.before.data; {
		case change >= 0:
			balance += change
		case o.after.keys > o.before.keys: // the rows that had it are grouped under it
		default: // a map with the keys 1 to n looks like a list
			balance += min(change+o.after.labels, 0)
		}
	}
	return balance < 0
}

// fewerDistinct reports whether the migration removes over a tenth more distinct values than it adds.
// The margin is for converted values that isAdded misses, because they coincide with others.
func (c *census) fewerDistinct() bool {
	removed, added := 0, 0
	for value, o := range c.counts {
		if c.isRemoved(value, o) {
			removed++
		} else if c.isAdded(value, o) {
			added++
		}
	}
	return removed > added+added/10
}

// isRemoved reports whether a value is gone altogether. It leaves out flags, one-digit numbers and the
// scripts' constants, which a migration often translates into one another.
func (c *census) isRemoved(value lua.LValue, o *occurrences) bool {
	n, isNumber := value.(lua.LNumber)
	isDigit := isNumber && math.Abs(float64(n)) < 10 && float64(n) == math.Trunc(float64(n))
	return o.before.data > 0 && o.after == places{} && !isDigit && !c.isDefault(value)
}

// isAdded reports whether a value may be the converted form of a removed one. A converted number may
// equal one that the objects had before, so it only needs to occur more often.
func (c *census) isAdded(value lua.LValue, o *occurrences) bool {
	return o.after.data > o.before.data && (o.before.data == 0 || value.Type() == lua.LTNumber) && !c.isDefault(value)
}

// isDefault reports whether a value is one that code writes when it has no data.
func (c *census) isDefault(value lua.LValue) bool {
	return value.Type() == lua.LTBool || value == lua.LString("") || value == lua.LNumber(0) || c.words[value]
}

// removedFrom returns how many of an object's values are gone altogether.
func (c *census) removedFrom(object string) (n int) {
	c.before.Walk(object, func(cell luafsm.Cell) {
		if !cell.InList && c.isRemoved(cell.Key, c.of(cell.Key)) {
			n++
		}
		if cell.Value != lua.LNil && c.isRemoved(cell.Value, c.of(cell.Value)) {
			n++
		}
	})
	return n
}

// judge returns the objects that lose data, and the others in which new values
// replace old ones. The replay's state only completes the losses' numbers.
func (c *census) judge(replayed *luafsm.Version) (losses []Loss, converted []string) {
	fewerValues := c.fewerValues()
	removalsAreLost := c.fewerDistinct() || c.fewerRecords()
	for _, name := range c.objects {
		removed := c.removedFrom(name)
		switch {
		case fewerValues && c.shrinks[name] > 0, removalsAreLost && removed > 0:
			l := Loss{Object: name, Before: c.before.CountValues(name), After: c.after.CountValues(name), Replayed: replayed.CountValues(name)}
			if l.After >= l.Before {
				l.Dropped = max(removed, c.shrinks[name])
			}
			losses = append(losses, l)
		case removed > 0:
			converted = append(converted, name)
		}
	}
	return losses, converted
}
