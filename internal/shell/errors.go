package shell

import (
	"context"
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

var (
	// ErrInterruptedWrite wraps clierr.ErrInterrupted when a replicated call was in flight.
	ErrInterruptedWrite = fmt.Errorf("%w; a call was already sent and may still be applied", clierr.ErrInterrupted)
	// ErrClosed is returned when the session was closed.
	ErrClosed = errors.New("session closed")
)

// errorObject converts a failed call's error to a Lua table with the fields code, message,
// value, index, traceback and other_cluster. If the script raised a table, its fields are
// accessible too.
func (s *Session) errorObject(e *command.Error) lua.LValue {
	t := &lua.LTable{Metatable: s.errorMeta}
	t.RawSetString("code", lua.LString(e.Code.String()))
	t.RawSetString("message", lua.LString(luatext.RaisedText(e)))
	if e.Index != 0 {
		t.RawSetString("index", lua.LNumber(e.Index))
	}
	if e.Traceback != "" {
		t.RawSetString("traceback", lua.LString(e.Traceback))
	}
	if errors.Is(e, client.ErrOtherCluster) {
		t.RawSetString("other_cluster", lua.LTrue)
	}
	if e.Value != nil {
		if v, err := luatext.Decode(e.Value); err == nil {
			t.RawSetString("value", v)
		}
	}
	return t
}

// CallError converts a table created by errorObject back to a *command.Error. It returns
// false for any other value.
func (s *Session) CallError(v lua.LValue) (*command.Error, bool) {
	t, ok := v.(*lua.LTable)
	if !ok || t.Metatable != s.errorMeta {
		return nil, false
	}
	code, _ := command.ParseCode(lua.LVAsString(t.RawGetString("code")))
	return &command.Error{
		Code: code, Message: lua.LVAsString(t.RawGetString("message")),
		Traceback: lua.LVAsString(t.RawGetString("traceback")), Index: uint64(lua.LVAsNumber(t.RawGetString("index"))),
	}, true
}

func errorMetatable(l *lua.LState) *lua.LTable {
	text := func(v lua.LValue) string {
		if t, ok := v.(*lua.LTable); ok {
			return lua.LVAsString(t.RawGetString("code")) + ": " + lua.LVAsString(t.RawGetString("message"))
		}
		return lua.LVAsString(v)
	}
	return functions(l, luastd.Library{
		"__index": func(l *lua.LState) int {
			if raised, ok := l.CheckTable(1).RawGetString("value").(*lua.LTable); ok {
				return Return(l, luatable.Get(raised, l.Get(2)))
			}
			return Return(l, lua.LNil)
		},
		"__tostring": func(l *lua.LState) int { return Return(l, lua.LString(text(l.Get(1)))) },
		"__concat":   func(l *lua.LState) int { return Return(l, lua.LString(text(l.Get(1))+text(l.Get(2)))) },
	})
}

// Raise raises err as a Lua error. A failed call is raised as an error object.
func (s *Session) Raise(l *lua.LState, err error) {
	if call, ok := errors.AsType[*command.Error](err); ok {
		l.Error(s.errorObject(call), 0)
	}
	l.Error(lua.LString(err.Error()), 1)
}

func (s *Session) must(l *lua.LState, err error) {
	if err != nil {
		s.Raise(l, err)
	}
}

// failure converts the error that ended a task into the error to report.
func (s *Session) failure(ctx context.Context, err error) error {
	if exit := s.exit.Load(); exit != nil {
		return exit
	}
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), dialect.ErrInstructions) {
		return dialect.ErrInstructions
	}
	if ctx.Err() != nil {
		if failed := s.failed.Load(); failed != nil {
			return *failed
		}
		if s.ctx.Err() != nil {
			return ErrClosed
		}
		return clierr.ErrInterrupted
	}
	err = s.luaError(err)
	if ctx.Err() != nil { // formatting a large table was interrupted
		return s.failure(ctx, err)
	}
	return err
}

// luaError converts what Lua code has raised into the error to report.
func (s *Session) luaError(err error) error {
	var api *lua.ApiError
	if !errors.As(err, &api) {
		return err
	}
	traced := &luatext.TracedError{Traceback: luaTrace(api.StackTrace)}
	if call, ok := s.CallError(api.Object); ok {
		traced.Err = call
		traced.RaisedValue = api.Object.(*lua.LTable).RawGetString("value") != lua.LNil
		return traced
	}
	text := api.Error()
	switch {
	case api.Object == nil:
	case api.Object.Type() == lua.LTTable || api.Object.Type() == lua.LTUserData:
		text = s.Text(api.Object)
	case api.Object != lua.LNil:
		text = api.Object.String()
	}
	traced.Err = &luatext.LuaError{Text: strings.TrimSpace(text)}
	return traced
}

func notFound(format string, args ...any) error {
	return &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf(format, args...)}
}
