package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"slices"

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
	return func() (Row, error) {
		row, err := rows()
		if err == nil && o.Key != "" {
			if line, ok := keys.firstRepeat(row); ok {
				o.notef("line %d has the same key as line %d; if the method stores rows by key, only the last is kept", row.Line, line)
			}
		}
		if !first {
			return row, err
		}
		first = false
		switch {
		case err == nil:
			o.checkArity(row)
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

// keysMax is how many keys an import remembers. It bounds the memory for a file of any size.
const keysMax = 1_000_000

// keyLines remembers the line of each key, by its hash, until one is repeated.
type keyLines struct {
	seed  maphash.Seed
	lines map[uint64]int // nil after the first repetition
}

func newKeyLines() *keyLines { return &keyLines{maphash.MakeSeed(), map[uint64]int{}} }

// firstRepeat reports whether row is the first to repeat a key, and the line that had the key.
func (k *keyLines) firstRepeat(row Row) (line int, ok bool) {
	if k.lines == nil {
		return 0, false
	}
	r := codec.NewReader(row.Args)
	r.Len()
	hash := maphash.Bytes(k.seed, r.Raw())
	if line, ok = k.lines[hash]; ok {
		k.lines = nil
	} else if len(k.lines) < keysMax {
		k.lines[hash] = row.Line
	}
	return line, ok
}

// checkArity warns if the method would drop a row or miss its key. This is not an error,
// because a user may want to import only the keys.
func (o *Options) checkArity(row Row) {
	if o.Method == "" || slices.ContainsFunc(o.Params, func(p signature.Field) bool { return p.Name == "..." }) {
		return
	}
	r := codec.NewReader(row.Args)
	switch args := r.Len(); {
	case len(o.Params) == 0:
		o.notef("%s has no parameters, so it ignores the rows' content", o.Method)
	case args > len(o.Params):
		o.notef("%s has only one parameter, so it receives only the column %q; omit --key to pass the whole row", o.Method, o.Key)
	case args == 1 && len(o.Params) > 1 && !o.Params[1].Optional && (o.Params[1].Type.Kind != signature.Any || o.Params[0].Name == "key" || o.Params[0].Name == "id"):
		o.notef("%s receives the row as %q and nil as %q; --key passes a column first and the row second", o.Method, o.Params[0].Name, o.Params[1].Name)
	}
}
