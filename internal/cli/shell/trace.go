package shell

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

const traceLinesMax = 20

// A TracedError is an error raised by client code, with its traceback.
type TracedError struct {
	Err       error
	Traceback string

	raisedValue bool // a method raised a value, so the position in the message is not its own
}

func (e *TracedError) Error() string { return e.Err.Error() }
func (e *TracedError) Unwrap() error { return e.Err }

// traceLine matches a Lua frame in a gopher-lua traceback.
var traceLine = regexp.MustCompile(`^\t([^\[\s][^:]*):(\d+): in (.*)$`)

// luaTrace reduces a traceback to the user's code, one frame per line, innermost first. It
// omits Go functions and the top level of interactive input.
func luaTrace(stack string) string {
	var out []string
	for _, line := range strings.Split(stack, "\n") {
		m := traceLine.FindStringSubmatch(line)
		if m != nil && m[3] == "function <"+m[1]+":0>" { // gopher-lua reports a chunk called from Go as a function at line 0
			m[3] = "main chunk"
		}
		if m == nil || (m[3] == "main chunk" && typed[m[1]]) {
			continue
		}
		if out = append(out, m[1]+":"+m[2]+": in "+m[3]); len(out) == traceLinesMax {
			break
		}
	}
	return strings.Join(out, "\n")
}

// typed is the set of chunk names that do not refer to files.
var typed = map[string]bool{"input": true, "stdin": true, "eval": true, "watch": true}

// traceback returns the traceback of err, or "" if it would add nothing to the message.
func traceback(err error) string {
	var t *TracedError
	if !errors.As(err, &t) || t.Traceback == "" {
		return ScriptTraceback(err)
	}
	var call *command.Error
	if !errors.As(err, &call) {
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
var leadingPlace = regexp.MustCompile(`^([^\s:]+:)\d+:`)

// ScriptTraceback returns the traceback of a runtime error in replicated code, if it has a line that the
// message lacks. It returns "" for a refusal without a position, such as error(text, 0) or error(table).
func ScriptTraceback(err error) string {
	call, ok := errors.AsType[*command.Error](err)
	if !ok || call.Value != nil {
		return ""
	}
	if traced, ok := errors.AsType[*TracedError](err); ok && traced.raisedValue {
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
