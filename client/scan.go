package client

import (
	"encoding"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Scan copies the results of a call into the variables that dst points to, in order.
//
// Numbers convert to any numeric type that holds them (a float32 rounds), strings to string or
// []byte, and tables to slices, arrays, maps and structs. A nil or missing result sets the zero value;
// scan into a pointer to distinguish nil from zero. A nil in dst skips a result. Surplus
// results, and table entries without a struct field, are ignored. If a field is misspelt or not
// exported, and so misses its entry, slog.Default gets a warning.
//
// A list with gaps fits a slice whose elements can be nil, such as []*float64. The values may lack
// about a million items in all.
func Scan(values []any, dst ...any) error {
	var s scanner
	for i, d := range dst {
		if d == nil {
			continue
		}
		p := reflect.ValueOf(d)
		if p.Kind() != reflect.Pointer || p.IsNil() {
			return fmt.Errorf("result %d: Scan needs a non-nil pointer, not %T", i+1, d)
		}
		var v any
		if i < len(values) {
			v = values[i]
		}
		if err := s.scan(v, p.Elem()); err != nil {
			return fmt.Errorf("result %d: %w", i+1, err)
		}
	}
	return nil
}

// gapsMax limits the missing items that one Scan fills with nil. Otherwise a few large keys could
// take any amount of memory.
const gapsMax = 1 << 20

// A scanner holds the state of one Scan.
type scanner struct {
	gaps int64 // missing items so far
}

func (s *scanner) scan(v any, dst reflect.Value) error {
	dst.SetZero()
	switch {
	case v == nil:
		return nil
	case reflect.TypeOf(v).AssignableTo(dst.Type()):
		dst.Set(reflect.ValueOf(v))
		return nil
	case dst.Kind() == reflect.Pointer:
		dst.Set(reflect.New(dst.Type().Elem()))
		return s.scan(v, dst.Elem())
	}
	switch v := v.(type) {
	case bool:
		if dst.Kind() == reflect.Bool {
			dst.SetBool(v)
			return nil
		}
	case int64:
		return scanNumber(float64(v), dst) // the conversion is exact, because Lua numbers are floats
	case float64:
		return scanNumber(v, dst)
	case string:
		return scanString(v, dst)
	case []any, map[string]any, map[any]any:
		return s.scanTable(v, dst)
	}
	return fmt.Errorf("can't store a %T in a %s", v, dst.Type())
}

func scanNumber(f float64, dst reflect.Value) error {
	whole := math.Trunc(f) == f
	fitsInt64 := whole && f >= -1<<63 && f < 1<<63
	fitsUint64 := whole && f >= 0 && f < 1<<64
	switch {
	case dst.CanFloat() && !dst.OverflowFloat(f):
		dst.SetFloat(f)
	case dst.CanInt() && fitsInt64 && !dst.OverflowInt(int64(f)):
		dst.SetInt(int64(f))
	case dst.CanUint() && fitsUint64 && !dst.OverflowUint(uint64(f)):
		dst.SetUint(uint64(f))
	default:
		return fmt.Errorf("can't store the number %v in a %s", f, dst.Type())
	}
	return nil
}

func scanString(s string, dst reflect.Value) error {
	t := dst.Type()
	switch u, unmarshals := dst.Addr().Interface().(encoding.TextUnmarshaler); {
	case t.Kind() == reflect.String:
		dst.SetString(s)
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		dst.SetBytes([]byte(s))
	case t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8 && t.Len() == len(s):
		copy(dst.Bytes(), s)
	case unmarshals:
		return u.UnmarshalText([]byte(s))
	default:
		return fmt.Errorf("can't store a string in a %s", t)
	}
	return nil
}

func (s *scanner) scanTable(table any, dst reflect.Value) error {
	list, isList := table.([]any)
	n, t := reflect.ValueOf(table).Len(), dst.Type()
	switch {
	case t.Kind() == reflect.Map:
		return s.scanMap(entriesOf(table), dst)
	case t.Kind() == reflect.Struct && (!isList || n == 0):
		return s.scanStruct(entriesOf(table), dst)
	case t.Kind() == reflect.Slice && !isList && canBeNil(t.Elem()):
		return s.scanSparse(entriesOf(table), dst)
	case t.Kind() == reflect.Slice:
		dst.Set(reflect.MakeSlice(t, n, n))
	case t.Kind() != reflect.Array || t.Len() != n:
		return fmt.Errorf("can't store a table of %d entries in a %s", n, t)
	}
	if !isList {
		entries := entriesOf(table)
		for i := range int64(n) {
			list = append(list, entries[i+1])
		}
		if slices.Contains(list, nil) {
			return fmt.Errorf("can't store a table whose keys are not 1..n in a %s", t)
		}
	}
	for i, v := range list {
		if err := s.scan(v, dst.Index(i)); err != nil {
			return fmt.Errorf("[%d]: %w", i+1, err)
		}
	}
	return nil
}

func canBeNil(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map:
		return true
	}
	return false
}

