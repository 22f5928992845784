package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// CallParsed calls a method and prints its results. args holds the command-line words as
// parsed by ParseArg. A parameter declared as a string receives the original word instead, and
// one declared as a number the result of ParseDecimal, if it has one.
// The known argument describes the objects; if it is nil, the description is fetched.
func (s *Session) CallParsed(ctx context.Context, known *command.Description, name, method string, args []lua.LValue, words []string) error {
	return s.do(ctx, func(t *task) error {
		if known != nil {
			s.catalog.current.Store(&catalog.Catalog{Description: *known, Partial: true})
		} else if err := s.refresh(t.thread, name); err != nil {
			return err
		}
		m, err := s.findMethod(name, method)
		if err != nil {
			return err
		}
		if len(args) > len(m.Params) && !slices.Contains(m.Params, "...") {
			return &command.Error{Code: command.CodeBadArgument, Message: fmt.Sprintf("%s:%s(%s) can't take %d arguments; quote one that contains spaces",
				name, method, strings.Join(m.Params, ", "), len(args))}
		}
		about, err := s.about(t.thread, name)
		if err != nil {
			return err
		}
		declared, types := signature.ParamsOf(about, name, m)
		for i, word := range words {
			param := declared.Param(i)
			omitted := args[i] == lua.LNil && param.Optional
			if args[i].Type() != lua.LTString && !omitted && types.Only(param.Type, signature.String) {
				args[i] = lua.LString(word)
			}
			if n, ok := luatext.ParseDecimal(word); ok && types.Only(param.Type, signature.Number) {
				args[i] = n
			}
		}
		convert := views
		if s.conf.Pretty != nil { // its layouts require Lua tables
			convert = values
		}
		invoke := s.lua.NewFunction(func(l *lua.LState) int { return s.invokeWith(l, name, method, convert) })
		results, err := Call(t.thread, invoke, append([]lua.LValue{s.proxyOf(name)}, args...)...)
		if err != nil {
			return err
		}
		if s.JSON.Load() && len(results) == 0 {
			s.writeLine("null")
		}
		return s.printResults(results)
	})
}

// views is like values, for results that are only printed.
func views(r command.Result, err error) ([]lua.LValue, error) {
	if err != nil {
		return nil, err
	}
	v, err := luatext.ViewValues(r.Values)
	if err != nil {
		return nil, fmt.Errorf("invalid response from the cluster: %w", err)
	}
	return v, nil
}
