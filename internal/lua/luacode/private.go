package luacode

import (
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// These offsets of gopher-lua's unexported fields are found by reflection at startup.
// Incompatible reports any that are missing.
var (
	namesAt   = fieldOffset[lua.FunctionProto, []string]("stringConstants")
	openAt    = fieldOffset[lua.LState, *lua.Upvalue]("uvcache")
	handledAt = fieldOffset[lua.LState, bool]("hasErrorFunc")
	nextAt    = fieldOffset[lua.Upvalue, *lua.Upvalue]("next")
	pcAt      = frameOffset("Pc")

	stackAt, registersAt, heightAt = stackOffsets()
)

// lacking lists the missing fields. It is written only during package initialisation.
var lacking []string

func lacks(what string) uintptr {
	lacking = append(lacking, what)
	return 0
}

// Incompatible returns an error if the program was built with an unsupported gopher-lua,
// for example because another module requires a newer one. The package is then unusable.
func Incompatible() error {
	if len(lacking) == 0 {
		return nil
	}
	return fmt.Errorf("this version of github.com/yuin/gopher-lua is incompatible: it has no %s; use the version in syncsh's go.mod, with a replace directive if need be",
		strings.Join(lacking, ", "))
}

// fieldOffset returns the offset of T's named field, which must have type F.
func fieldOffset[T, F any](name string) uintptr {
	f, ok := reflect.TypeFor[T]().FieldByName(name)
	if !ok || f.Type != reflect.TypeFor[F]() {
		return lacks(name)
	}
	return f.Offset
}

func frameOffset(name string) uintptr {
	if frame, ok := reflect.TypeFor[lua.Debug]().FieldByName("frame"); ok && frame.Offset == 0 && frame.Type.Kind() == reflect.Pointer {
		if f, ok := frame.Type.Elem().FieldByName(name); ok && f.Type.Kind() == reflect.Int {
			return f.Offset
		}
	}
	return lacks("frame with " + name)
}

// stackOffsets returns the offset of a Lua state's registry, and those of the slice and the
// height within it.
func stackOffsets() (stack, registers, height uintptr) {
	if reg, ok := reflect.TypeFor[lua.LState]().FieldByName("reg"); ok && reg.Type.Kind() == reflect.Pointer {
		array, hasArray := reg.Type.Elem().FieldByName("array")
		top, hasTop := reg.Type.Elem().FieldByName("top")
		if hasArray && hasTop && array.Type == reflect.TypeFor[[]lua.LValue]() && top.Type.Kind() == reflect.Int {
			return reg.Offset, array.Offset, top.Offset
		}
	}
	return lacks("registers"), 0, 0
}

// Height returns the number of values on a Lua state's stack, over all its frames.
func Height(L *lua.LState) int {
	return *(*int)(unsafe.Add(*field[unsafe.Pointer](L, stackAt), heightAt))
}

// Registers returns the capacity of a Lua state's value stack. Raising an error on a full
// stack grows it permanently.
func Registers(L *lua.LState) int {
	stack := *field[unsafe.Pointer](L, stackAt)
	return len(*(*[]lua.LValue)(unsafe.Add(stack, registersAt)))
}

// pcOf returns the index of the instruction after a frame's current one.
func pcOf(d *lua.Debug) int {
	return *(*int)(unsafe.Add(*(*unsafe.Pointer)(unsafe.Pointer(d)), pcAt))
}

func field[F, T any](v *T, at uintptr) *F { return (*F)(unsafe.Add(unsafe.Pointer(v), at)) }

// TableParts has the layout of a lua.LTable.
type TableParts struct {
	Metatable lua.LValue
	Array     []lua.LValue              // the values of the keys from 1, with LNil in the holes
	Dict      map[lua.LValue]lua.LValue // the other keys, except for strings
	StrDict   map[string]lua.LValue
	Keys      []lua.LValue       // every key that the two maps have had, in order of first insertion
	K2I       map[lua.LValue]int // the position of each key in Keys
}

func init() {
	ours, theirs := reflect.TypeFor[TableParts](), reflect.TypeFor[lua.LTable]()
	same := ours.NumField() == theirs.NumField()
	for i := 0; same && i < ours.NumField(); i++ {
		a, b := ours.Field(i), theirs.Field(i)
		same = strings.EqualFold(a.Name, b.Name) && a.Type == b.Type
	}
	if !same {
		lacks("table with the expected fields")
	}
}

// PartsOf exposes the fields of a table.
func PartsOf(t *lua.LTable) *TableParts { return (*TableParts)(unsafe.Pointer(t)) }

// setNames stores a function's constants as Go strings, for the instructions on globals.
func setNames(p *lua.FunctionProto) {
	names := make([]string, len(p.Constants))
	for i, c := range p.Constants {
		if s, ok := c.(lua.LString); ok {
			names[i] = string(s)
		}
	}
	*field[[]string](p, namesAt) = names
}

// open returns the head of a Lua state's list of open upvalues: the variables that closures
// share with running functions.
func open(L *lua.LState) **lua.Upvalue { return field[*lua.Upvalue](L, openAt) }

// Forget discards the open upvalues left by aborted functions. L's stack must be empty.
func Forget(L *lua.LState) { *open(L) = nil }

// Shared returns the number of open upvalues, counting no further than the given limit.
func Shared(L *lua.LState, most int) (n int) {
	for uv := *open(L); uv != nil && n < most; uv = *field[*lua.Upvalue](uv, nextAt) {
		n++
	}
	return n
}

// closeShared closes all open upvalues, so that closures keep their current values.
func closeShared(L *lua.LState) {
	for uv := *open(L); uv != nil; uv = *field[*lua.Upvalue](uv, nextAt) {
		if uv.Value() == nil { // its stack slot is gone
			uv.SetValue(lua.LNil)
		}
		uv.Close()
	}
	*open(L) = nil
}

// PCall is like L.PCall, but works around two bugs in gopher-lua:
//
//   - Without a handler, an error closes the upvalues of all running functions, including
//     the callers of pcall, which are still using them.
//   - With a handler, an error closes none, so surviving closures later read unrelated
//     stack slots.
func PCall(L *lua.LState, nargs, nret int, handler lua.LValue) error {
	shared, handled := open(L), field[bool](L, handledAt)
	outer, was := *shared, *handled
	*shared, *handled = nil, false
	var closing *lua.LFunction
	if handler != nil {
		closing = &lua.LFunction{IsG: true, Env: L.Env, GFunction: func(L *lua.LState) int {
			closeShared(L)
			L.Insert(handler, 1)
			L.Call(L.GetTop()-1, 1)
			return 1
		}}
	}
	err := L.PCall(nargs, nret, closing)
	if err != nil {
		closeShared(L)
	}
	*shared, *handled = outer, was
	return err
}
