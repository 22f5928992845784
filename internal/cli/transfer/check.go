package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// ErrPastEnd is returned, wrapped, when Options.From lies beyond the end of the input.
var ErrPastEnd = errors.New("is past the end of the input")

// lineCounter counts the lines that are read through it.
type lineCounter struct {
	io.Reader
	lines   int
	midLine bool // the last line has been counted, but has not ended
}

func (c *lineCounter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if n == 0 {
		return 0, err
	}
	c.lines += bytes.Count(p[:n], []byte("\n"))
	if c.midLine {
		c.lines--
	}
	if c.midLine = p[n-1] != '\n'; c.midLine {
		c.lines++
	}
	return n, err
}

// checked wraps rows, and reports an import that would do less than it appears to: one
// without rows, one whose arguments don't match the method's parameters, or one that repeats keys.
func checked(rows Rows, input *lineCounter, o *Options) Rows {
	first, keys := true, newKeyLines()
	var shape rowShape
	return func() (Row, error) {
		row, err := rows()
		if err == nil {
			keys.check(row, o)
			shape.check(row, o)
			o.checkFields(row)
			o.checkNulls(row)
		}
		if !first {
			return row, err
		}
		first = false
		switch {
		case err == nil:
			o.checkArity(row)
			o.checkRowType(row)
			o.checkTypes()
		case !errors.Is(err, io.EOF):
		case o.From > input.lines+1: // an interrupted import may resume just after the last line
			err = fmt.Errorf("line %d %w, which ends at line %d", o.From, ErrPastEnd, input.lines)
		case o.From > 0:
			o.notef("there are no rows from line %d on", o.From)
		default:
			o.notef("there are no rows")
		}
		return row, err
	}
}

// rowShape remembers how many arguments the first row has, since only that row is compared with
// the method's parameters.
type rowShape struct {
	line, args int
	reported   bool
}

// check warns if row is the first with another number of arguments.
func (s *rowShape) check(row Row, o *Options) {
	r := codec.NewReader(row.Args)
	switch args := r.Len(); {
	case s.args == 0:
		s.line, s.args = row.Line, args
	case args != s.args && !s.reported:
		s.reported = true
		o.notef("the number of arguments is %d for line %d, but %d for line %d, because only a line of an export has a key; later cases are not listed", args, row.Line, s.args, s.line)
	}
}

// keysMax is how many keys an import remembers. It bounds the memory for a file of any size.
const keysMax = 1_000_000

// keyLines remembers the line of each key, by its hash, until one is repeated.
type keyLines struct {
	seed  maphash.Seed
	lines map[uint64]int // nil after the first repetition
}

func newKeyLines() *keyLines { return &keyLines{maphash.MakeSeed(), map[uint64]int{}} }

// check warns if row is the first to repeat a key.
func (k *keyLines) check(row Row, o *Options) {
	r := codec.NewReader(row.Args)
	if k.lines == nil || r.Len() < 2 {
		return
	}
	if o.From > o.foundHeader+1 {
		o.noteOncef("keys are not checked against the rows before line %d, which --resume skips", o.From)
	}
	hash := maphash.Bytes(k.seed, r.Raw())
	switch line, repeated := k.lines[hash]; {
	case repeated:
		k.lines = nil
		o.notef("line %d has the same key as line %d; if the method stores rows by key, only the last is kept; later cases are not listed", row.Line, line)
	case len(k.lines) < keysMax:
		k.lines[hash] = row.Line
	default:
		o.noteOncef("keys that first occur in line %d or later are not checked for repetitions", row.Line)
	}
}

// fieldNames returns the names of the fields in a row's last argument.
func fieldNames(row Row) (names []string) {
	r := codec.NewReader(row.Args)
	for range r.Len() - 1 {
		r.Raw()
	}
	if value := r.Raw(); isRecord(value) {
		for name := range fieldsOf(value) {
			names = append(names, string(name))
		}
	}
	return names
}

// checkFields warns if a row lacks an optional field, but has an undeclared one with nearly
// the same name.
func (o *Options) checkFields(row Row) {
	r := codec.NewReader(row.Args)
	position := r.Len() - 1
	if position >= len(o.Params) {
		return
	}
	declared := o.Declared.Resolve(o.Params[position].Type).Fields
	if !slices.ContainsFunc(declared, func(f signature.Field) bool { return f.Optional }) {
		return
	}
	names := fieldNames(row)
	for _, name := range names {
		if slices.ContainsFunc(declared, func(f signature.Field) bool { return f.Name == name }) {
			continue
		}
		for _, f := range declared {
			if f.Optional && !slices.Contains(names, f.Name) && resembles(name, f.Name) && o.isFirst("misspelt "+f.Name) {
				o.notef("line %d has the field %q, which %s does not declare; did you mean %q?", row.Line, name, o.Method, f.Name)
			}
		}
	}
}

