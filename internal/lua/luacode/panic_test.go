package luacode

import (
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// Compile recovers only from the panics that it raises itself to report errors. Any other panic is
// a bug and must propagate. If it were swallowed, Compile would return neither a function nor an
// error.
func TestCompilePropagatesForeignPanic(t *testing.T) {
	chunk, err := parse.Parse(strings.NewReader("return math.pi"), "t.lua")
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if v := recover(); v != "broken dialect" {
			t.Errorf("recovered %v", v)
		}
	}()
	Compile(chunk, nil, "t.lua", &Dialect{Known: func(string, string) lua.LValue { panic("broken dialect") }})
}
