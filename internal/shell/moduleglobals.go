package shell

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// probedGlobals are the names by which portable libraries find out where they run. In a module they are nil, whereas
// any other unknown global is an error, as in a script.
var probedGlobals = strings.Fields(`_ _ENV _PROMPT _TEST arg bit bit32 debug ffi getfenv jit love module newproxy ngx
	rawlen setfenv vim warn`)

// moduleMark ends the DbgCalls of every function of a module. A FunctionProto has no spare field,
// and a chunk's name does not identify it.
var moduleMark = lua.DbgCall{Name: "(module)", Pc: -1}

// compileModule is like CompileScript, for code that require loads.
func compileModule(name, source string) (*lua.FunctionProto, error) {
	proto, err := CompileScript(name, source)
	if err == nil {
		markAsModule(proto)
	}
	return proto, err
}

func markAsModule(proto *lua.FunctionProto) {
	proto.DbgCalls = append(proto.DbgCalls, moduleMark)
	for _, inner := range proto.FunctionPrototypes {
		markAsModule(inner)
	}
}

// inModule reports whether the innermost Lua function belongs to a module.
func inModule(l *lua.LState) bool {
	for frame := luacode.Running(l); frame.Exists(); frame = frame.Parent() {
		if f := frame.Function(); !f.IsG {
			calls := f.Proto.DbgCalls
			return len(calls) > 0 && calls[len(calls)-1] == moduleMark
		}
	}
	return false
}
