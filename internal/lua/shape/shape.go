// Package shape gives the tables in an encoded value the forms that are declared for them.
//
// The state machine encodes a table by its keys: 1..n make an array, and anything else a map. So an
// emptied list would reach a client as a map, and rows with the ids 1..n as a list. [Apply] corrects
// that on the way out. Nothing is stored, logged or charged for it, so it is not part of the machine
// version, and scripts can't see it.
//
// The declarations are a method's annotations ([Annotated]), or an object's schema.
package shape

import "github.com/syncsh/syncsh/internal/codec"

// A Shape describes the tables that one place may hold.
type Shape interface {
	// Table describes the encoded table that begins the given bytes. It returns nil if nothing is declared.
	Table(encoded []byte) Table
}

// A Table describes one table.
type Table interface {
	Form() codec.Form
	// Flat is true only if no table is declared in it.
	Flat() bool
	// Under returns the shape of the entry with an encoded key.
	Under(key []byte) Shape
}

// Apply returns a valid encoded value with its tables in their declared forms. If they have these
// already, it returns the value itself. A table that contradicts its declaration stays as it is.
func Apply(value []byte, as Shape) []byte {
	if r := codec.NewReader(value); !r.Peek().IsTable() {
		return value
	}
	declared := as.Table(value)
	if declared == nil {
		return value
	}
	w := rewriter{in: value, r: codec.NewReader(value)}
	w.table(declared)
	if w.copied == 0 {
		return value
	}
	return append(w.out, value[w.copied:]...)
}

// ApplyFrom is like Apply, for the value at b[start:]. It returns the updated b.
func ApplyFrom(b []byte, start int, as Shape) []byte {
	return append(b[:start], Apply(b[start:], as)...)
}

// IsArray reports whether Apply leaves a table of the given form as an array. length of its size entries have
// the keys 1..n, and wasArray says how it is encoded without a declaration.
func IsArray(form codec.Form, wasArray bool, length, size int) bool {
	switch form {
	case codec.ListForm:
		return length == size
	case codec.KeyedForm:
		return false
	case codec.NamedForm:
		return wasArray && size > 0
	}
	return wasArray
}

// ScalarField returns a field of the table that begins the given bytes, if it is a string, a float64 or a bool.
// Otherwise it returns nil.
func ScalarField(table []byte, name string) any {
	r := codec.NewReader(table)
	if r.Peek() != codec.KindMap {
		return nil
	}
	for range r.MapLen() {
		if r.Peek() != codec.KindString {
			r.Raw()
		} else if string(r.Bytes()) == name {
			return Scalar(r.Raw())
		}
		r.Raw()
	}
	return nil
}

// Scalar decodes a string, a float64 or a bool. It returns nil for any other value.
func Scalar(encoded []byte) any {
	switch r := codec.NewReader(encoded); r.Peek() {
	case codec.KindString:
		return r.String()
	case codec.KindInt, codec.KindFloat:
		return r.Number()
	case codec.KindBool:
		return r.Bool()
	}
	return nil
}

// A rewriter copies its input only once it has something to change.
type rewriter struct {
	in     []byte
	r      codec.Reader // reads in
	out    []byte       // replaces in[:copied]
	copied int
	index  []byte // the encoded key of an array's element; an array here would move the rewriter to the heap
}

func (w *rewriter) offset() int { return len(w.in) - w.r.Left() }

// omit leaves out what has been read since an offset. The caller may append a replacement to out.
func (w *rewriter) omit(since int) {
	w.out = append(w.out, w.in[w.copied:since]...)
	w.copied = w.offset()
}

func (w *rewriter) table(t Table) {
	if w.r.Peek() == codec.KindArray {
		w.array(t)
	} else {
		w.mapping(t)
	}
}

func (w *rewriter) array(t Table) {
	head, whole := w.offset(), w.r
	n := w.r.Len()
	form := t.Form()
	toMap := !IsArray(form, true, n, n)
	if toMap {
		w.replaceHead(head, form, n)
	} else if t.Flat() {
		w.skip(whole)
		return
	}
	for i := 1; i <= n; i++ {
		w.index = codec.AppendInt(w.index[:0], int64(i))
		if toMap {
			w.omit(w.offset())
			w.out = append(w.out, w.index...)
		}
		w.entry(t, w.index)
	}
}

func (w *rewriter) mapping(t Table) {
	head, whole := w.offset(), w.r
	form := t.Form()
	isList := form == codec.ListForm && w.r.IsSequence()
	n := w.r.MapLen()
	if isList || (n == 0 && (form == codec.ListForm || form == codec.KeyedForm)) {
		w.replaceHead(head, form, n)
	} else if t.Flat() {
		w.skip(whole)
		return
	}
	for range n {
		start := w.offset()
		key := w.r.Raw()
		if isList {
			w.omit(start)
		}
		w.entry(t, key)
	}
}

// skip continues after the table that a reader is at. That is much faster than reading its entries.
func (w *rewriter) skip(table codec.Reader) {
	w.r = table
	w.r.Raw()
}

// replaceHead replaces the header that has been read since an offset.
func (w *rewriter) replaceHead(since int, form codec.Form, n int) {
	w.omit(since)
	switch {
	case form == codec.ListForm:
		w.out = codec.AppendArrayLen(w.out, n)
	case form == codec.KeyedForm && n == 0:
		w.out = codec.AppendEmptyKeyedMap(w.out)
	default:
		w.out = codec.AppendMapLen(w.out, n)
	}
}

// entry reads the value of a key in parent.
func (w *rewriter) entry(parent Table, key []byte) {
	if w.r.Peek().IsTable() {
		if declared := parent.Under(key).Table(w.in[w.offset():]); declared != nil {
			w.table(declared)
			return
		}
	}
	w.r.Raw()
}
