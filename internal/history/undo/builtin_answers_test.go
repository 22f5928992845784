package undo

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/builtintest"
	"github.com/syncsh/syncsh/internal/test/effort"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// An undo treats the built-in objects of every release, and copies of them, as it always has.
func TestAnswersForBuiltInObjects(t *testing.T) {
	effort.Long(t)
	builtintest.Check(t, *update, func(s builtintest.Sample) string {
		r := replayOf(s.Machine(t))
		facts := []string{"own"}
		if r.IsBuiltIn(s.Name) {
			facts = []string{"built in"}
		}
		if !r.builtIn(s.Name).Rewritable() {
			facts = append(facts, fmt.Sprintf("never rewritten (%.24s)", r.Reversal(s.Name)))
		}
		for _, m := range s.Methods {
			if r.isSetter(&step{Object: s.Name, Method: m.Name}) {
				facts = append(facts, "setter "+m.Name)
			}
		}
		ttls := Plan{replay: r, paths: []path{{lua.LString(s.Name), lua.LString("expires")}}}
		if len(ttls.Sweeps()) > 0 {
			facts = append(facts, "swept")
		}
		return strings.Join(facts, ", ")
	}, builtintest.Renames, builtintest.Methods)
}
