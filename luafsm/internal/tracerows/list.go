// Package tracerows collects the rows of a trace in bounded memory.
package tracerows

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// A List holds the rows of a trace. It folds loops as they run, and then keeps only the
// beginning and the end, so its memory does not depend on the length of the call.
type List struct {
	rows      []Row
	rowsMax   int
	textBytes int // of all rows
	serial    int // of the next row
	novel     int // how many things have happened for the first time
}

// New returns a list whose result has at most rowsMax rows.
func New(rowsMax int) *List { return &List{rowsMax: rowsMax} }

// A Row is a row of a trace, with what folding needs to know about it.
type Row struct {
	command.TraceRow
	Name   string // of the variable or field
	Writes int    // the writes that it stands for

	first, last int // the serial numbers that it stands for

	// These are for a gap.
	unit  string
	count int
}

// Rounds follows one run of a loop. It keeps the first rounds, the last one, and each one in which
// something happens for the first time.
type Rounds struct {
	Loop    *luacode.Loop
	KeepAll bool

	count             int
	previous, current roundStart
	gap               int // the serial number of the gap that precedes the previous round, or 0
}

type roundStart struct{ serial, novel int }

const (
	firstRoundsShown = 2
	middleUnit       = "row" // of the gap in the middle of a long trace
)

// Occurs sets a flag. If it was not set, the rounds in progress are kept.
func (l *List) Occurs(flag *bool) {
	if !*flag {
		*flag = true
		l.novel++
	}
}

// HeldMax returns the most rows that l holds. That is more than rowsMax, because rows may yet be folded.
func (l *List) HeldMax() int { return 3 * l.rowsMax }

// Held returns the number of rows that have memory allocated, and the size of their texts.
func (l *List) Held() (rows, textBytes int) { return cap(l.rows), l.textBytes }

// Add appends a row.
func (l *List) Add(r Row) {
	r.first = l.serial
	r.last = l.serial
	l.serial++
	l.textBytes += len(r.Text) + len(r.Name)
	l.rows = append(l.rows, r)
	if len(l.rows) > l.HeldMax() {
		l.dropMiddle(l.rowsMax)
	}
}

// replace replaces l.rows[i:j] with a gap, or with nothing.
func (l *List) replace(i, j int, gap ...Row) {
	for k := i; k < j; k++ {
		l.textBytes -= len(l.rows[k].Text) + len(l.rows[k].Name)
	}
	l.rows = slices.Replace(l.rows, i, j, gap...)
}

// dropMiddle keeps n rows at each end.
func (l *List) dropMiddle(n int) {
	gap := Row{unit: middleUnit}
	for _, r := range l.rows[n : len(l.rows)-n] {
		if r.unit == middleUnit {
			gap.count += r.count
		} else {
			gap.count++
		}
	}
	l.fold(n, len(l.rows)-n, gap)
}

// fold completes a gap for l.rows[i:j], and puts it in their place.
func (l *List) fold(i, j int, gap Row) {
	gap.Kind = command.RowGap
	gap.first = l.rows[i].first
	gap.last = l.rows[j-1].last
	for k := i; k < j; k++ {
		gap.Writes += l.rows[k].Writes
	}
	l.replace(i, j, gap)
}

// NextRound begins a round. That may only find its loop finished, so the round before it may be
// the last. The one before that is folded now.
func (l *List) NextRound(r *Rounds, depth int, unit string) {
	from, to := r.previous, r.current
	r.previous = r.current
	r.current = roundStart{l.serial, l.novel}
	r.count++
	if r.KeepAll || r.count-2 <= firstRoundsShown || from.novel != to.novel {
		r.gap = 0
		return
	}
	j := len(l.rows)
	for j > 0 && l.rows[j-1].last >= to.serial {
		j--
	}
	i := j
	for i > 0 && l.rows[i-1].first >= from.serial {
		i--
	}
	gap := Row{Depth: uint64(depth), unit: unit, count: 1}
	if i > 0 && l.rows[i-1].unit == unit && l.rows[i-1].first == r.gap {
		i--
		gap.count += l.rows[i].count
	}
	if i < j {
		l.fold(i, j, gap)
		r.gap = l.rows[i].first
	}
}

// DropEmptyRound removes the line of a "for" that has found its loop finished.
func (l *List) DropEmptyRound(r *Rounds) {
	last := len(l.rows) - 1
	if last >= 0 && r.count > 1 && l.rows[last].first == r.current.serial && l.rows[last].Kind == command.RowLine {
		l.replace(last, last+1)
	}
}

// findNote returns the position of a recent, named row of the current line, or -1.
func (l *List) findNote(matches func(*Row) bool) int {
	const searchedMax = 16
	for i := len(l.rows) - 1; i >= max(len(l.rows)-searchedMax, 0) && l.rows[i].Name != ""; i-- {
		if matches(&l.rows[i]) {
			return i
		}
	}
	return -1
}

// HasNoted reports whether the current line has a recent note with that text.
func (l *List) HasNoted(text string) bool {
	return l.findNote(func(r *Row) bool { return r.Text == text }) >= 0
}

// Retract removes a note on the current line, because another one will say more.
func (l *List) Retract(kind, name string) {
	if i := l.findNote(func(r *Row) bool { return r.Name == name && r.Kind == kind }); i >= 0 {
		l.replace(i, i+1)
	}
}

// Finish returns at most rowsMax rows.
func (l *List) Finish() []command.TraceRow {
	if len(l.rows) > l.rowsMax {
		l.dropMiddle((l.rowsMax - 1) / 2)
	}
	out := make([]command.TraceRow, len(l.rows))
	for i, r := range l.rows {
		if r.unit != "" {
			r.Text = HowMany(r.count, "more "+r.unit)
			if r.Writes > 0 {
				r.Text += ", with " + HowMany(r.Writes, "write")
			}
		}
		out[i] = r.TraceRow
	}
	return out
}

// HowMany returns a text such as "1 write" or "2 writes".
func HowMany(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
