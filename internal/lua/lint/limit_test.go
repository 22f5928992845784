package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// However many warnings one script has, the next script does not look clean, and the report says
// that it is incomplete.
func TestManyWarningsHideNoFile(t *testing.T) {
	for kind, method := range map[string]string{
		"arguments":   "function X.query:m%d() return math.log(8, 2) end\n",
		"annotations": "---@param n int\nfunction X.query:m%d(n) end\n",
		"escapes":     "function X.query:m%d() return '\\x41' end\n",
		"parameters":  "function X.query:m%d(n, n) end\n",
		"comments":    "---@strict %d\n",
	} {
		var scripts []command.Script
		for i, methods := range []int{1200, 1, 3} {
			var source strings.Builder
			fmt.Fprintf(&source, "local X = object 'x%d'\n", i)
			for n := range methods {
				fmt.Fprintf(&source, method, n)
			}
			scripts = append(scripts, command.Script{Name: fmt.Sprintf("%d.lua", i), Source: source.String()})
		}
		shown, marked := map[string]int{}, map[string]int{}
		for _, f := range Warnings(scripts) {
			if f.Text == moreFindings {
				marked[f.File]++
			} else {
				shown[f.File]++
			}
		}
		if got, want := fmt.Sprint(shown, marked), "map[0.lua:100 1.lua:1 2.lua:1] map[0.lua:1 2.lua:1]"; got != want {
			t.Errorf("%s: got %s, want %s", kind, got, want)
		}
	}
}
