package jsonvalue

import (
	"errors"
	"sync"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// flatBytesMax limits the text of a flat call, and so both the work that is wasted on another text
// and the memory that an unused flatCall retains.
const flatBytesMax = 1 << 10

// ParseFlatCall parses a short array of two names and any scalars, such as ["counter","inc",5]. It
// appends the scalars to dst as a msgpack array, without building Go values. For any other text, valid or not, ok is
// false and the caller needs ParseDocument. The names share one copy of the text.
func ParseFlatCall(dst, text []byte) (object, method string, args []byte, ok bool) {
	if len(text) > flatBytesMax {
		return "", "", nil, false
	}
	c := flatCalls.Get().(*flatCall)
	defer c.release()
	if lualib.ScanJSON(string(text), nestingMax, c, c.numeral) != nil || c.values < len(c.names) {
		return "", "", nil, false
	}
	dst = codec.AppendArrayLen(dst, c.values-len(c.names))
	return c.names[0], c.names[1], append(dst, c.args...), true
}

// A flatCall is the lualib.Handler of ParseFlatCall.
type flatCall struct {
	begun  bool
	values int // including the names
	names  [2]string
	args   []byte
}

var flatCalls = sync.Pool{New: func() any { return new(flatCall) }}

var errNotFlat = errors.New("not a flat call")

func (c *flatCall) release() {
	*c = flatCall{args: c.args[:0]}
	flatCalls.Put(c)
}

// addArgument takes c.args with one more value.
func (c *flatCall) addArgument(args []byte) error {
	if c.values < len(c.names) {
		return errNotFlat
	}
	c.args = args
	c.values++
	return nil
}

func (c *flatCall) Null() error            { return c.addArgument(codec.AppendNil(c.args)) }
func (c *flatCall) Bool(v bool) error      { return c.addArgument(codec.AppendBool(c.args, v)) }
func (c *flatCall) Number(f float64) error { return c.addArgument(codec.AppendNumber(c.args, f)) }

func (c *flatCall) String(s string) error {
	if c.values >= len(c.names) {
		return c.addArgument(codec.AppendString(c.args, s))
	}
	c.names[c.values] = s
	c.values++
	return nil
}

func (c *flatCall) numeral(text string) error {
	f, ok := smallNumber(text)
	if !ok {
		return errNotFlat
	}
	return c.Number(f)
}

func (c *flatCall) Begin(array bool) error {
	if c.begun || !array {
		return errNotFlat
	}
	c.begun = true
	return nil
}

func (c *flatCall) Key(string) error { return errNotFlat }
func (c *flatCall) End(bool) error   { return nil }
