package luacode

import lua "github.com/yuin/gopher-lua"

// These estimates of memory count towards the setting code_bytes, so they are fixed by the machine version.
const (
	functionBytes    = 320
	instructionBytes = 16 // with its line
	constantBytes    = 64
	localBytes       = 48
	nameBytes        = 32 // of an upvalue or a callee
	operandBytes     = 40
)

// Size estimates the memory of a compiled function and those in it, apart from the text of the source.
func Size(p *lua.FunctionProto) int64 {
	n := int64(functionBytes + instructionBytes*len(p.Code) + constantBytes*len(p.Constants))
	n += int64(localBytes*len(p.DbgLocals) + nameBytes*(len(p.DbgCalls)+len(p.DbgUpvalues)))
	for _, o := range operandsOf(p) {
		n += int64(operandBytes + len(o.what))
	}
	for _, inner := range p.FunctionPrototypes {
		n += Size(inner)
	}
	return n
}
