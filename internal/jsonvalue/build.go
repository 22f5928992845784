package jsonvalue

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// A builder is a lualib.Handler that builds a value as encoding/json would. It leaves $ forms as
// objects, and numbers from 2^53 as json.Number.
type builder struct {
	shares bool // strings need not be copied

	// The stacks hold the contents of all open arrays and objects, so that each is allocated once, at its
	// final size. At the end, values has only the whole value.
	values []any
	keys   []objectKey
	open   []int // the index in values at which each open array or object begins

	keysSeen   int
	unresolved bool // the value may need parser.plain
	repeated   *string
	repeatedAt int // the ordinal of that key
}

type objectKey struct {
	text    string
	ordinal int // in the whole text
}

var builders = sync.Pool{New: func() any { return new(builder) }}

// pooledStackMax limits the memory that an unused builder retains.
const pooledStackMax = 256

func (b *builder) release() {
	if max(cap(b.values), cap(b.keys), cap(b.open)) <= pooledStackMax {
		clear(b.values)
		clear(b.keys)
		*b = builder{values: b.values[:0], keys: b.keys[:0], open: b.open[:0]}
		builders.Put(b)
	}
}

func (b *builder) add(v any) error {
	b.values = append(b.values, v)
	return nil
}

// own returns a string that does not keep the whole text in memory, unless that is allowed.
func (b *builder) own(s string) string {
	if b.shares {
		return s
	}
	return strings.Clone(s)
}

func (b *builder) Null() error            { return b.add(nil) }
func (b *builder) Bool(v bool) error      { return b.add(v) }
func (b *builder) Number(f float64) error { return b.add(f) }
func (b *builder) String(s string) error  { return b.add(b.own(s)) }

// smallNumber converts a numeral, and reports whether it is too small to be a rounded integer.
func smallNumber(text string) (float64, bool) {
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil && math.Abs(f) < 1<<53
}

func (b *builder) numeral(text string) error {
	if f, ok := smallNumber(text); ok {
		return b.Number(f)
	}
	b.unresolved = true
	return b.add(json.Number(b.own(text)))
}

func (b *builder) Key(s string) error {
	b.keys = append(b.keys, objectKey{b.own(s), b.keysSeen})
	b.keysSeen++
	b.unresolved = b.unresolved || isReservedKey(s)
	return nil
}

func (b *builder) Begin(bool) error {
	b.open = append(b.open, len(b.values))
	return nil
}

func (b *builder) End(array bool) error {
	first := b.open[len(b.open)-1]
	b.open = b.open[:len(b.open)-1]
	var v any
	if array {
		v = append([]any{}, b.values[first:]...)
	} else {
		v = b.object(b.values[first:])
	}
	b.values = slices.Delete(b.values, first, len(b.values))
	return b.add(v)
}

// object pairs values with the last keys, and removes those.
func (b *builder) object(values []any) map[string]any {
	object := make(map[string]any, len(values))
	first := len(b.keys) - len(values)
	for i, key := range b.keys[first:] {
		before := len(object)
		object[key.text] = values[i]
		if len(object) == before && (b.repeated == nil || key.ordinal < b.repeatedAt) {
			b.repeated = new(key.text)
			b.repeatedAt = key.ordinal
		}
	}
	b.keys = slices.Delete(b.keys, first, len(b.keys))
	return object
}
