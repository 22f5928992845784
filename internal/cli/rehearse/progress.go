package rehearse

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/history/rehearsal"
)

// redrawEvery is the interval between updates of the bar.
const redrawEvery = 200 * time.Millisecond

// A Bar is implemented by a *tty.Bar, even a nil one.
type Bar interface {
	Show(what string, share float64, text string)
	Clear()
}

// A Progress shows the pass of a rehearsal. It also shows the elapsed time, and redraws by itself, because
// loading or migrating a large state reports nothing for long. It is safe for concurrent use.
type Progress struct {
	bar         Bar
	began       time.Time
	interrupted <-chan struct{}

	mu          sync.Mutex
	pass        rehearsal.Pass
	done, total uint64 // total is 0 while it is unknown
	stopped     bool
}

// ShowProgress follows a history's replays on bar, until ctx is done or Stop is called.
func ShowProgress(ctx context.Context, past *rehearsal.Past, bar Bar) *Progress {
	p := &Progress{bar: bar, began: time.Now(), interrupted: ctx.Done(), pass: rehearsal.Pass{Task: "read the history"}}
	past.BeginsPass = p.begin
	past.Progress = p.advance
	past.ProgressEvery = 1
	go func() {
		ticker := time.NewTicker(redrawEvery)
		defer ticker.Stop()
		for range ticker.C {
			if !p.tick() {
				return
			}
		}
	}()
	return p
}

// Interject erases the bar, and keeps it away while write runs.
func (p *Progress) Interject(write func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bar.Clear()
	write()
}

// Stop erases the bar for good.
func (p *Progress) Stop() {
	p.Interject(func() { p.stopped = true })
}

func (p *Progress) begin(pass rehearsal.Pass) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pass = pass
	p.total = 0
	p.draw()
}

func (p *Progress) advance(done, total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = done
	p.total = total
}

// tick reports whether the bar is still shown.
func (p *Progress) tick() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draw()
	return !p.stopped
}

// draw requires mu.
func (p *Progress) draw() {
	select {
	case <-p.interrupted:
		p.stopped = true
	default:
	}
	if p.stopped {
		return
	}
	label := p.pass.Task
	if p.pass.Script != "" {
		label = fmt.Sprintf("%s (%d of %d): %s", p.pass.Script, p.pass.Number, p.pass.Scripts, label)
	}
	label = fmt.Sprintf("%v  %s", time.Since(p.began).Truncate(time.Second), label) // a narrow terminal cuts the end
	share := -1.0
	if p.total > 0 {
		share = float64(p.done) / float64(p.total)
	}
	p.bar.Show(label, share, "")
}
