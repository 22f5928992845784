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

// The dump format is documented in docs/FORMATS.md.
const (
	dumpMagic   = "syncsh-s"
	dumpVersion = 1
	// dumpChunk is the length at which a chunk is written out. It bounds the memory that a
	// dump needs, except for one long string, and the time between writes (about 0.5 ms).
	dumpChunk = 64 << 10
	// dumpChunkMax is the maximum length of a chunk. A chunk can exceed dumpChunk if it
	// ends with a long string.
	dumpChunkMax = 1 << 30
)

var (
	// ErrDump is returned when the input is not a dump or is corrupt.
	ErrDump        = errors.New("invalid state dump")
	errDumpVersion = errors.New("unsupported dump format version")
	errDigest      = errors.New("restored state does not match the dump's digest")
)

type dumper struct {
	w    io.Writer
	view *Version
	buf  []byte // a four-byte length, followed by the chunk
	err  error
}

// Dump writes the state at v to w. Equal states produce equal bytes. The caller must hold
// v.
func (v *Version) Dump(w io.Writer) error {
	if _, err := io.WriteString(w, dumpMagic+string(byte(dumpVersion))); err != nil {
		return err
	}
	d := dumper{w: w, view: v, buf: make([]byte, 4)} // starts small, as most states are far smaller than a chunk
	for _, sec := range v.sections {
		if sec.t.Count(v) > 0 {
			d.buf = codec.AppendString(d.buf, sec.name)
			d.table(sec.t)
		}
	}
	d.flush()
	if d.err != nil {
		return d.err
	}
	_, err := w.Write(append(make([]byte, 4, 4+len(v.digest)), v.digest[:]...)) // an empty chunk marks the end
	return err
}

func (d *dumper) flush() {
	if len(d.buf) == 4 {
		return
	}
	if len(d.buf)-4 > dumpChunkMax && d.err == nil {
		d.err = fmt.Errorf("dump: chunk of %d bytes is too large", len(d.buf))
	}
	if d.err == nil {
		binary.BigEndian.PutUint32(d.buf, uint32(len(d.buf)-4))
		_, d.err = d.w.Write(d.buf)
	}
	if cap(d.buf) > 2*dumpChunk { // grown by a long string
		d.buf = make([]byte, 4)
	}
	d.buf = d.buf[:4]
}

func (d *dumper) table(t *Table) {
	c := t.at(d.view)
	if t.is(forms) {
		d.buf = codec.AppendUint(codec.AppendArrayLen(d.buf, 3), t.form())
	} else {
		d.buf = codec.AppendArrayLen(d.buf, 2)
	}
	n := c.len()
	d.buf = codec.AppendUint(d.buf, uint64(n))
	d.buf = codec.AppendUint(d.buf, uint64(c.count()-n))
	for i := 1; i <= n && d.err == nil; i++ {
		d.value(c.index(i))
	}
	c.mapEach(func(k key, v lua.LValue) bool {
		d.buf = appendKey(d.buf, k)
		d.value(v)
		return d.err == nil
	})
}

func (d *dumper) value(v lua.LValue) {
	if len(d.buf) >= dumpChunk {
		d.flush()
	}
	var scalar bool
	if d.buf, scalar = appendScalar(d.buf, v); scalar {
		return
	}
	t, ok := TableOf(v)
	if !ok {
		panic("state: a " + v.Type().String() + " in the state")
	}
	d.table(t)
}

type restorer struct {
	r     io.Reader
	s     *Store
	chunk bytes.Buffer
	d     codec.Decoder
	ended bool
	// recent interns short strings by hash: field names and many values repeat in every
	// record and need only one copy.
	recent [512]lua.LValue
}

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

// Restore reads a dump from r, without reading past its end. For any input, it returns
// either an error or a state that matches the dump's digest. It allocates memory in
// proportion to the bytes read.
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
	if err != nil {
		return err
	}
	if n <= intsMax && m <= shapeKeysMax {
		t.cur.Load().vals = withRoom([]lua.LValue(nil), int(n+m))
	}
	for i := uint64(1); i <= n; i++ {
		k := indexKey(int(i))
		v, err := rs.value(t, k, depth)
		if err != nil {
			return err
		}
		t.set(k, int(i), v)
	}
	var last key
	for ; m > 0; m-- {
		k, i, err := rs.key(t)
		if err != nil {
			return err
		}
		if !last.less(k) || i > 0 && i <= t.Len(nil)+1 {
			return fmt.Errorf("%w: table keys are not in canonical order", ErrDump)
		}
		last = k
		v, err := rs.value(t, k, depth)
		if err != nil {
			return err
		}
		t.set(k, i, v)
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

func (rs *restorer) key(t *Table) (k key, i int, err error) {
	if err := rs.fill(); err != nil {
		return k, 0, err
	}
	v, err := rs.scalar()
	if err == nil {
		k, i, err = t.keyOf(v)
	}
	if err != nil {
		return k, 0, fmt.Errorf("%w: reading a key: %w", ErrDump, err)
	}
	return k, i, nil
}

// value reads the value for t's key k and adds it to t's sum.
func (rs *restorer) value(t *Table, k key, depth int) (v lua.LValue, err error) {
	if err := rs.fill(); err != nil {
		return nil, err
	}
	if rs.d.Peek() == codec.KindArray {
		sub := rs.s.NewTable(0, 0)
		if err := rs.table(sub, depth+1); err != nil {
			return nil, err
		}
		sub.inState, sub.h.parent, sub.h.place = true, t, placeOf(k)
		t.countKids(sub.height(), 1)
		t.h.sum = t.h.sum.add(sub.contribution())
		return &sub.ud, nil
	}
	if v, err = rs.scalar(); err != nil {
		return nil, fmt.Errorf("%w: reading a value: %w", ErrDump, err)
	}
	t.h.sum = t.h.sum.add(scalar(placeOf(k), v))
	return v, nil
}
