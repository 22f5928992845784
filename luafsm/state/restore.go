package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/syncsh/syncsh/internal/codec"
	lua "github.com/yuin/gopher-lua"
	"github.com/zeebo/xxh3"
)

type restorer struct {
	r     io.Reader
	s     *Store
	chunk bytes.Buffer
	d     codec.Decoder
	ended bool
	// fields holds the last small table at each depth.
	fields [DepthMax + 1]*fields
	// recent interns short strings by hash: field names and many values repeat in every
	// record and need only one copy.
	recent [512]lua.LValue
}

// fields are the entries of a small table, except its sequence. The next table usually has
// the same keys and some of the same values, which then need not be decoded, allocated or
// hashed again.
type fields struct {
	count  int
	layout *layout // nil if the keys are unsuitable for a shape
	keys   [shapeKeysMax]key
	each   [shapeKeysMax]field
}

type field struct {
	place place
	value lua.LValue
	sum   total // the entry's contribution

	encodedKey, encodedValue encoded
}

// encoded is a copy of a short scalar's bytes in a dump. It is empty if they don't fit.
type encoded struct {
	len   uint8
	bytes [31]byte
}

// keep copies the bytes that were read since start was the rest of the chunk.
func (rs *restorer) keep(e *encoded, start []byte) {
	e.len = 0
	if n := len(start) - rs.d.Left(); n <= len(e.bytes) {
		e.len = uint8(copy(e.bytes[:], start[:n]))
	}
}

// skip skips e if it comes next, and reports whether it did.
func (rs *restorer) skip(e *encoded) bool {
	return e.len > 0 && rs.d.SkipPrefix(e.bytes[:e.len])
}

// Restore reads a dump from r, without reading past its end. For any input, it returns
// either an error or a state that matches the dump's digest. It allocates memory in
// proportion to the bytes read, and leaves little garbage.
func Restore(r io.Reader) (*Store, error) {
	s, want, err := restore(r)
	if err != nil {
		return nil, err
	}
	if got := s.Digest(); got != want {
		return nil, fmt.Errorf("%w: %v, want %v", errDigest, got, want)
	}
	return s, nil
}

// restore reads a dump and returns the digest recorded in it, unverified.
func restore(r io.Reader) (*Store, Digest, error) {
	var want Digest
	if err := readDumpHead(r); err != nil {
		return nil, want, err
	}
	rs := &restorer{r: r, s: NewStore()}
	if err := rs.sections(); err != nil {
		return nil, want, err
	}
	if _, err := io.ReadFull(r, want[:]); err != nil {
		return nil, want, dumpError(err)
	}
	return rs.s, want, nil
}

func readDumpHead(r io.Reader) error {
	var head [len(dumpMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return dumpError(err)
	}
	if string(head[:len(dumpMagic)]) != dumpMagic {
		return ErrDump
	}
	if v := head[len(dumpMagic)]; v != dumpVersion {
		return fmt.Errorf("%w %d; this build reads version %d", errDumpVersion, v, dumpVersion)
	}
	return nil
}

// dumpError converts a premature EOF to ErrDump and returns other errors unchanged.
func dumpError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the input is truncated", ErrDump)
	}
	return err
}

// fill reads the next chunk, if any, once the decoder has consumed the current one.
func (rs *restorer) fill() error {
	if rs.d.Left() > 0 || rs.ended {
		return nil
	}
	var head [4]byte
	if _, err := io.ReadFull(rs.r, head[:]); err != nil {
		return dumpError(err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 {
		rs.ended = true
		return nil
	}
	if n > dumpChunkMax {
		return fmt.Errorf("%w: chunk of %d bytes is too large", ErrDump, n)
	}
	rs.chunk.Reset()
	if rs.chunk.Cap() > 2*dumpChunk {
		rs.chunk = bytes.Buffer{}
	}
	if m, err := io.CopyN(&rs.chunk, rs.r, int64(n)); err != nil || m < int64(n) { // the buffer grows as data arrives, because n is untrusted
		return dumpError(err)
	}
	rs.d.Reset(rs.chunk.Bytes())
	return nil
}

func (rs *restorer) sections() error {
	last := ""
	for {
		if err := rs.fill(); err != nil {
			return err
		}
		if rs.ended {
			return nil
		}
		name, err := rs.d.String()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDump, err)
		}
		if n := len(rs.s.sections); n > 0 && name <= last {
			return fmt.Errorf("%w: sections are not sorted by name", ErrDump)
		}
		last = name
		t := rs.s.Section(name)
		if err := rs.table(t, 0); err != nil {
			return err
		}
		if t.Count(nil) == 0 {
			return fmt.Errorf("%w: a section is empty", ErrDump)
		}
		rs.s.sum = rs.s.sum.add(t.contribution())
	}
}

