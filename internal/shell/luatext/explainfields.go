package luatext

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// fieldsMax is how many fields of one assigned value are listed, so that a large table doesn't bury the other changes.
const fieldsMax = 100

// A FieldChange is a value that a dry run changes. Each text is one line, without control characters.
// Old and New are in Lua notation, and say how much they omit. For a table whose entries follow, they count those.
type FieldChange struct {
	Path string `json:"path"`
	Old  string `json:"old"`
	New  string `json:"new"`

	line     string // how a terminal shows it
	isDetail bool   // it belongs to a table above it
}

// A comparison finds the fields that differ in one change. The values must be valid msgpack.
type comparison struct {
	fields  []FieldChange
	leftOut int         // the number of differences that fields lacks
	count   changeCount // of all differences, without details
	nested  bool        // what is found now is a detail
}

// compare adds the differences between two values.
func (c *comparison) compare(path string, before, after command.Seen) {
	switch {
	case before.TooLarge || after.TooLarge:
		c.addValues(path, before, after)
	case bytes.Equal(before.Value, after.Value):
	case kindOfSeen(before) == codec.KindArray && kindOfSeen(after) == codec.KindArray:
		c.compareLists(path, before, after)
	case isTableSeen(before) && isTableSeen(after):
		c.compareTables(path, before, after)
	case isLongRecord(after):
		c.tally(before, after)
		c.add(fieldChange(path, Clipped(textOfSeen(before)), recordHeading(after)))
		c.details(func() { c.compareTables(path, command.Seen{}, after) })
	default:
		c.addValues(path, before, after)
	}
}

// compareTables compares the values of each key. An absent table counts as empty.
func (c *comparison) compareTables(path string, before, after command.Seen) {
	oldEntries := entriesOfSeen(before)
	newEntries := entriesOfSeen(after)
	keys := slices.AppendSeq(slices.Collect(maps.Keys(oldEntries)), maps.Keys(newEntries))
	slices.SortFunc(keys, luastd.CompareKeys)
	found := c.total()
	for _, key := range slices.Compact(keys) {
		c.compare(path+Harmless(KeySuffix(key)), oldEntries[key], newEntries[key])
	}
	if c.total() == found && kindOfSeen(before) != kindOfSeen(after) { // clients see the difference
		c.tally(before, after)
		c.add(fieldChange(path, formNames[kindOfSeen(before)], formNames[kindOfSeen(after)]))
	}
}

var formNames = map[codec.Kind]string{codec.KindArray: "(a list)", codec.KindMap: "(a map)"}

// tally counts a difference, unless it is a detail of one that was counted.
func (c *comparison) tally(before, after command.Seen) {
	switch {
	case c.nested:
	case before.Value == nil && !before.TooLarge:
		c.count.added++
	case after.Value == nil && !after.TooLarge:
		c.count.removed++
	default:
		c.count.changed++
	}
}

func (c *comparison) total() int { return len(c.fields) + c.leftOut }

// details runs find, and marks what it adds as details of the last field.
func (c *comparison) details(find func()) {
	outer := c.nested
	c.nested = true
	find()
	c.nested = outer
}

// addValues adds two values as a whole.
func (c *comparison) addValues(path string, before, after command.Seen) {
	c.tally(before, after)
	oldText, newText := clippedPair(textOfSeen(before), textOfSeen(after))
	c.add(fieldChange(path, oldText, newText))
}

func (c *comparison) add(f FieldChange) {
	if len(c.fields) == fieldsMax {
		c.leftOut++
		return
	}
	f.isDetail = c.nested
	c.fields = append(c.fields, f)
}

func fieldChange(path, before, after string) FieldChange {
	return FieldChange{Path: path, Old: before, New: after, line: path + "  " + before + " -> " + after}
}

// lines returns the comparison as text, and ends with a count of what it has left out under path.
func (c *comparison) lines(path string) (lines []string) {
	for _, f := range c.fields {
		if f.isDetail {
			lines = append(lines, "  "+f.line)
		} else {
			lines = append(lines, f.line)
		}
	}
	switch {
	case c.leftOut == 0:
	case c.fields[0].Path == path: // all others are its details
		lines = append(lines, fmt.Sprintf("  and %d more", c.leftOut))
	default:
		lines = append(lines, fmt.Sprintf("and %d more in %s", c.leftOut, path))
	}
	return lines
}

// isLongRecord reports whether v has named fields, and one line would hide some.
func isLongRecord(v command.Seen) bool { return kindOfSeen(v) == codec.KindMap && isLong(v) }

func isLong(v command.Seen) bool { return len(Harmless(textOfSeen(v))) > ExplainTextMax }

func recordHeading(v command.Seen) string {
	r := codec.NewReader(v.Value)
	return "(" + tty.Count(r.MapLen(), "field") + ")"
}

func kindOfSeen(v command.Seen) codec.Kind {
	if v.Value == nil {
		return codec.KindNil
	}
	r := codec.NewReader(v.Value)
	return r.Peek()
}

func isTableSeen(v command.Seen) bool {
	return kindOfSeen(v) == codec.KindArray || kindOfSeen(v) == codec.KindMap
}

func textOfSeen(v command.Seen) string {
	if v.TooLarge {
		return tooLargeToShow
	}
	return Format(ValidValue(v.Value))
}

// ValidValue decodes a part of a value that has been decoded before.
func ValidValue(encoded []byte) lua.LValue {
	if encoded == nil {
		return lua.LNil
	}
	d := codec.NewDecoder(encoded)
	v, _ := decodeValue(&d, 0)
	return v
}

// entriesOfSeen returns the entries of a list or a map.
func entriesOfSeen(v command.Seen) map[lua.LValue]command.Seen {
	entries := map[lua.LValue]command.Seen{}
	r := codec.NewReader(v.Value)
	switch kindOfSeen(v) {
	case codec.KindArray:
		for i := range r.Len() {
			entries[lua.LNumber(i+1)] = command.Seen{Value: r.RawOrNil()}
		}
	case codec.KindMap:
		for range r.MapLen() {
			key := ValidValue(r.Raw())
			entries[key] = command.Seen{Value: r.Raw()}
		}
	}
	return entries
}
