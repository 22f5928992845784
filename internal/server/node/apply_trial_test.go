package node

import (
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

func migrationOfRows(body string) []client.Script {
	source := strings.Replace(rowsScript, `object "rows"`, `object("rows", {version = 2})`, 1)
	return []client.Script{{Name: "rows.lua", Source: source + "\nfunction R:migrate() " + body + " end"}}
}

// While memory is short, a large dry run is refused, but the deploy succeeds.
func TestSlowTrialsGiveWayToCalls(t *testing.T) {
	t.Parallel()
	memory := new(fakeHeap)
	n := startNode(t, Config{Name: "n1", Single: true, Heap: memory})
	t.Cleanup(n.Kill)
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "rows.lua", rowsScript)
	large := migrationOfRows(`for i = 1, 60000 do self.a = i end`)
	if _, err := cl.Check(t.Context(), large); err != nil {
		t.Errorf("with ample memory: %v", err)
	}
	memory.overrun.Store(true)
	if _, err := cl.Check(t.Context(), large); err == nil || !strings.Contains(err.Error(), command.NoMemoryForTrial) {
		t.Errorf("got %v, want %v", err, errTrialMemory)
	}
	if _, _, err := cl.Deploy(t.Context(), large); err != nil {
		t.Errorf("the deploy: %v", err)
	}
	if held := n.holders.queries.Load(); held != 0 {
		t.Errorf("the trials still hold %d bytes", held)
	}
}

// Calls are served during a dry run that would last for hours. Dry runs take turns, so the next one shows that the
// first has stopped after its client left.
func TestSlowTrialStopsWhenItsClientLeaves(t *testing.T) {
	t.Parallel()
	begun := make(chan struct{})
	n := startNode(t, Config{Name: "n1", Single: true, Heap: &slowHeap{begun: sync.OnceFunc(func() { close(begun) })}})
	t.Cleanup(n.Kill)
	await(t, n)
	cl, leaving := dial(t, n), dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "rows.lua", rowsScript)
	if err := cl.SetSetting(t.Context(), "deploy_instructions", 1e9); err != nil {
		t.Fatal(err)
	}
	var checking sync.WaitGroup
	checking.Go(func() {
		leaving.Check(t.Context(), migrationOfRows(`for _ = 1, 2e5 do end for i = 1, 1e9 do self.a = i end`))
	})
	<-begun
	if _, err := cl.Call(t.Context(), "rows", "put", "a", 1); err != nil {
		t.Errorf("a call during the dry run: %v", err)
	}
	if n.holders.queries.Load() == 0 {
		t.Error("the dry run doesn't count in the memory budget")
	}
	leaving.Close()
	checking.Wait()
	if _, err := cl.Check(t.Context(), migrationOfRows("")); err != nil {
		t.Errorf("the next dry run: %v", err)
	}
}