// table reads the content of t, which is at the given nesting depth.
func (rs *restorer) table(t *Table, depth int) error {
	if depth > DepthMax {
		return fmt.Errorf("%w: %w", ErrDump, ErrDepth)
	}
	n, m, err := rs.tableHead(t)
	switch {
	case err != nil:
		return err
	case n <= intsMax && m <= shapeKeysMax:
		return rs.smallTable(t, int(n), int(m), depth)
	}
	return rs.largeTable(t, int(n), m, depth)
}

// smallTable reads a sequence of n values and m other entries. It looks for a shape only
// once it has all keys, so that a record does not pass through a shape for each field.
func (rs *restorer) smallTable(t *Table, n, m, depth int) (err error) {
	vals := withRoom([]lua.LValue(nil), m+n)[:m+n]
	for i := 1; i <= n; i++ {
		if vals[m+i-1], err = rs.value(t, place(indexKey(i)), depth); err != nil {
			return err
		}
	}
	if m == 0 {
		t.cur.Load().vals = vals
		return nil
	}
	if rs.fields[depth] == nil {
		rs.fields[depth] = new(fields)
	}
	f, repeated := rs.fields[depth], true
	var last key
	for j := range m {
		if repeated = repeated && j < f.count && rs.skip(&f.each[j].encodedKey); !repeated {
			if f.keys[j], err = rs.fieldKey(t, &f.each[j], last, n); err != nil {
				return err
			}
		}
		if vals[j], err = rs.fieldValue(t, &f.each[j], depth); err != nil {
			return err
		}
		last = f.keys[j]
	}
	if !repeated || m != f.count {
		f.count, f.layout = m, layoutOf(f.keys[:m])
	}
	c := t.cur.Load()
	if f.layout != nil {
		c.layout, c.vals = f.layout, vals
		return nil
	}
	c.vals = vals[m:]
	b := rs.s.newTreeBuilder(c)
	for j, k := range f.keys[:m] {
		b.add(k, vals[j], uint64(m-j))
	}
	return nil
}

// fieldKey is like key, and makes f a field with that key.
func (rs *restorer) fieldKey(t *Table, f *field, last key, n int) (k key, err error) {
	if err := rs.fill(); err != nil {
		return k, err
	}
	start := rs.d.Rest()
	k, at, err := rs.key(t, last, n, true)
	if *f = (field{place: at}); k.isString() { // whether a number is in order also depends on n
		rs.keep(&f.encodedKey, start)
	}
	return k, err
}

// fieldValue is like value, but reuses f's value if it is repeated.
func (rs *restorer) fieldValue(t *Table, f *field, depth int) (v lua.LValue, err error) {
	if !rs.skip(&f.encodedValue) {
		if rs.d.Left() == 0 || rs.d.Peek() == codec.KindArray {
			return rs.value(t, f.place, depth)
		}
		start := rs.d.Rest()
		if f.value, err = rs.scalar(); err != nil {
			return nil, valueError(err)
		}
		f.sum = scalar(f.place, f.value)
		rs.keep(&f.encodedValue, start)
	}
	t.h.sum = t.h.sum.add(f.sum)
	return f.value, nil
}

// largeTable is like smallTable, for a table with too many entries to be compact.
func (rs *restorer) largeTable(t *Table, n int, m uint64, depth int) error {
	b := rs.s.newTreeBuilder(t.cur.Load())
	for i := 1; i <= n; i++ {
		v, err := rs.value(t, place(indexKey(i)), depth)
		if err != nil {
			return err
		}
		b.add(indexKey(i), v, uint64(n-i+1))
	}
	intern := m <= uint64(len(rs.recent)) // more keys would only evict each other
	for last := (key{}); m > 0; m-- {
		k, at, err := rs.key(t, last, n, intern)
		if err != nil {
			return err
		}
		v, err := rs.value(t, at, depth)
		if err != nil {
			return err
		}
		b.add(k, v, m)
		last = k
	}
	return nil
}

