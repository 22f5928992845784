package shell

import (
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

const traceLinesMax = 20

// traceLine matches a Lua frame in a gopher-lua traceback.
var traceLine = lazyregexp.New(`^\t([^\[\s][^:]*):(\d+): in (.*)$`)

// luaTrace reduces a traceback to the user's code, one frame per line, innermost first. It
// omits Go functions and the top level of interactive input.
func luaTrace(stack string) string {
	var out []string
	for line := range strings.SplitSeq(stack, "\n") {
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
