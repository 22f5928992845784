package vm

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/charge"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A routine is a function's decoded bytecode. Each interp decodes a function when it is first
// called. Decoding preserves instruction indexes, so the compiler's line numbers and
// operand names stay valid.
type routine struct {
	proto     *lua.FunctionProto
	code      []instruction
	params    int
	registers int
	variadic  bool
	probed    *probed // nil unless it is observed
}

// An instruction points to those that may follow it, so the dispatch loop needs neither an index nor a bounds check.
type instruction struct {
	op      uint8
	a, b, c uint8
	pc      int32        // the value of frame.pc while it runs
	next    *instruction // runs next, unless a branch is taken
	target  *instruction // runs next if the branch is taken
	kb, kc  *value       // constants that replace the registers b and c
	site    *site
}

// branch returns the instruction that follows a test, given the test's outcome.
func (in *instruction) branch(taken bool) *instruction {
	if taken {
		return in.target
	}
	return in.next
}

// operands returns the values of b and c.
func (in *instruction) operands(r *[window]value) (b, c *value) {
	if b = in.kb; b == nil {
		b = &r[in.b]
	}
	if c = in.kc; c == nil {
		c = &r[in.c]
	}
	return b, c
}

// A site is one instruction's inline cache. It never refers to a table or a closure, which
// would keep garbage alive.
type site struct {
	field    state.Field // opGetField and opSetField
	isMethod bool        // some object has a method with the field's name

	// fn is the expected callee for a call instruction. For a field access, it is the
	// string method of the same name.
	fn        *lua.LFunction
	intrinsic intrinsic // fn's fast path
	callee    *routine  // the Lua function that was called last
	inChunk   bool      // the call is in the code of a Thread; see refuseSurplus

	shortcut  *shortcut // of the first Go function that the site has called; may be nil
	hasCalled bool      // the site has called a Go function

	record *state.Template // shape built by a table constructor
	tried  bool            // the site has already tried to build the record template
}

// The opcodes are those of gopher-lua that luacode emits, plus specialised ones.
const (
	opMove, opMoveN, opLoadK      = uint8(lua.OP_MOVE), uint8(lua.OP_MOVEN), uint8(lua.OP_LOADK)
	opLoadBool, opLoadNil         = uint8(lua.OP_LOADBOOL), uint8(lua.OP_LOADNIL)
	opGetUpvalue, opSetUpvalue    = uint8(lua.OP_GETUPVAL), uint8(lua.OP_SETUPVAL)
	opGetGlobal, opSetGlobal      = uint8(lua.OP_GETGLOBAL), uint8(lua.OP_SETGLOBAL)
	opGetTable, opSetTable        = uint8(lua.OP_GETTABLE), uint8(lua.OP_SETTABLE)
	opAdd, opSub, opMul           = uint8(lua.OP_ADD), uint8(lua.OP_SUB), uint8(lua.OP_MUL)
	opDiv, opMod, opPow           = uint8(lua.OP_DIV), uint8(lua.OP_MOD), uint8(lua.OP_POW)
	opNegate, opNot, opLen        = uint8(lua.OP_UNM), uint8(lua.OP_NOT), uint8(lua.OP_LEN)
	opEqual, opLess, opLessEqual  = uint8(lua.OP_EQ), uint8(lua.OP_LT), uint8(lua.OP_LE)
	opJump, opTest, opTestSet     = uint8(lua.OP_JMP), uint8(lua.OP_TEST), uint8(lua.OP_TESTSET)
	opForPrep, opForLoop, opForIn = uint8(lua.OP_FORPREP), uint8(lua.OP_FORLOOP), uint8(lua.OP_TFORLOOP)
	opCall, opTailCall, opReturn  = uint8(lua.OP_CALL), uint8(lua.OP_TAILCALL), uint8(lua.OP_RETURN)
	opClosure, opClose            = uint8(lua.OP_CLOSURE), uint8(lua.OP_CLOSE)
	opVarArg, opNop               = uint8(lua.OP_VARARG), uint8(lua.OP_NOP)

	// These replace opGetTable and opSetTable when the key is a short constant string.
	opGetField, opSetField = opNop + 1, opNop + 2
	// These replace them if fast paths are disabled. Only interp.general implements them.
	opGetGeneral, opSetGeneral = opNop + 3, opNop + 4
	// This replaces every opcode of an observed function; see probe.go.
	opProbe = opNop + 5
)

func (m *interp) routine(p *lua.FunctionProto) *routine {
	r := m.routines[p]
	if r == nil {
		r = m.decode(p)
		if m.Observer != nil {
			m.addProbes(r)
		}
		m.routines[p] = r
	}
	return r
}

