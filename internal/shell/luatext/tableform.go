package luatext

import (
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	lua "github.com/yuin/gopher-lua"
)

// A tableForm is the encoding that a table came in, if its keys would suggest the other one.
type tableForm uint8

const (
	usualForm   tableForm = iota
	EmptyList             // an array without elements
	numberedMap           // a map with the keys 1 to n
)

// tableForms holds the forms of decoded tables, so that they are encoded in the same way
// again. The form cannot be stored in the table: an LTable has no spare field, and a
// metatable would be visible to scripts.
var tableForms sync.Map // from weak.Pointer[lua.LTable] to tableForm

// sawNumberedMap is set once any table has that form. Until then, lists are not looked up in
// tableForms, since each lookup creates a weak pointer.
var sawNumberedMap atomic.Bool

// isArray reports whether t, whose keys are exactly 1 to n, is encoded as an array.
func isArray(t *lua.LTable, n int) bool {
	if n == 0 {
		return FormOf(t) == EmptyList
	}
	return !sawNumberedMap.Load() || FormOf(t) != numberedMap
}

// SetForm records the form that a table came in.
func SetForm(t *lua.LTable, form tableForm) {
	if form == usualForm {
		return
	}
	if form == numberedMap {
		sawNumberedMap.Store(true)
	}
	key := weak.Make(t)
	tableForms.Store(key, form)
	runtime.AddCleanup(t, func(key weak.Pointer[lua.LTable]) { tableForms.Delete(key) }, key)
}

// FormOf returns the form that SetForm has recorded.
func FormOf(t *lua.LTable) tableForm {
	stored, _ := tableForms.Load(weak.Make(t))
	form, _ := stored.(tableForm)
	return form
}
