package node

import (
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
)

// The loop yields for a read only if another caller could join it, and no long query would get the CPU.
func TestReadsGatherOnlyAmongSeveralCallers(t *testing.T) {
	l := &loop{Node: &Node{inbox: &inbox{bytesMax: 1 << 20}, readers: &readers{}}, direct: true}
	l.readers.long.turns = make(chan struct{}, 1)
	read := func(what string, from *ownInputs, want bool) {
		t.Helper()
		l.inbox.addRequests([]request{{req: wire.Request{Op: wire.OpQuery}}}, from)
		if got := l.gathers(false); got != want {
			t.Errorf("%s: gathers is %v, want %v", what, got, want)
		}
		l.inbox.take(inputs{})
	}
	var first, second ownInputs
	read("a lone caller", &first, false)
	read("another connection", &second, true)
	read("that one again", &second, false)
	second.overlaps = true
	read("a shared connection", &second, true)
	l.readers.long.turns <- struct{}{}
	read("beside a long query", &first, false)
}
