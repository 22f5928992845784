package luacode

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// A Use describes what the code does with the result of t[k]. An __index metamethod can use
// it to return a placeholder instead of an expensive value.
type Use uint8

const (
	Kept     Use = iota // any other use: the code sees the value
	Indexed             // t[k][j]
	Measured            // #t[k]
	Passed              // f(t[k], ...)
	Returned            // return t[k], in the main function of a chunk
)

// useOperand is a reserved operand number under which a Use is recorded.
const useOperand = -1

func (f *function) willUse(e ast.Expr, use Use) {
	if field, ok := e.(*ast.AttrGetExpr); ok && f.d.Uses {
		if f.uses == nil {
			f.uses = map[*ast.AttrGetExpr]Use{}
		}
		f.uses[field] = use
	}
}

// recordUse records how e is used. Call it right after the instruction that reads e.
func (f *function) recordUse(e *ast.AttrGetExpr) {
	if use := f.uses[e]; use != Kept {
		f.operands = append(f.operands, operand{pc: int32(f.here() - 1), n: useOperand, use: use})
	}
}

// UseOf reports how the result of the running __index metamethod will be used. For Passed
// and Returned, it also returns the function that receives or returns that result.
func UseOf(L *lua.LState) (use Use, by lua.LValue) {
	dbg, ok := L.GetStack(1)
	if !ok {
		return Kept, lua.LNil
	}
	by, err := L.GetInfo("f", dbg, lua.LNil)
	f, ok := by.(*lua.LFunction)
	if err != nil || !ok || f.IsG {
		return Kept, lua.LNil
	}
	pc := pcOf(dbg) - 1
	if use = findOperand(f.Proto, pc, useOperand).use; use == Passed {
		// The function is in the register before its first argument; locals count from 1.
		_, by = L.GetLocal(dbg, int(f.Proto.Code[pc]>>aShift&0xff))
	}
	return use, by
}
