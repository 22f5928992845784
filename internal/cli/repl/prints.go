package repl

import (
	"fmt"
	"io"
	"sync/atomic"
)

// prints forwards the output of print calls in replicated code from in-process nodes. The
// zero value discards the output, so that a node is silent while it replays its log at
// startup.
type prints struct{ to atomic.Pointer[io.Writer] }

func (p *prints) redirect(w io.Writer) { p.to.Store(&w) }

func (p *prints) print(_, text string) {
	if w := p.to.Load(); w != nil {
		fmt.Fprintln(*w, text)
	}
}
