package web

import "reflect"

// sizeOf estimates the memory that v refers to. Parsed annotations can take a hundred times the size
// of their text, or nothing, so no factor would do. Strings that overlap count separately.
func sizeOf(v any) int64 {
	s := sizer{seen: map[uintptr]bool{}}
	s.add(reflect.ValueOf(v))
	return s.bytes
}

type sizer struct {
	bytes int64
	seen  map[uintptr]bool
}

// add counts what v refers to, but not v itself.
func (s *sizer) add(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		s.bytes += int64(v.Len())
	case reflect.Struct:
		for i := range v.NumField() {
			s.add(v.Field(i))
		}
	case reflect.Interface:
		s.add(v.Elem())
	case reflect.Pointer:
		if s.isNew(v) {
			s.bytes += int64(v.Type().Elem().Size())
			s.add(v.Elem())
		}
	case reflect.Slice:
		if s.isNew(v) {
			s.bytes += int64(v.Cap()) * int64(v.Type().Elem().Size())
			for i := range v.Len() {
				s.add(v.Index(i))
			}
		}
	case reflect.Map:
		if s.isNew(v) { // a map that has just grown is less than half full
			s.bytes += 2 * int64(v.Len()) * int64(v.Type().Key().Size()+v.Type().Elem().Size())
			for key, value := range v.Seq2() {
				s.add(key)
				s.add(value)
			}
		}
	}
}

// isNew reports whether v points to memory that has not been counted, and notes that it now has.
func (s *sizer) isNew(v reflect.Value) bool {
	if v.IsNil() || s.seen[v.Pointer()] {
		return false
	}
	s.seen[v.Pointer()] = true
	return true
}
