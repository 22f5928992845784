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
	unitless  bool // it has a time.Duration, and its tag names no unit
}

// A layout describes a struct type.
type layout struct {
	fields []field // sorted by name, like the keys of a table
}

var (
	layouts      sync.Map // reflect.Type -> *layout
	durationType = reflect.TypeFor[time.Duration]()
)

func layoutOf(t reflect.Type) *layout {
	if known, ok := layouts.Load(t); ok {
		return known.(*layout)
	}
	l := new(layout)
	l.addFields(t, nil, []reflect.Type{t})
	// As in Go, the shallowest field with a given name hides the others.
	slices.SortStableFunc(l.fields, func(a, b field) int {
		return cmp.Or(strings.Compare(a.name, b.name), cmp.Compare(len(a.index), len(b.index)))
	})
	warnOfTies(t, l.fields)
	l.fields = slices.CompactFunc(l.fields, func(a, b field) bool { return a.name == b.name })
	layouts.Store(t, l)
	return l
}

// warnOfTies reports the keys for which no field is the shallowest. The fields are sorted by name and depth.
func warnOfTies(t reflect.Type, fields []field) {
	first := 0 // the first field with the current name
	for i, f := range fields {
		if f.name != fields[first].name {
			first = i
		} else if i != first && len(f.index) == len(fields[first].index) {
			typeWarner.warn("two fields have the key %q, so the second is ignored (in %v)", f.name, t)
		}
	}
}

// addFields adds the fields of t, flattening untagged embedded structs. The outer
// argument lists the enclosing structs, to detect one that embeds a pointer to itself.
func (l *layout) addFields(t reflect.Type, path []int, outer []reflect.Type) {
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
				l.addFields(inner, index, append(outer, inner))
			}
		case f.IsExported():
			warnOfTag(t, f, inner)
			seconds := slices.Contains(options[1:], "seconds") && inner == durationType
			l.fields = append(l.fields, field{
				name: cmp.Or(options[0], f.Name), index: index,
				omitEmpty: slices.Contains(options[1:], "omitempty") || slices.Contains(options[1:], "omitzero"),
				seconds:   seconds,
				unitless:  !seconds && !slices.Contains(options[1:], "nanoseconds") && holdsDuration(f.Type),
			})
		}
	}
}

// warnOfTag reports the options in f's tag "syncsh" that have no effect. inner is f's type without
// a pointer. The tag "json" may have options for other packages.
func warnOfTag(t reflect.Type, f reflect.StructField, inner reflect.Type) {
	for _, option := range strings.Split(f.Tag.Get("syncsh"), ",")[1:] {
		omits := option == "omitempty" || option == "omitzero"
		isUnit := (option == "seconds" && inner == durationType) || (option == "nanoseconds" && holdsDuration(inner))
		if option != "" && !omits && !isUnit {
			typeWarner.warn("the option %q of the field %s is ignored: expected omitempty, or seconds or nanoseconds on a time.Duration (in %v)", option, f.Name, t)
		}
	}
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
	fields := layoutOf(v.Type()).fields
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
		if f.unitless {
			return nil, f.errNoUnit(value.Type())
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

// holdsDuration reports whether t is a time.Duration, or consists of pointers, slices, arrays and maps that lead to one.
func holdsDuration(t reflect.Type) bool {
	for range valueDepthMax { // a type may be its own element
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			t = t.Elem()
		default:
			return t == durationType
		}
	}
	return false
}

// errNoUnit returns the error for a unitless field of type t. Its tags keep the field's key and omitempty.
func (f field) errNoUnit(t reflect.Type) error {
	options := f.name
	if f.omitEmpty {
		options += ",omitempty"
	}
	inSeconds := "use float64 seconds"
	if t == durationType || t == reflect.PointerTo(durationType) {
		inSeconds = fmt.Sprintf("tag the field `syncsh:\"%s,seconds\"`", options)
	}
	return fmt.Errorf("%s: a time.Duration has no unit in Lua; %s, as the built-in objects expect, or tag it `syncsh:\"%s,nanoseconds\"` if it is already stored that way",
		f.name, inSeconds, options)
}

func (f field) omitted(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return v.IsNil()
	}
	return f.omitEmpty && v.IsZero()
}
