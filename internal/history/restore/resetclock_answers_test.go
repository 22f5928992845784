package restore

import (
	"flag"
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/builtin/builtintest"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// A reset of the clock moves the same times as ever in the built-in objects of every release, and in copies of them.
func TestAnswersForBuiltInObjects(t *testing.T) {
	times := builtin.Times()
	builtintest.Check(t, *update, func(s builtintest.Sample) string { return fmt.Sprint(times[s.Script]) }, builtintest.Renames, builtintest.Methods)
}
