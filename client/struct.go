package client

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
)

// field is a struct field that corresponds to a table entry.
type field struct {
	name      string
	index     []int
	omitEmpty bool
	seconds   bool // the field is a time.Duration that is encoded in seconds
}

var (
	fieldCache   sync.Map // reflect.Type -> []field
	durationType = reflect.TypeFor[time.Duration]()
)

// fieldsOf returns the fields of a struct type, sorted by name like the keys of a table.
func fieldsOf(t reflect.Type) []field {
	if known, ok := fieldCache.Load(t); ok {
		return known.([]field)
	}
	fields := appendFields(nil, t, nil, []reflect.Type{t})
	// As in Go, the shallowest field with a given name hides the others.
	slices.SortStableFunc(fields, func(a, b field) int {
		return cmp.Or(strings.Compare(a.name, b.name), cmp.Compare(len(a.index), len(b.index)))
	})
	fields = slices.CompactFunc(fields, func(a, b field) bool { return a.name == b.name })
	fieldCache.Store(t, fields)
	return fields
}

// appendFields appends the fields of t, flattening untagged embedded structs. The outer
// argument lists the enclosing structs, to detect one that embeds a pointer to itself.
func appendFields(fields []field, t reflect.Type, path []int, outer []reflect.Type) []field {
	for i := range t.NumField() {
		f, index := t.Field(i), append(slices.Clip(path), i)
		tag := cmp.Or(f.Tag.Get("syncsh"), f.Tag.Get("json"))
		options := strings.Split(tag, ",")
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case tag == "-":
		case f.Anonymous && options[0] == "" && inner.Kind() == reflect.Struct:
			if !slices.Contains(outer, inner) {
				fields = appendFields(fields, inner, index, append(outer, inner))
			}
		case f.IsExported():
			fields = append(fields, field{
				name: cmp.Or(options[0], f.Name), index: index,
				omitEmpty: slices.Contains(options[1:], "omitempty") || slices.Contains(options[1:], "omitzero"),
				seconds:   slices.Contains(options[1:], "seconds") && inner == durationType,
			})
		}
	}
	return fields
}

// appendStruct encodes a struct as a table, or as a string if it is an
// encoding.TextMarshaler.
func appendStruct(b []byte, v reflect.Value, depth int) ([]byte, error) {
	if reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		p := reflect.New(v.Type())
		p.Elem().Set(v)
		text, err := p.Interface().(encoding.TextMarshaler).MarshalText()
		return codec.AppendStringBytes(b, text), err
	}
	fields := fieldsOf(v.Type())
	if len(fields) == 0 {
		return nil, fmt.Errorf("a value of Go type %s can't be sent: it has no exported fields", v.Type())
	}
	var entries []byte
	n := 0
	for _, f := range fields {
		value, err := v.FieldByIndexErr(f.index)
		if err != nil || f.omitted(value) { // the error means that an embedded pointer is nil
			continue
		}
		if f.seconds {
			value = reflect.ValueOf(time.Duration(reflect.Indirect(value).Int()).Seconds())
		}
		if entries, err = appendValue(codec.AppendString(entries, f.name), value, depth+1); err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		n++
	}
	return append(codec.AppendMapLen(b, n), entries...), nil
}

func (f field) omitted(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return v.IsNil()
	}
	return f.omitEmpty && v.IsZero()
}
