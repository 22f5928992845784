package shell

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// This file warns of uses of objects that succeed, but probably don't do what was meant.

// paramsMax limits Session.params. A comment has at most 8 KiB.
const paramsMax = 256

// builtinWarning returns the warning about a doubtful argument for a built-in object's method, or "".
// It is for a call that succeeds, since an error says more.
func (s *Session) builtinWarning(object string, m command.Method, args []lua.LValue) string {
	if m.Doc == "" || len(m.Params) == 0 {
		return ""
	}
	argument := func(i int) api.Argument {
		if i >= len(args) {
			return api.Argument{Kind: signature.Nil, Omitted: true}
		}
		return argumentOf(args[i])
	}
	describe := func() *command.Description { return s.catalog.Load().About(object) }
	return api.BuiltinWarning(describe, object, m, s.paramsOf(m), argument)
}

// paramsOf returns a method's parameters. Parsing its comment would take longer than an asynchronous call.
func (s *Session) paramsOf(m command.Method) []signature.Field {
	params, ok := s.params[m.Doc]
	if ok && slices.EqualFunc(params, m.Params, func(p signature.Field, name string) bool { return p.Name == name }) {
		return params
	}
	if s.params == nil || len(s.params) >= paramsMax {
		s.params = map[string][]signature.Field{}
	}
	params = signature.Of(m).Params
	s.params[m.Doc] = params
	return params
}

func argumentOf(v lua.LValue) api.Argument {
	switch v := v.(type) {
	case *lua.LNilType:
		return api.Argument{Kind: signature.Nil}
	case lua.LBool:
		return api.Argument{Kind: signature.Boolean}
	case lua.LNumber:
		return api.Argument{Kind: signature.Number, Number: float64(v)}
	case lua.LString:
		return api.Argument{Kind: signature.String}
	case *lua.LTable:
		entries := 0
		v.ForEach(func(_, _ lua.LValue) { entries++ })
		for i := 1; i <= entries; i++ {
			if v.RawGet(lua.LNumber(i)) == lua.LNil {
				return api.Argument{Kind: signature.Map}
			}
		}
		return api.Argument{Kind: signature.List}
	}
	return api.Argument{Kind: signature.Any}
}

// checkAsList warns if # or ipairs is applied to an object that keeps its values in fields.
func (s *Session) checkAsList(l *lua.LState, object string) {
	script, err := deploy.MethodScript(s.catalog.Load().About(object), object)
	if err == nil { // the user may lack the permission to read it
		s.Warn(l, lint.NotAList(object, script.Source))
	}
}
