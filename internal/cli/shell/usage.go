package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// warningsMax bounds the different warnings that a session remembers and prints.
const warningsMax = 100

// pcallLevel is the stack level of the Lua code when pcall runs a Go function: pcall and its
// guard are in between.
const pcallLevel = 3

// actingLevel is the same for acting_as, which has no guard.
const actingLevel = 2

// openUsages makes each function that syncsh adds to Lua warn about input that it ignores.
func (s *Session) openUsages() {
	for _, u := range slices.Concat(luastd.CommonUsages, luastd.ClientUsages) {
		if f, ok := s.builtin(u.Name()).(*lua.LFunction); ok { // builtinModule handles the modules
			f.GFunction = s.Checked(u, f.GFunction)
		}
	}
}

// Checked returns a function that warns about arguments which u does not accept, and then
// calls f.
func (s *Session) Checked(u luastd.Usage, f lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		if u.Surplus(l.GetTop()) != "" {
			s.Warn(l, u.Surplus(s.written(l)))
		}
		if u.OptionsAt > 0 && !u.Checked {
			s.checkOptions(l, u)
		}
		return f(l)
	}
}

// checkSurplus warns if the running call of an object's method passes a value for which the
// method has no parameter. args excludes the object.
func (s *Session) checkSurplus(l *lua.LState, object string, m command.Method, args []lua.LValue) {
	if len(args) <= len(m.Params) || slices.Contains(m.Params, "...") {
		return
	}
	meant := s.written(l) - 1
	if site, _, ok := s.callSite(l); ok && site.Spreads() { // each of these values is data
		meant = len(args)
	}
	for i := len(m.Params); i < min(len(args), meant); i++ {
		if args[i] != lua.LNil {
			s.warnOfSurplus(l, object, m, i)
			return
		}
	}
}

// checkQueryArguments warns of the arguments of a live query, as a call would.
func (s *Session) checkQueryArguments(l *lua.LState, o client.WatchOptions) {
	if len(o.Args) == 0 {
		return
	}
	if _, known := s.Object(o.Object); !known && s.lookUp(l, o.Object) != nil {
		return // starting the watch reports the error
	}
	m, err := s.findMethod(o.Object, o.Method)
	if err != nil {
		return
	}
	describe := func() *command.Description { return s.catalog.Load().About(o.Object) }
	s.Warn(l, api.SurplusWarning(o.Object, m, o.Args))
	s.Warn(l, api.BuiltinWarning(describe, o.Object, m, s.paramsOf(m), api.ArgumentsOf(o.Args)))
}

// warnOfSurplus warns that argument i, counted from 0, has no parameter.
func (s *Session) warnOfSurplus(l *lua.LState, object string, m command.Method, i int) {
	name := object + ":" + m.Name
	s.Warn(l, fmt.Sprintf("%s: argument #%d has no parameter; the usage is %s(%s)", name, i+1, name, strings.Join(m.Params, ", ")))
}

// written returns how many of the running function's arguments its caller spelled out. The
// others are no mistake: it is common in Lua to drop the further results of a call, as in
// json.encode(s:gsub(" ", "")), and the further arguments of a callback.
func (s *Session) written(l *lua.LState) int {
	site, leading, ok := s.callSite(l)
	if !ok {
		return 0
	}
	return site.Written() - leading
}

// callSite returns the call in Lua code that supplied the running function's arguments. If that is
// a call of pcall or acting_as, leading is the number of their own arguments.
func (s *Session) callSite(l *lua.LState) (site luacode.CallSite, leading int, ok bool) {
	if site, ok = luacode.CallAt(l, 1); ok {
		return site, 0, true
	}
	switch caller := luacode.Caller(l); {
	case !caller.Exists():
	case caller.Function() == untraced:
		site, ok = luacode.CallAt(l, pcallLevel)
		leading = 1
	case s.builtin("acting_as") == caller.Function():
		site, ok = luacode.CallAt(l, actingLevel)
		leading = 2 // the name and the function
	}
	return site, leading, ok
}

func (s *Session) checkOptions(l *lua.LState, u luastd.Usage) {
	options, ok := l.Get(u.OptionsAt).(*lua.LTable)
	if !ok {
		if text := u.WrongOptions(typeName(l.Get(u.OptionsAt))); text != "" && s.written(l) >= u.OptionsAt {
			s.Warn(l, text)
		}
		return
	}
	for k, v := options.Next(lua.LNil); k != lua.LNil; k, v = options.Next(k) {
		s.Warn(l, u.WrongOption(s.Text(k), typeName(v)))
	}
}

// Warn reports a likely mistake at the line that called the running Go function, unless
// text is empty. A warning is reported once, however often the line runs.
func (s *Session) Warn(l *lua.LState, text string) {
	if text != "" {
		s.warnOnce(cmp.Or(host{l}.Place(1), host{l}.Place(actingLevel), host{l}.Place(pcallLevel)) + text)
	}
}

// WarnOfEscapes reports the escapes that Lua 5.1 lacks in client code that starts at the given
// line. It must be called from a task.
func (s *Session) WarnOfEscapes(name string, line int, source string) {
	for _, f := range lint.EscapesIn(source) {
		s.warnOnce(fmt.Sprintf("%s:%d: %s", name, max(line, 1)+f.Line-1, f.Text))
	}
}

func (s *Session) warnOnce(text string) {
	if s.warned[text] || len(s.warned) >= warningsMax {
		return
	}
	s.warned[text] = true
	if len(s.warned) == warningsMax {
		text += "; further warnings are not shown"
	}
	if s.conf.Warn != nil {
		s.conf.Warn(text)
		return
	}
	s.out.Lock()
	defer s.out.Unlock()
	fmt.Fprintln(s.conf.Err, "warning:", text)
}

// moduleUsage returns the usage of a function in a built-in module. The modules of standard
// Lua have none.
func moduleUsage(module, function string) (luastd.Usage, bool) {
	name := strings.TrimPrefix(module, "syncsh.") + "." + function
	i := slices.IndexFunc(luastd.CommonUsages, func(u luastd.Usage) bool { return u.Name() == name })
	if i < 0 {
		return luastd.Usage{}, false
	}
	return luastd.CommonUsages[i], true
}
