package repl

import (
	"fmt"
	"io"
	"sync/atomic"
)

// prints forwards the text that replicated code prints on in-process nodes. The zero value
// discards the text, so that a node is silent while it replays its log at startup.
type prints struct{ to atomic.Pointer[io.Writer] }

func (p *prints) redirect(w io.Writer) { p.to.Store(&w) }

func (p *prints) print(_, text string) {
	if w := p.to.Load(); w != nil {
		fmt.Fprintln(*w, text)
	}
}
