package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
)

// A large preview is refused while memory is short. Small ones and the call itself still run.
func TestPreviewsGiveWayToCalls(t *testing.T) {
	t.Parallel()
	memory := new(fakeHeap)
	n := startNode(t, Config{Name: "n1", Single: true, Heap: memory})
	t.Cleanup(n.Kill)
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "rows.lua", rowsScript)
	const large = `for i = 1, 20000 do rows.a = i end`
	if _, err := cl.ExecLuaDryRun(t.Context(), large); err != nil {
		t.Errorf("with ample memory: %v", err)
	}
	memory.overrun.Store(true)
	if _, err := cl.ExecLuaDryRun(t.Context(), large); client.CodeOf(err) != client.CodeBudget || !strings.Contains(err.Error(), "fewer records") {
		t.Errorf("got %v, want %v", err, errDryRunMemory)
	}
	if _, err := cl.ExecLuaDryRun(t.Context(), `for i = 1, 3e5 do end rows.a = 1`); err != nil {
		t.Errorf("a small preview: %v", err)
	}
	if _, err := cl.ExecLua(t.Context(), large); err != nil {
		t.Errorf("the call: %v", err)
	}
}

// A slowHeap makes a large preview last for ever, and reports that it has begun.
type slowHeap struct {
	fakeHeap
	begun func()
}

func (h *slowHeap) HasSpare() bool {
	h.begun()
	time.Sleep(100 * time.Millisecond)
	return true
}

// A client's queries run in order, so its next one shows that the cancelled preview has stopped.
func TestCancelledPreviewStops(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n := startNode(t, Config{Name: "n1", Single: true, Heap: &slowHeap{begun: cancel}})
	t.Cleanup(n.Kill)
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "rows.lua", rowsScript)
	if err := cl.SetSetting(t.Context(), "deploy_instructions", 1e9); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.ExecLuaDryRun(ctx, `for i = 1, 1e9 do rows.a = i end`); err == nil {
		t.Fatal("the cancelled preview has succeeded")
	}
	next, stop := context.WithTimeout(t.Context(), patience/2)
	defer stop()
	if _, err := cl.ExecLuaReadOnly(next, `return rows.a`); err != nil {
		t.Error(err)
	}
}
