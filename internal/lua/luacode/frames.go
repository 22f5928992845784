package luacode

import (
	"reflect"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// A Frame is an active call frame. It replaces gopher-lua's GetStack, which returns the
// outermost frame after a tail call.
type Frame struct {
	l  *lua.LState
	at unsafe.Pointer // nil above the outermost frame
}

var (
	depthAt     = frameOffset("Idx")
	localsAt    = frameOffset("LocalBase")
	tailCallsAt = frameOffset("TailCall")

	currentAt, functionAt, parentAt = framePointers()
)

// framePointers returns the offsets of a Lua state's current frame, and of a frame's
// function and parent.
func framePointers() (current, function, parent uintptr) {
	if c, ok := reflect.TypeFor[lua.LState]().FieldByName("currentFrame"); ok && c.Type.Kind() == reflect.Pointer {
		f, hasFunction := c.Type.Elem().FieldByName("Fn")
		p, hasParent := c.Type.Elem().FieldByName("Parent")
		if hasFunction && hasParent && f.Type == reflect.TypeFor[*lua.LFunction]() && p.Type == c.Type {
			return c.Offset, f.Offset, p.Offset
		}
	}
	return lacks("chain of frames"), 0, 0
}

// Running returns the innermost frame.
func Running(L *lua.LState) Frame { return Frame{L, *field[unsafe.Pointer](L, currentAt)} }

// Caller returns the frame that called the running Go function.
func Caller(L *lua.LState) Frame { return Running(L).Parent() }

// Exists reports whether f is a valid frame, rather than the outermost frame's parent.
func (f Frame) Exists() bool { return f.at != nil }

// Parent returns the frame that called f.
func (f Frame) Parent() Frame { return Frame{f.l, *(*unsafe.Pointer)(unsafe.Add(f.at, parentAt))} }

// Function returns the function that is running in f.
func (f Frame) Function() *lua.LFunction { return *(**lua.LFunction)(unsafe.Add(f.at, functionAt)) }

// Depth returns the number of frames that enclose f.
func (f Frame) Depth() int { return *(*int)(unsafe.Add(f.at, depthAt)) }

// Reused reports whether f's function was entered by a tail call.
func (f Frame) Reused() bool { return *(*int)(unsafe.Add(f.at, tailCallsAt)) > 0 }

// Self returns the first parameter of a Lua function, or LNil if it has none.
func (f Frame) Self() lua.LValue {
	if fn := f.Function(); fn.IsG || fn.Proto.NumParameters == 0 {
		return lua.LNil
	}
	return f.Registers()[0]
}

// Registers returns the value stack from the first register of f onwards.
func (f Frame) Registers() []lua.LValue {
	stack := *(*[]lua.LValue)(unsafe.Add(*field[unsafe.Pointer](f.l, stackAt), registersAt))
	return stack[*(*int)(unsafe.Add(f.at, localsAt)):]
}

// SetRegister stores the result of an instruction. Like the VM, it raises the stack's height
// to include the register.
func (f Frame) SetRegister(register int, v lua.LValue) {
	f.Registers()[register] = v
	height := (*int)(unsafe.Add(*field[unsafe.Pointer](f.l, stackAt), heightAt))
	*height = max(*height, *(*int)(unsafe.Add(f.at, localsAt))+register+1)
}
