package luacode

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// Boxes converts short-lived numbers to Lua values, allocating them in batches as
// gopher-lua's interpreter does. A number allocated on its own could share a 16-byte block
// with short strings, and would then stay in memory as long as those strings.
type Boxes struct{ free []float64 }

// Number returns f as a lua.LNumber.
func (b *Boxes) Number(f float64) lua.LValue {
	if len(b.free) == 0 {
		b.free = make([]float64, 32)
	}
	b.free[0] = f
	var v lua.LValue = lua.LNumber(0)
	(*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1] = unsafe.Pointer(&b.free[0]) // the interface's data word
	b.free = b.free[1:]
	return v
}
