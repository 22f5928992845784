package shell

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// traceLinesMax bounds the lines of a traceback that are shown.
const traceLinesMax = 20

// TracedError is an error that client code raised, and where it did.
type TracedError struct {
	Err       error
	Traceback string
}

func (e *TracedError) Error() string { return e.Err.Error() }
func (e *TracedError) Unwrap() error { return e.Err }

// traceLine is a line of gopher-lua's traceback that is one of Lua code.
var traceLine = regexp.MustCompile(`^\t([^\[\s][^:]*):(\d+): in (.*)$`)

// luaTrace is what a traceback says of people's code, innermost first, a line
// each: the functions of Go are left out, and the line that was typed.
func luaTrace(stack string) string {
	var out []string
	for _, line := range strings.Split(stack, "\n") {
		m := traceLine.FindStringSubmatch(line)
		if m != nil && m[3] == "function <"+m[1]+":0>" { // called by traced
			m[3] = "main chunk"
		}
		if m == nil || m[3] == "main chunk" && typed[m[1]] {
			continue
		}
		if out = append(out, m[1]+":"+m[2]+": in "+m[3]); len(out) == traceLinesMax {
			break
		}
	}
	return strings.Join(out, "\n")
}

// typed are the names of chunks that are not files.
var typed = map[string]bool{"input": true, "stdin": true, "eval": true, "watch": true}

// traceback has the functions in which an error was raised, a line each; empty when
// the error's own text says as much.
func traceback(err error) string {
	var t *TracedError
	if !errors.As(err, &t) || t.Traceback == "" {
		return ""
	}
	var call *command.Error
	if !errors.As(err, &call) {
		line, _, more := strings.Cut(t.Traceback, "\n")
		if at, _, _ := strings.Cut(line, " in "); !more && strings.Contains(t.Error(), at) {
			return ""
		}
	} else if call.Traceback != "" { // by which methods in the cluster
		return call.Traceback + "\n" + t.Traceback
	}
	return t.Traceback
}

// CallLines is TracebackLines for a process that ends with an error. If a method failed in the
// cluster, it adds the log index. A refusal without a position, as by error(text, 0), is meant
// to be read as it is, and gets neither unless all is wanted.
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

// TracebackLines is traceback as it follows an error's text, each line on its own
// and indented.
func TracebackLines(err error) string {
	text := traceback(err)
	if text == "" {
		return ""
	}
	return "\n  " + strings.ReplaceAll(text, "\n", "\n  ")
}