// checkNulls warns if an array in the row contains null, which a Lua table can't hold.
func (o *Options) checkNulls(row Row) {
	r := codec.NewReader(row.Args)
	for range r.Len() {
		if r.HasNilElement() {
			o.noteOncef("line %d has null in an array; a table can't hold nil, so the list gets a gap or becomes shorter; later cases are not listed", row.Line)
			return
		}
	}
}

// resembles reports whether name is probably a misspelling of field.
func resembles(name, field string) bool {
	name, field = strings.Map(dropInvisible, strings.ToLower(name)), strings.ToLower(field)
	if name == field || len(field) > 2 && signature.Resembles(name, field) {
		return true
	}
	closest, edits := api.Closest(name, []string{field})
	return closest != "" && edits <= len(field)/4
}

// dropInvisible is a mapping for strings.Map that removes characters such as a zero-width space.
func dropInvisible(r rune) rune {
	if unicode.Is(unicode.Cf, r) {
		return -1
	}
	return r
}

// checkTypes warns if the method's annotations name a type that is unknown. A user who may see
// only some scripts would otherwise store strings where another user's import stores numbers.
func (o *Options) checkTypes() {
	for _, name := range o.Declared.Unresolved(o.Params) {
		o.notef("values are not converted to the type %s that %s names: it is undeclared, ambiguous, or in a script that you may not read", name, o.Method)
	}
}

// checkArity warns if the method would drop a row or miss its key. This is not an error,
// because a user may want to import only the keys.
func (o *Options) checkArity(row Row) {
	if o.Method == "" || slices.ContainsFunc(o.Params, func(p signature.Field) bool { return p.Name == "..." }) {
		return
	}
	r, names := codec.NewReader(row.Args), fieldNames(row)
	isColumn := func(p signature.Field) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, p.Name) })
	}
	switch args := r.Len(); {
	case len(o.Params) == 0:
		o.notef("%s has no parameters, so it ignores the rows' content", o.Method)
	case args > len(o.Params):
		o.notef("%s has only one parameter, so it receives only the column %q; omit --key to pass the whole row", o.Method, o.Key)
	case len(o.Params) > 1 && isColumn(o.Params[0]) && isColumn(o.Params[1]) && !o.isExportedRecord(names):
		o.notef("%s receives the whole row as %q, not the column of that name; columns are not matched to parameters", o.Method, o.Params[args-1].Name)
	case args == 1 && len(o.Params) > 1 && !o.Params[1].Optional:
		o.notef("%s receives the row as %q and nil as %q; --key passes a column first and the row second", o.Method, o.Params[0].Name, o.Params[1].Name)
	case args == 2 && o.expectsValue(o.Params[0]):
		o.notef("%s receives only the key as %q, and the row as %q; omit --key, or pass --no-key for an export", o.Method, o.Params[0].Name, o.Params[1].Name)
	case args < len(o.Params) && !o.Params[args].Optional:
		o.notef("%s receives nil as %q; if that is intended, annotate the parameter as optional", o.Method, o.Params[args].Name)
	}
}

// expectsValue reports whether a parameter is evidently not meant for a key.
func (o *Options) expectsValue(p signature.Field) bool {
	kind := o.Declared.Resolve(p.Type).Kind
	return p.Name == valueColumn || kind == signature.Record || kind == signature.Map || kind == signature.List
}

// checkRowType warns if a row with named fields goes to a parameter that is annotated as something
// else. A method that expects a list of rows would find it empty.
func (o *Options) checkRowType(row Row) {
	r := codec.NewReader(row.Args)
	position := r.Len() - 1
	if position >= len(o.Params) || len(fieldNames(row)) == 0 {
		return
	}
	if p := o.Params[position]; !o.allowsFields(p.Type, 0) {
		o.notef("%s receives a row's fields as %q, but expects %s; the import makes one call for each row", o.Method, p.Name, p.Type)
	}
}

// allowsFields reports whether a type allows a table with string keys.
func (o *Options) allowsFields(t signature.Type, depth int) bool {
	switch t = o.Declared.Resolve(t); t.Kind {
	case signature.Any, signature.Map, signature.Record, signature.Named:
		return true
	case signature.Union: // a type alias may refer to itself
		return depth > 1 || slices.ContainsFunc(t.Of, func(one signature.Type) bool { return o.allowsFields(one, depth+1) })
	}
	return false
}

// isExportedRecord reports whether a row with the given fields is a record that Export wrote, and
// so is meant as one value. In CSV, only the header tells: the key, then several sorted fields.
func (o *Options) isExportedRecord(names []string) bool {
	return o.foundExport || o.Key == keyColumn && o.Params[1].Name == valueColumn &&
		len(names) > 2 && names[0] == keyColumn && slices.IsSorted(names[1:])
}
