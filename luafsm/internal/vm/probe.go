package vm

import lua "github.com/yuin/gopher-lua"

// An Observer sees each instruction that an interp executes. It must not charge, write or call Lua, and may read
// tables only with Table.Peek and a state.Witness. Traces, profiles and coverage are observers.
//
// An observed function is decoded as usual, and then each opcode is replaced with opProbe, like a
// breakpoint. So the dispatch loop never asks whether there is an observer, and instruction indexes,
// fast paths and charges stay the same.
type Observer interface {
	// watch returns the probe for a function, or nil to let it run unobserved.
	watch(m *interp, p *lua.FunctionProto, code []instruction) probe
	// paused is called when Lua code returns to Go, or raises an error. The transaction is still open.
	paused(failed *Raised)
}

// A Visitor is an Observer that learns only which instructions run. It returns the function to call before each
// instruction of p, or nil. The argument from is the call's previous instruction, and negative for its first.
type Visitor func(p *lua.FunctionProto) func(from, pc int)

func (v Visitor) watch(_ *interp, p *lua.FunctionProto, _ []instruction) probe {
	visit := v(p)
	if visit == nil {
		return nil
	}
	return func(_ *frame, from, pc, _ int) { visit(from, pc) }
}

func (Visitor) paused(*Raised) {}

// A probe is called before the instruction at pc, whose own step is already charged. The argument from is the
// call's previous instruction, or atEntry, and end is the stack position after a variable-length list of values.
type probe func(f *frame, from, pc, end int)

const atEntry = -1

// probed is the part of a routine that only an observed one has.
type probed struct {
	code   []instruction // the real instructions
	before probe
	skip   instruction // stands in for an opMoveN that interp.probe has executed
}

func (m *interp) addProbes(r *routine) {
	before := m.Observer.watch(m, r.proto, r.code)
	if before == nil {
		return
	}
	r.probed = &probed{code: r.code, before: before}
	r.code = make([]instruction, len(r.code))
	for pc := range r.code {
		r.code[pc] = instruction{op: opProbe, pc: int32(pc + 1)}
	}
	link(r.proto, r.probed.code, r.code)
}

// probe reports the current instruction of f, and returns the one to execute.
func (m *interp) probe(f *frame, p *probed, end int) *instruction {
	pc := f.pc - 1
	in := &p.code[pc]
	if in.op != opMoveN {
		p.report(f, pc, end)
		return in
	}
	for i, move := range p.code[pc : pc+1+int(in.c)] { // merged moves may be on several lines
		p.report(f, pc+i, end)
		m.stack[f.base+int(move.a)] = m.stack[f.base+int(move.b)]
	}
	p.skip = instruction{op: opJump, target: p.code[pc+int(in.c)].next}
	return &p.skip
}

func (p *probed) report(f *frame, pc, end int) {
	p.before(f, f.probed, pc, end)
	f.probed = pc
	if p.code[pc].op == opTailCall { // the callee reuses the frame
		f.probed = atEntry
	}
}

// DecodedFunctions is for tests.
func (x *Thread) DecodedFunctions() int { return len(x.interpreter.(*interp).routines) }
