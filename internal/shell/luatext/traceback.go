package luatext

import (
	"errors"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// A TracedError is an error raised by client code, with its traceback.
type TracedError struct {
	Err       error
	Traceback string

	RaisedValue bool // a method raised a value, so the position in the message is not its own
}

func (e *TracedError) Error() string { return e.Err.Error() }
func (e *TracedError) Unwrap() error { return e.Err }

// traceback returns the traceback of err, or "" if it would add nothing to the message.
func traceback(err error) string {
	var t *TracedError
	if !errors.As(err, &t) || t.Traceback == "" {
		return ScriptTraceback(err)
	}
	if call, ok := errors.AsType[*command.Error](err); !ok {
		line, _, more := strings.Cut(t.Traceback, "\n")
		if at, _, _ := strings.Cut(line, " in "); !more && strings.Contains(t.Error(), at) {
			return ""
		}
	} else if call.Traceback != "" { // prepend the frames of the remote method
		return call.Traceback + "\n" + t.Traceback
	}
	return t.Traceback
}

// leadingPlace matches the script and the line with which a message or a frame begins.
var leadingPlace = lazyregexp.New(`^([^\s:]+:)\d+:`)

// ScriptTraceback returns the traceback of a runtime error in replicated code, if it has a line that the
// message lacks. It returns "" for a refusal without a position, such as error(text, 0) or error(table).
func ScriptTraceback(err error) string {
	call, ok := errors.AsType[*command.Error](err)
	if !ok || call.Value != nil {
		return ""
	}
	if traced, ok := errors.AsType[*TracedError](err); ok && traced.RaisedValue {
		return ""
	}
	place := leadingPlace.FindStringSubmatch(call.Message)
	if place == nil {
		return ""
	}
	namesScript := false // a refusal may also begin like "12:30:"
	addsLine := false
	for frame := range strings.Lines(call.Traceback) {
		namesScript = namesScript || strings.HasPrefix(frame, place[1])
		addsLine = addsLine || !strings.HasPrefix(frame, place[0])
	}
	if namesScript && addsLine {
		return call.Traceback
	}
	return ""
}

// CallLines is like TracebackLines, but adds the log index of a call that failed in the
// cluster. An error raised without a source position, as by error(text, 0), is meant to be
// shown by itself. For such an error, CallLines returns "" unless all is true.
func CallLines(err error, all bool) string {
	var call *command.Error
	lines := TracebackLines(err)
	if !errors.As(err, &call) || call.Traceback == "" || call.Index == 0 {
		return lines
	}
	if at, _, _ := strings.Cut(call.Traceback, ": in "); !all && lines == "" && !strings.HasPrefix(call.Message, at+": ") {
		return ""
	}
	if lines == "" {
		lines = "\n  " + strings.ReplaceAll(call.Traceback, "\n", "\n  ")
	}
	return fmt.Sprintf("%s\n  log index %d", lines, call.Index)
}

// TracebackLines formats the traceback of err as indented lines to append to its message.
func TracebackLines(err error) string {
	text := traceback(err)
	if text == "" {
		return ""
	}
	return "\n  " + strings.ReplaceAll(text, "\n", "\n  ")
}
