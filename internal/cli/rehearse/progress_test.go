package rehearse

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
)

// A lineBar holds what a terminal would show.
type lineBar struct {
	mu   sync.Mutex
	line string
}

func (b *lineBar) Show(what string, share float64, text string) {
	b.set(fmt.Sprintf("%s|%v|%s", what, share, text))
}

func (b *lineBar) Clear() { b.set("") }

func (b *lineBar) set(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.line = line
}

// wantAfter checks the line once some time has passed.
func (b *lineBar) wantAfter(t *testing.T, d time.Duration, want string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.line != want {
		t.Errorf("got %q, want %q", b.line, want)
	}
}

// The bar names each pass, and moves even while the rehearsal reports nothing.
func TestProgressKeepsMoving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		past := rehearsal.Of(&history.Past{})
		bar := &lineBar{}
		p := ShowProgress(t.Context(), past, bar)
		past.BeginsPass(rehearsal.Pass{Task: "compare calls"})
		past.Progress(1, 4)
		bar.wantAfter(t, 2*time.Second, "2s  compare calls|0.25|")
		past.BeginsPass(rehearsal.Pass{Task: "deploy", Script: "shop.lua", Number: 1, Scripts: 2})
		bar.wantAfter(t, time.Second, "3s  shop.lua (1 of 2): deploy|-1|")
		bar.wantAfter(t, time.Second, "4s  shop.lua (1 of 2): deploy|-1|")
		p.Stop()
		bar.wantAfter(t, time.Second, "")
	})
}

// After Ctrl-C, the command ends without waiting for the rehearsal, and the bar must not return.
func TestProgressEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		bar := &lineBar{}
		ShowProgress(ctx, rehearsal.Of(&history.Past{}), bar)
		bar.wantAfter(t, time.Second, "1s  read the history|-1|")
		cancel()
		bar.Clear()
		bar.wantAfter(t, time.Second, "")
	})
}