// calleeOf returns the routine of a function that a site is calling, and caches it there.
func (m *interp) calleeOf(s *site, p *lua.FunctionProto) *routine {
	r := m.routine(p)
	if !m.Store.NoFastPaths {
		s.callee = r
	}
	return r
}

func (m *interp) decode(p *lua.FunctionProto) *routine {
	constants := make([]value, len(p.Constants))
	for i, c := range p.Constants {
		constants[i].set(c)
	}
	var loaded [window]*lua.LFunction // the last function constant loaded into each register
	code := make([]instruction, len(p.Code))
	for pc, word := range p.Code {
		w, in := luacode.Instruction(word), &code[pc]
		*in = instruction{op: uint8(w.Op()), a: uint8(w.A()), b: uint8(w.B()), c: uint8(w.C()), pc: int32(pc + 1)}
		switch in.op {
		case opLoadK:
			in.kb = &constants[w.Bx()]
			loaded[in.a], _ = in.kb.ref.(*lua.LFunction)
		case opGetGlobal, opSetGlobal:
			in.kb = &constants[w.Bx()]
		case opClosure, opJump, opForPrep, opForLoop: // these have no operands b and c
		case opCall, opTailCall:
			in.site = &site{inChunk: p.SourceName == command.ChunkName}
			if fast := intrinsics[loaded[in.a]]; fast != nil {
				in.site.fn, in.site.intrinsic = loaded[in.a], fast
			}
		default:
			if i, ok := luacode.Constant(w.B()); ok {
				in.kb = &constants[i]
			}
			if i, ok := luacode.Constant(w.C()); ok {
				in.kc = &constants[i]
			}
		}
		switch in.op {
		case opGetTable:
			if name, ok := fieldName(in.kc); ok {
				in.op, in.site = opGetField, &site{field: state.NewField(name), isMethod: m.Names[name], fn: stringMethods[name]}
			}
		case opSetTable:
			if name, ok := fieldName(in.kb); ok && !m.Names[name] { // a method's name takes the slow path, since the field might hide the method
				in.op, in.site = opSetField, &site{field: state.NewField(name)}
			}
		}
		if m.noFastPaths() {
			in.disableFastPath()
		}
	}
	link(p, code, code)
	return &routine{p, code, int(p.NumParameters), int(p.NumUsedRegisters), p.IsVarArg != 0, nil}
}

// link points the instructions of code, which is decoded from p, at their successors in to.
func link(p *lua.FunctionProto, code, to []instruction) {
	at := func(pc int) *instruction {
		if pc >= len(to) { // follows the last return
			return nil
		}
		return &to[pc]
	}
	for pc, word := range p.Code {
		w, in := luacode.Instruction(word), &code[pc]
		in.next = at(pc + 1)
		switch in.op {
		case opLoadBool:
			in.next = at(pc + 1 + w.C())
		case opClosure: // pseudo-instructions name its upvalues
			in.next = at(pc + 1 + int(p.FunctionPrototypes[w.Bx()].NumUpvalues))
		case opJump, opForPrep, opForLoop:
			in.target = at(pc + 1 + w.Jump())
		case opEqual, opLess, opLessEqual, opTest, opTestSet, opForIn: // these also perform the jump instruction that follows them
			in.next = at(pc + 2)
			in.target = at(pc + 2 + luacode.Instruction(p.Code[pc+1]).Jump())
		}
	}
}

// noFastPaths reports whether a test has disabled the fast paths. Under quirk.NoHeadroom they
// stay, since they then determine where the stack overflows.
func (m *interp) noFastPaths() bool { return m.Store.NoFastPaths && !m.Bounds.Has(quirk.NoHeadroom) }

// takesShortcuts reports whether a fast path may stand in for a Go function at one time and not at another.
func (m *interp) takesShortcuts() bool {
	return !m.Store.NoFastPaths && !m.Bounds.Has(quirk.NoHeadroom)
}

func (in *instruction) disableFastPath() {
	switch in.op {
	case opGetTable, opGetField:
		in.op = opGetGeneral
	case opSetTable, opSetField:
		in.op = opSetGeneral
	case opCall, opTailCall:
		if in.site.fn != dialect.Rest {
			in.site = &site{inChunk: in.site.inChunk}
		}
	}
}

// fieldName returns the constant k if it is a string that is short enough to be looked up
// without an extra charge.
func fieldName(k *value) (string, bool) {
	if k == nil {
		return "", false
	}
	s, ok := k.ref.(lua.LString)
	return string(s), ok && len(s) < charge.CompareBytes
}
