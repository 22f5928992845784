package tty

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

const (
	// barPause is the minimum interval between redraws, which keeps their cost negligible.
	barPause = 100 * time.Millisecond
	// barCells is the bar's width. The bar is omitted on terminals narrower than
	// barColumns.
	barCells   = 24
	barColumns = 72
	clearLine  = "\r\x1b[K"
)

// A Bar is a progress bar on the cursor's line. It is safe for concurrent use. A nil Bar
// shows nothing.
type Bar struct {
	mu    sync.Mutex
	out   io.Writer
	width func() int
	now   func() time.Time
	shown bool
	drawn time.Time // time of the last redraw
	full  bool      // the last redraw showed 100%
	// The label, byte count and time of the first update. The Bytes method uses them to
	// compute the transfer rate.
	what  string
	from  uint64
	began time.Time
}

// NewBar returns a Bar that draws on f, or nil if f is not a terminal or TERM is "dumb".
func NewBar(f *os.File) *Bar {
	if !Is(f) || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return &Bar{out: f, now: time.Now, width: func() int {
		w, _, err := term.GetSize(int(f.Fd()))
		if err != nil || w <= 0 {
			return barColumns
		}
		return w
	}}
}

// Bytes shows the progress of a transfer in bytes. A total of 0 means that the size is
// unknown.
func (b *Bar) Bytes(what string, done, total uint64) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	if what != b.what || done < b.from {
		b.what = what
		b.from = done
		b.began = now
		b.drawn = time.Time{}
	}
	text := Size(done)
	share := -1.0
	if total > 0 {
		done = min(done, total)
		share = float64(done) / float64(total)
		text = fmt.Sprintf("%s of %s", Size(done), Size(total))
	}
	if took := now.Sub(b.began); took >= barPause {
		text += fmt.Sprintf("  %s/s", Size(uint64(float64(done-min(b.from, done))/took.Seconds())))
	}
	b.show(now, what, share, text)
}

// Show shows a label, a fraction from 0 to 1 (negative if unknown) and a status text.
func (b *Bar) Show(what string, share float64, text string) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if what != b.what {
		b.what, b.drawn = what, time.Time{}
	}
	b.show(b.now(), what, share, text)
}

// show redraws the bar at most once per barPause. The first update and the completed bar
// are always drawn. The caller must hold mu.
func (b *Bar) show(now time.Time, what string, share float64, text string) {
	if now.Sub(b.drawn) < barPause && (share < 1 || b.full) {
		return
	}
	b.drawn, b.full = now, share >= 1
	width := b.width()
	line := what + "  "
	if share >= 0 {
		if width >= barColumns {
			full := int(share * barCells)
			line += "[" + strings.Repeat("#", full) + strings.Repeat("-", barCells-full) + "]  "
		}
		line += fmt.Sprintf("%3d%%  ", int(share*100))
	}
	b.shown = true
	line = Cut(Clean(line+text), width-1) // a line that fills the terminal's width would wrap
	io.WriteString(b.out, clearLine+line) // best effort
}

// Clear erases the bar.
func (b *Bar) Clear() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shown {
		io.WriteString(b.out, clearLine)
	}
	b.shown = false
	b.what = ""
	b.full = false
}

// Size formats a byte count in binary units, such as "1.5 MiB".
func Size(n uint64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	v, unit := float64(n)/(1<<10), 0
	for v >= 1<<10 && unit < 3 {
		v, unit = v/(1<<10), unit+1
	}
	return fmt.Sprintf("%.1f %ciB", v, "KMGT"[unit])
}