func (rs *restorer) tableHead(t *Table) (n, m uint64, err error) {
	err = rs.fill()
	if err == nil {
		err = rs.form(t)
	}
	if err == nil {
		n, err = rs.d.Uint()
	}
	if err == nil {
		m, err = rs.d.Uint()
	}
	if err == nil && n > indexBound {
		err = codec.ErrRange
	}
	if err != nil && !errors.Is(err, ErrDump) {
		err = fmt.Errorf("%w: reading a table header: %w", ErrDump, err)
	}
	return n, m, err
}

// form reads the start of a table's header, including the table's form if it has one.
func (rs *restorer) form(t *Table) error {
	fields, err := rs.d.ArrayLen()
	if err != nil || fields == 2 {
		return err
	}
	form, err := rs.d.Uint()
	if err != nil || fields != 3 || form < 1 || form > 2 || t.is(section) {
		return cmp.Or(err, codec.ErrRange)
	}
	t.traits |= trait(form) << formShift
	return nil
}

// key reads the key that follows last in t, whose sequence has n values.
func (rs *restorer) key(t *Table, last key, n int, intern bool) (k key, at place, err error) {
	if err := rs.fill(); err != nil {
		return k, at, err
	}
	var i int
	var v lua.LValue
	if !intern && rs.d.Peek() == codec.KindString {
		var s string
		s, err = rs.d.String()
		k = stringKey(s)
	} else if v, err = rs.scalar(); err == nil {
		k, i, err = t.keyOf(v)
	}
	if err != nil {
		return k, at, fmt.Errorf("%w: reading a key: %w", ErrDump, err)
	}
	if !last.less(k) || i > 0 && i <= n+1 {
		return k, at, fmt.Errorf("%w: table keys are not in canonical order", ErrDump)
	}
	return k, placeOf(k), nil
}

// value reads the value for a place in t and adds it to t's sum.
func (rs *restorer) value(t *Table, at place, depth int) (v lua.LValue, err error) {
	if err := rs.fill(); err != nil {
		return nil, err
	}
	if rs.d.Peek() == codec.KindArray {
		sub := rs.s.NewTable(0, 0)
		if err := rs.table(sub, depth+1); err != nil {
			return nil, err
		}
		sub.inState, sub.h.parent, sub.h.place = true, t, at
		t.countKids(sub.height(), 1)
		t.h.sum = t.h.sum.add(sub.contribution())
		return &sub.ud, nil
	}
	if v, err = rs.scalar(); err != nil {
		return nil, valueError(err)
	}
	t.h.sum = t.h.sum.add(scalar(at, v))
	return v, nil
}

func valueError(err error) error { return fmt.Errorf("%w: reading a value: %w", ErrDump, err) }

func (rs *restorer) scalar() (lua.LValue, error) {
	if rs.d.Peek() != codec.KindString {
		return decodeScalar(&rs.d)
	}
	b, err := rs.d.Bytes()
	if err != nil || len(b) > shapeKeyBytes {
		return lua.LString(b), err
	}
	slot := &rs.recent[xxh3.Hash(b)%uint64(len(rs.recent))]
	if s, ok := (*slot).(lua.LString); !ok || string(s) != string(b) {
		*slot = lua.LString(b)
	}
	return *slot, nil
}

// A treeBuilder fills the trees of a new table with entries in the order of a dump.
type treeBuilder struct {
	s    *Store
	c    *content
	leaf *node // the last leaf of c.tree
}

func (s *Store) newTreeBuilder(c *content) treeBuilder {
	s.widen(c)
	return treeBuilder{s: s, c: c}
}

// add adds an entry. left is the number of entries to expect, including this one: a tree's
// first leaf gets room for them at once, because growing it in steps leaves much garbage.
func (b *treeBuilder) add(k key, v lua.LValue, left uint64) {
	c := b.c
	if i := k.index(); i > 0 {
		if b.s.setIndex(c, i, v); c.ints.count == 1 {
			c.ints.vals = withRoom(c.ints.vals, int(min(left, intsMax))-1)
		}
		return
	}
	if c.tree == nil {
		c.tree = &node{epoch: b.s.epoch, skip: -1, items: make([]item, 0, min(left, nodeMax))}
		b.leaf = c.tree
	}
	if len(b.leaf.items) < nodeMax { // k is the greatest key so far, so there is no need to search
		b.leaf.put(len(b.leaf.items), item{k, v})
		c.named++
		return
	}
	b.s.treeSet(c.layout, k, v)
	for b.leaf = c.tree; b.leaf.kids != nil; {
		b.leaf = b.leaf.kids[len(b.leaf.kids)-1]
	}
}