// scanSparse stores a list that may have gaps in a slice, and leaves nil in the gaps.
func (s *scanner) scanSparse(entries map[any]any, dst reflect.Value) error {
	var length int64
	for k := range entries {
		position, ok := k.(int64)
		if !ok || position < 1 {
			return fmt.Errorf("can't store a table whose keys are not 1..n in a %s", dst.Type())
		}
		length = max(length, position)
	}
	gaps := length - int64(len(entries))
	if gaps > gapsMax-s.gaps {
		return fmt.Errorf("can't store a table in a %s: more than %d items are missing; use a map", dst.Type(), gapsMax)
	}
	s.gaps += gaps
	dst.Set(reflect.MakeSlice(dst.Type(), int(length), int(length)))
	for i := range length {
		if err := s.scan(entries[i+1], dst.Index(int(i))); err != nil {
			return fmt.Errorf("[%d]: %w", i+1, err)
		}
	}
	return nil
}

// entriesOf returns the entries of a table in any of the forms that DecodeValues produces.
func entriesOf(table any) map[any]any {
	entries := map[any]any{}
	switch table := table.(type) {
	case map[any]any:
		maps.Copy(entries, table)
	case map[string]any:
		for k, v := range table {
			entries[k] = v
		}
	case []any:
		for i, v := range table {
			entries[int64(i+1)] = v
		}
	}
	return entries
}

func (s *scanner) scanMap(entries map[any]any, dst reflect.Value) error {
	t := dst.Type()
	dst.Set(reflect.MakeMapWithSize(t, len(entries)))
	key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	for k, v := range entries {
		if err := s.scan(k, key); err != nil {
			return fmt.Errorf("key %v: %w", k, err)
		}
		if err := s.scan(v, value); err != nil {
			return fmt.Errorf("[%v]: %w", k, err)
		}
		dst.SetMapIndex(key, value)
	}
	return nil
}

func (s *scanner) scanStruct(entries map[any]any, dst reflect.Value) error {
	fields := layoutOf(dst.Type()).fields
	if _, isText := dst.Addr().Interface().(encoding.TextUnmarshaler); isText && len(fields) == 0 && len(entries) > 0 {
		typeWarner.warn("Scan: a table does not set a %v, which is read from a string", dst.Type())
		return nil
	}
	for k, v := range entries {
		key, _ := k.(string)
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == key })
		if i < 0 { // fall back to a loose match, such as user_id to UserID
			loose := withoutUnderscores(key)
			i = slices.IndexFunc(fields, func(f field) bool { return entries[f.name] == nil && strings.EqualFold(f.name, loose) })
		}
		if i < 0 {
			continue
		}
		if err := s.scanField(fields[i], v, dst); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

func withoutUnderscores(name string) string { return strings.ReplaceAll(name, "_", "") }

func (s *scanner) scanField(f field, v any, dst reflect.Value) error {
	for _, i := range f.index {
		if dst.Kind() == reflect.Pointer && dst.IsNil() {
			if !dst.CanSet() {
				return fmt.Errorf("can't set the embedded pointer to unexported type %s", dst.Type().Elem())
			}
			dst.Set(reflect.New(dst.Type().Elem()))
		}
		dst = reflect.Indirect(dst).Field(i)
	}
	if f.seconds {
		var seconds float64
		if err := s.scan(v, reflect.ValueOf(&seconds).Elem()); err != nil {
			return err
		}
		v = math.Round(seconds * float64(time.Second))
	}
	return s.scan(v, dst)
}
