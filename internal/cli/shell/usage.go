package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// warningsMax bounds the different warnings that a session remembers and prints.
const warningsMax = 100

// pcallLevel is the stack level of the Lua code when pcall runs a Go function: pcall and its
// guard are in between.
const pcallLevel = 3

// actingLevel is the same for acting_as, which has no guard.
const actingLevel = 2

// openUsages makes each function that syncsh adds to Lua warn about options that it ignores.
func (s *Session) openUsages() {
	for _, u := range slices.Concat(luastd.CommonUsages, luastd.ClientUsages) {
		if f, ok := s.builtin(u.Name()).(*lua.LFunction); ok { // builtinModule handles the modules
			f.GFunction = s.checked(u, f.GFunction)
		}
	}
}

// checked returns f, extended to warn about the options that u does not accept.
func (s *Session) checked(u luastd.Usage, f lua.LGFunction) lua.LGFunction {
	if u.OptionsAt == 0 || u.Checked {
		return f
	}
	return func(l *lua.LState) int {
		if options, ok := l.Get(u.OptionsAt).(*lua.LTable); ok {
			for k, v := options.Next(lua.LNil); k != lua.LNil; k, v = options.Next(k) {
				s.Warn(l, u.WrongOption(s.Text(k), typeName(v)))
			}
		}
		return f(l)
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
