package luastd

import (
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"
)

var bit32Functions = map[string]moduleFunction{
	"band": folding(math.MaxUint32, and),
	"bor":  folding(0, func(a, b uint32) uint32 { return a | b }),
	"bxor": folding(0, func(a, b uint32) uint32 { return a ^ b }),
	"btest": func(h ModuleHost, l *lua.LState) int {
		return Push(l, lua.LBool(fold(h, l, math.MaxUint32, and) != 0))
	},
	"bnot":    func(h ModuleHost, l *lua.LState) int { return Push(l, lua.LNumber(^word(h, l, 1))) },
	"lshift":  displacing(shiftLeft),
	"rshift":  displacing(func(x uint32, n int) uint32 { return shiftLeft(x, -n) }),
	"arshift": displacing(shiftArithmetic),
	"lrotate": displacing(bits.RotateLeft32),
	"rrotate": displacing(func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) }),
	"extract": func(h ModuleHost, l *lua.LState) int {
		x := word(h, l, 1)
		first, mask := bitField(h, l, 2)
		return Push(l, lua.LNumber(x>>first&mask))
	},
	"replace": func(h ModuleHost, l *lua.LState) int {
		x, v := word(h, l, 1), word(h, l, 2)
		first, mask := bitField(h, l, 3)
		return Push(l, lua.LNumber(x&^(mask<<first)|(v&mask)<<first))
	},
}

// word returns argument n modulo 2^32.
func word(h Host, l *lua.LState, n int) uint32 {
	f := math.RoundToEven(Number(h, l, n))
	h.Must(h.Steps(1))
	if !(math.Abs(f) < 1<<63) { // converting such a value to an integer gives CPU-dependent results
		h.BadArgument(n, "number has no integer representation")
	}
	return uint32(int64(f))
}

func and(a, b uint32) uint32 { return a & b }

func fold(h Host, l *lua.LState, x uint32, op func(a, b uint32) uint32) uint32 {
	for i := 1; i <= l.GetTop(); i++ {
		x = op(x, word(h, l, i))
	}
	return x
}

func folding(start uint32, op func(a, b uint32) uint32) moduleFunction {
	return func(h ModuleHost, l *lua.LState) int { return Push(l, lua.LNumber(fold(h, l, start, op))) }
}

func displacing(op func(x uint32, n int) uint32) moduleFunction {
	return func(h ModuleHost, l *lua.LState) int {
		x, n := word(h, l, 1), Int(h, l, 2)
		if n > 64 || n < -64 { // reduce n, preserving its sign and its value modulo 32
			n = n%32 + 32*max(min(n, 1), -1)
		}
		return Push(l, lua.LNumber(op(x, int(n))))
	}
}

func shiftLeft(x uint32, n int) uint32 {
	if n < 0 {
		return x >> -n
	}
	return x << n
}

func shiftArithmetic(x uint32, n int) uint32 {
	if n < 0 {
		return x << -n
	}
	return uint32(int32(x) >> n)
}

func bitField(h Host, l *lua.LState, n int) (first int64, mask uint32) {
	first, width := Int(h, l, n), OptInt(h, l, n+1, 1)
	switch {
	case first < 0:
		h.BadArgument(n, "field cannot be negative")
	case width <= 0:
		h.BadArgument(n+1, "width must be positive")
	case width > 32-first:
		h.Throw("trying to access non-existent bits")
	}
	return first, math.MaxUint32 >> (32 - width)
}
