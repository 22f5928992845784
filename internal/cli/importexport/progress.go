package importexport

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
)

// countedFile counts the bytes read from a file. Any goroutine may load the count.
type countedFile struct {
	*os.File
	read atomic.Int64
}

func (f *countedFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	f.read.Add(int64(n))
	return n, err
}

// progressPause is the interval between progress lines when there is no terminal.
const progressPause = 2 * time.Second

type importProgress struct {
	loader  *Loader
	in      *countedFile
	size    int64 // 0 for a pipe
	bar     *tty.Bar
	from    Position // resume position; Line is 0 once it has been printed
	shown   time.Time
	printed time.Time
}

func newImportProgress(l *Loader, in *countedFile, bar *tty.Bar, json bool) *importProgress {
	p := &importProgress{loader: l, in: in, bar: bar, printed: time.Now()}
	if info, err := in.Stat(); err == nil && info.Mode().IsRegular() {
		p.size = info.Size()
	}
	l.Started = func(from Position, pipelined bool) {
		p.from = from
		if !pipelined {
			fmt.Fprintln(tty.Stderr, "syncsh: rows are sent one at a time until all nodes are upgraded to machine version 2")
		}
	}
	l.Progress = func() { p.show(json) }
	return p
}

func (p *importProgress) show(quiet bool) {
	if p.from.Line != 0 && p.loader.Applied > command.SessionWindow { // a short import needs no advice on resuming
		p.bar.Clear()
		fmt.Fprintf(tty.Stderr, "syncsh: if this process is killed, --resume %v continues without repeating a row\n", p.from)
		p.from.Line = 0
	}
	now := time.Now()
	if quiet || now.Sub(p.shown) < progressPause/20 {
		return
	}
	p.shown = now
	share, text := -1.0, tty.Count(p.loader.Applied, "row")
	if p.size > 0 {
		share = min(float64(p.in.read.Load())/float64(p.size), 1)
	}
	p.bar.Show("import", share, text)
	if p.bar != nil || now.Sub(p.printed) < progressPause {
		return
	}
	p.printed = now
	if share >= 0 {
		text += fmt.Sprintf(", %d%%", int(100*share))
	}
	fmt.Fprintf(tty.Stderr, "syncsh: import: %s\n", text)
}
