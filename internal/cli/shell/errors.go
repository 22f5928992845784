package shell

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

var (
	// ErrInterrupted is returned when what ran was cancelled, as by Ctrl-C.
	ErrInterrupted = errors.New("interrupted")
	// ErrInterruptedWrite is the ErrInterrupted of code that was waiting for a replicated call.
	ErrInterruptedWrite = fmt.Errorf("%w; a call was already sent and may still be applied", ErrInterrupted)
	// ErrClosed is returned when the session was closed.
	ErrClosed = errors.New("session closed")
	// ErrInstructions is returned when the code of a session has executed as many
	// instructions as it may.
	ErrInstructions = errors.New("instruction limit exceeded; check for an infinite loop")
)

// ExitError is returned when client code called exit.
type ExitError struct{ Code int }

func (e *ExitError) Error() string { return fmt.Sprintf("exit %d", e.Code) }

// LuaError is an error that client code raised and nobody caught, or that kept
// it from being compiled.
type LuaError struct{ Text string }

func (e *LuaError) Error() string { return e.Text }

// UsageError is returned for a command line that can't be carried out as
// written.
type UsageError struct{ Text string }

func (e *UsageError) Error() string { return e.Text }

// errorTextMax bounds how much of an error people get to see: code may raise as
// much as a string may hold. What the machine says is shorter.
const errorTextMax = 8 << 10

// ErrorText is an error as people read it; whole is for programs.
func ErrorText(err error, whole bool) string {
	text := err.Error()
	var call *command.Error
	if errors.As(err, &call) {
		text = strings.Replace(text, call.Message, raisedText(call), 1)
	}
	if whole || len(text) <= errorTextMax {
		return text
	}
	at := errorTextMax
	for at > errorTextMax-utf8.UTFMax && !utf8.RuneStart(text[at]) {
		at--
	}
	return fmt.Sprintf("%s... (%d more bytes; use --json to see everything)", text[:at], len(text)-at)
}

// noMessage begins the message of an error whose value has no text of its own.
const noMessage = "(error object is a "

// raisedText is the message of a failed call. If the script raised a value that is
// not a text, the place comes from the traceback, and the text from the value.
func raisedText(e *command.Error) string {
	if e.Value == nil {
		return e.Message
	}
	text := e.Message
	if strings.HasPrefix(text, noMessage) {
		d := codec.NewDecoder(e.Value)
		if v, err := decodeValue(&d, 0); err == nil {
			text = Format(v)
		}
	}
	if at, _, ok := strings.Cut(e.Traceback, ": in "); ok {
		text = at + ": " + text
	}
	return text
}

// errorObject makes the value that Lua code gets for a failed call: a table with
// code, message, value, index and traceback, whose text is that of the error. Of a
// value that is a table it has the fields too.
func (s *Session) errorObject(e *command.Error) lua.LValue {
	t := &lua.LTable{Metatable: s.errorMeta}
	t.RawSetString("code", lua.LString(e.Code.String()))
	t.RawSetString("message", lua.LString(raisedText(e)))
	if e.Index != 0 {
		t.RawSetString("index", lua.LNumber(e.Index))
	}
	if e.Traceback != "" {
		t.RawSetString("traceback", lua.LString(e.Traceback))
	}
	if e.Value != nil {
		d := codec.NewDecoder(e.Value)
		if v, err := decodeValue(&d, 0); err == nil {
			t.RawSetString("value", v)
		}
	}
	return t
}

// CallError is the failed call that an error object stands for.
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

// errorMetatable is that of error objects.
func errorMetatable(l *lua.LState) *lua.LTable {
	text := func(l *lua.LState, v lua.LValue) string {
		if t, ok := v.(*lua.LTable); ok {
			return lua.LVAsString(t.RawGetString("code")) + ": " + lua.LVAsString(t.RawGetString("message"))
		}
		return lua.LVAsString(v)
	}
	mt := l.NewTable()
	mt.RawSetString("__index", l.NewFunction(func(l *lua.LState) int {
		v := lua.LValue(lua.LNil)
		if raised, ok := l.CheckTable(1).RawGetString("value").(*lua.LTable); ok {
			v = raised.RawGet(l.Get(2))
		}
		return Return(l, v)
	}))
	mt.RawSetString("__tostring", l.NewFunction(func(l *lua.LState) int {
		return Return(l, lua.LString(text(l, l.Get(1))))
	}))
	mt.RawSetString("__concat", l.NewFunction(func(l *lua.LState) int {
		return Return(l, lua.LString(text(l, l.Get(1))+text(l, l.Get(2))))
	}))
	return mt
}

// Raise raises a Go error in Lua code: a failed call as an error object.
func (s *Session) Raise(l *lua.LState, err error) {
	var call *command.Error
	if errors.As(err, &call) {
		l.Error(s.errorObject(call), 0)
	}
	l.Error(lua.LString(err.Error()), 1)
}

// must raises a Go error, if there is one.
func (s *Session) must(l *lua.LState, err error) {
	if err != nil {
		s.Raise(l, err)
	}
}

// failure turns what ended a task into the error that is reported.
func (s *Session) failure(ctx context.Context, err error) error {
	if exit := s.exit.Load(); exit != nil {
		return exit
	}
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), ErrInstructions) {
		return ErrInstructions
	}
	if ctx.Err() != nil {
		if failed := s.failed.Load(); failed != nil {
			return *failed
		}
		if s.ctx.Err() != nil {
			return ErrClosed
		}
		return ErrInterrupted
	}
	var api *lua.ApiError
	if !errors.As(err, &api) {
		return err
	}
	traced := &TracedError{Traceback: luaTrace(api.StackTrace)}
	if call, ok := s.CallError(api.Object); ok {
		traced.Err = call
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
	traced.Err = &LuaError{strings.TrimSpace(text)}
	return traced
}

// notFound is the error for an object or method that does not exist.
func notFound(format string, args ...any) error {
	return &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf(format, args...)}
}
