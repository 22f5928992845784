package deploy

import (
	"runtime"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// Deploying a project that uses no built-in object copies no built-in script.
func TestSmallProjectReadsNoBuiltInScript(t *testing.T) {
	project := []command.Script{{Name: "shop.lua", Source: `local Shop = object "shop" function Shop.replicated:sell() self.sold = true end`}}
	prepare := func() {
		if len(calledBuiltIns(scripts.WithCron(project))) > 0 {
			t.Error("the project calls a built-in object")
		}
	}
	prepare() // this compiles the regular expressions
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	prepare()
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 100<<10 {
		t.Errorf("%d bytes were allocated", allocated)
	}
}
