package shell

// This file serves .sql. The engine is elsewhere, so that the playground does not contain it. It runs
// outside any task, so timers and the renewals of locks continue meanwhile.

import (
	"context"
	"errors"
	"time"
	"unicode"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

const (
	// A row and a cell take roughly this much beside their text, as a record and while they are laid out.
	rowBytes  = 900
	cellBytes = 500
	// textCopies is how many copies of its text exist while a table is printed.
	textCopies = 4
	// escapeBytes is roughly what an escape adds to a character that can't be printed.
	escapeBytes = 5
)

var errTooManyRows = errors.New("the result is too large to show; add a limit, or run 'syncsh sql --format csv'")

// Rows collects the result of a query.
type Rows struct {
	Caveat string // the footer's last line, if any

	columns []column
	rows    []row
	room    int64 // the memory that the rows and cells leave for text
	text    int64 // the size of the values
}

// Columns sets the names of the columns, which must be distinct.
func (r *Rows) Columns(names []string) error {
	for _, name := range names {
		r.columns = append(r.columns, column{lua.LString(name)})
	}
	return nil
}

// Row adds a row of encoded values.
func (r *Rows) Row(values [][]byte) error {
	record := luatext.SizedTable(0, len(values))
	r.room -= rowBytes
	for i, value := range values {
		r.room -= cellBytes
		r.text += printedBytes(value)
		if r.text*textCopies > r.room {
			return errTooManyRows
		}
		if v := luatext.ValidValue(value); v != lua.LNil {
			luatable.Set(record, r.columns[i][0], v)
		}
	}
	r.rows = append(r.rows, row{lua.LNumber(len(r.rows) + 1), record})
	return nil
}

// printedBytes estimates the size of an encoded value in a table.
func printedBytes(value []byte) int64 {
	size := int64(len(value))
	for _, c := range string(value) {
		if c == unicode.ReplacementChar || tty.NeedsEscape(c) {
			size += escapeBytes
		}
	}
	return size
}

// PrintRows calls query, prints its result as .table does, and makes that the value of _.
// It fails if that would take more than about bytesMax of memory.
func (s *Session) PrintRows(ctx context.Context, bytesMax int64, query func(*Rows) error) error {
	if s.Timing.Load() {
		began := time.Now()
		defer func() { s.writeLine(new(luatext.CallTimes).Text(time.Since(began))) }()
	}
	r := Rows{room: bytesMax}
	err := query(&r)
	if ctx.Err() != nil {
		return clierr.ErrInterrupted
	}
	if err != nil {
		return err
	}
	return s.do(ctx, func(*task) error {
		records := luatext.SizedTable(len(r.rows), 0)
		luatext.SetForm(records, luatext.EmptyList)
		for i, one := range r.rows {
			luatable.SetItem(records, i+1, one.value)
		}
		s.last = records
		if s.JSON.Load() {
			return s.printResults([]lua.LValue{records})
		}
		list := listing{rows: r.rows, total: len(r.rows)}
		return s.printTable(&tabulated{listing: list, chosen: selection{columns: r.columns}, caveat: r.Caveat, keyless: true, room: r.room})
	})
}

// alignedBytes returns the size of a table in which each cell is as wide as the widest of its column.
func alignedBytes(cells [][]tty.Cell) (size int64) {
	for i := range cells[0] {
		widest := 0
		for _, line := range cells {
			widest = max(widest, len(line[i].Text))
		}
		size += int64(widest) * int64(len(cells))
	}
	return size
}

// Source reads pages as an input would.
func (s *Session) Source(ctx context.Context) scan.Source {
	source := s.source(nil)
	source.Query = func(query []byte, continues bool) (r command.Result, err error) {
		err = s.do(ctx, func(t *task) (err error) {
			r, err = s.source(t.thread).Query(query, continues)
			return err
		})
		return r, err
	}
	return source
}

// EncodedVariable returns the value of $name.
func (s *Session) EncodedVariable(ctx context.Context, name string) (value []byte, err error) {
	err = s.do(ctx, func(t *task) error {
		variables, err := s.copyVariables(t, "$"+name, "sql", 1)
		if err != nil {
			return err
		}
		v, ok := variables["$"+name]
		if !ok {
			return errors.New("$" + name + " is not the name of a variable")
		}
		value, err = luatext.Encoder{}.Value(nil, v, name, 0)
		return err
	})
	return value, err
}
