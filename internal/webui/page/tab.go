package page

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/webui/play"
)

// A tab is the state of one open page.
type tab struct {
	*play.Prompt
	idle      *time.Timer
	used      time.Time    // of the latest request, or zero if it has left; guarded by Console.mu
	refreshed atomic.Int64 // when the objects were last read for completion, in Unix seconds
	arrivals  play.Arrivals

	setbackOnce sync.Once
	setback     *setback // see firstSetback

	searchMu sync.Mutex
	search   *search // the latest one, if any

	jobMu     sync.Mutex
	cancelJob context.CancelFunc // ends the search or the replay, if there is one
}

// firstSetback returns the argument of its first call: the last setback from before the page showed any state.
func (p *tab) firstSetback(latest *setback) *setback {
	p.setbackOnce.Do(func() { p.setback = latest })
	return p.setback
}

// beginJob stops the page's search or replay, and returns the context for the next one.
func (p *tab) beginJob() context.Context {
	p.jobMu.Lock()
	defer p.jobMu.Unlock()
	if p.cancelJob != nil {
		p.cancelJob()
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.cancelJob = cancel
	return ctx
}

func (p *tab) stopJob() {
	p.jobMu.Lock()
	defer p.jobMu.Unlock()
	if p.cancelJob != nil {
		p.cancelJob()
	}
}

// abandon stops all work of a page that has left or fallen silent.
func (p *tab) abandon() {
	p.stopJob()
	p.Abandon()
}

func (p *tab) close() {
	p.stopJob()
	p.Close()
}
