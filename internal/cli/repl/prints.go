package repl

import (
	"fmt"
	"io"
	"sync/atomic"
)

// prints forwards the print output of replicated code from in-process nodes. The zero value
// discards it, because a starting node replays its log.
type prints struct{ to atomic.Pointer[io.Writer] }

func (p *prints) redirect(w io.Writer) { p.to.Store(&w) }

func (p *prints) print(_, text string) {
	if w := p.to.Load(); w != nil {
		fmt.Fprintln(*w, text)
	}
}
