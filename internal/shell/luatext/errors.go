package luatext

import (
	"errors"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/stable"
)

// A LuaError is a compile error or an uncaught error in client code.
type LuaError struct{ Text string }

func (e *LuaError) Error() string { return e.Text }

// errorTextMax bounds the displayed length of an error, since scripts can raise strings of
// any size. The state machine's own messages are shorter.
const errorTextMax = 8 << 10

// ErrorText formats an error for display. It truncates long messages unless whole is true.
func ErrorText(err error, whole bool) string {
	text := err.Error()
	if call, ok := errors.AsType[*command.Error](err); ok {
		text = strings.Replace(text, call.Message, RaisedText(call), 1)
	}
	if whole || len(text) <= errorTextMax {
		return text
	}
	at := stable.CharacterStart(text, errorTextMax)
	return fmt.Sprintf("%s... (%d more bytes; use --json to see everything)", text[:at], len(text)-at)
}

// noMessage starts the error message when a script raises a value that has no text form.
const noMessage = "(error object is a "

// RaisedText returns the message of a failed call. If the script raised a non-string value,
// it takes the source position from the traceback and the text from the value.
func RaisedText(e *command.Error) string {
	if e.Value == nil {
		return e.Message
	}
	text := e.Message
	if strings.HasPrefix(text, noMessage) {
		if v, err := Decode(e.Value); err == nil {
			text = Format(v)
		}
	}
	if at, _, ok := strings.Cut(e.Traceback, ": in "); ok {
		text = at + ": " + text
	}
	return text
}
