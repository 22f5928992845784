package lint

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A scriptCache lets the checks of one deploy share a parse of each script, which takes most of their
// time. Its users must not modify what it returns.
type scriptCache map[command.Script]*luafsm.Source

// source returns the parsed script, or nil if it does not parse.
func (cache scriptCache) source(s command.Script) *luafsm.Source {
	src, known := cache[s]
	if !known {
		if parsed, f := luafsm.Parse(s); f == nil {
			src = parsed
		}
		cache[s] = src
	}
	return src
}
