package shell

import (
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// In a module an unknown global is nil, as in Lua 5.1, because portable libraries test for names
// such as jit. A module can still refer to objects by name.

// absentBytesMax bounds Session.absent, since a module may read _G with any key.
const absentBytesMax = 1 << 20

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

// absentNames remembers the globals that modules have read, and that were not objects.
type absentNames struct {
	until map[string]time.Time // when the cluster must be asked again
	bytes int
}

func (a *absentNames) add(name string, until time.Time) {
	const entryBytes = 64
	if a.until == nil || a.bytes > absentBytesMax {
		*a = absentNames{until: map[string]time.Time{}}
	}
	if _, known := a.until[name]; !known {
		a.bytes += entryBytes + len(name)
	}
	a.until[name] = until
}

// moduleGlobal returns the object or nil, for a global that is not in the cached catalog.
func (s *Session) moduleGlobal(l *lua.LState, name string) lua.LValue {
	until, wasAbsent := s.absent.until[name]
	if s.declared[name] || (wasAbsent && s.now().Before(until)) {
		return lua.LNil
	}
	err := s.lookUp(l, name)
	if _, ok := s.Object(name); ok {
		return s.proxyOf(name)
	}
	s.sched.current.looked = 0 // the lookup is no part of the next call
	if !wasAbsent {
		s.must(l, err)
	}
	trusted := recheckEvery
	if err != nil || s.Leaderless() {
		trusted = recheckBackoff
	}
	s.absent.add(name, s.now().Add(trusted))
	return lua.LNil
}
