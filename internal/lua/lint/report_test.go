package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

// BenchmarkDeploy compares the parts of the leader's dry run, which delays all calls, for an edit
// of a script that is near the limit on tokens.
func BenchmarkDeploy(b *testing.B) {
	var source strings.Builder
	source.WriteString("local O = object('big', {strict = true})\nfunction O:init() self.rows = {} end\n")
	for i := range 500 {
		fmt.Fprintf(&source, `---@param k string
---@param n integer
function O.replicated:m%d(k, n)
  local r = self.rows[k] or {n = 0}
  if n < 0 then error("negative " .. k) end
  for i = 1, n do r.n = r.n + math.floor(i / 2) end
  self.rows[k] = r
  emit("changed", k, r.n)
  return r.n
end
`, i)
	}
	m := luafsm.NewCurrent(luafsm.Options{})
	deploy(m, "big.lua", source.String())
	edited := []command.Script{{Name: "big.lua", Source: source.String() + "-- edited"}}
	try := func() luafsm.Trial { return m.Try(command.AppendDeploy(nil, 0, 0, edited), 0, false) }
	trial := try()
	if len(trial.Before.Scripts()) != 1 || len(trial.After.Scripts()) != 1 {
		b.Fatalf("the deploy failed: %q", trial.Result)
	}
	b.Run("Try", func(b *testing.B) {
		for b.Loop() {
			try()
		}
	})
	b.Run("Check", func(b *testing.B) {
		for b.Loop() {
			Check(edited, nil)
		}
	})
	b.Run("Report", func(b *testing.B) {
		for b.Loop() {
			Report(&trial, edited)
		}
	})
}

// BenchmarkDeployBuiltins measures the linter's part of deploying all built-in objects.
func BenchmarkDeployBuiltins(b *testing.B) {
	all := scripts.All()
	trial := luafsm.NewCurrent(luafsm.Options{}).Try(command.AppendDeploy(nil, 0, 0, all), 0, false)
	for b.Loop() {
		Check(all, nil)
		Report(&trial, all)
	}
}
