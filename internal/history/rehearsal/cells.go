package rehearsal

import (
	"bytes"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/server/memory"
)

// cells are a column's values in one state, in the order of their rows. They are kept in pages, which may be on the
// disk. So get is quick only for ascending rows, as in a loop over other cells. A nil *cells is empty.
type cells struct {
	count int
	pages []cellPage
	last  row

	open      []byte // the cells that follow the pages, each as its row and its value
	openFirst row

	// The cursor of get. All cells before it have rows below sought.
	sought row
	loaded int // the number of the page at the cursor, from 1
	page   []byte
	rest   []byte // the part of page that follows the cursor
}

type cellPage struct {
	first row
	blob  *space.Blob
}

const cellPageBytes = 32 << 10

// A shortage is the panic with which cells report a lack of memory.
type shortage struct{ error }

// recoverShortage must be deferred. It passes on any other panic.
func recoverShortage(err *error) {
	switch r := recover().(type) {
	case nil:
	case shortage:
		*err = r.error
	default:
		panic(r)
	}
}

// add appends a cell, whose value may be nil. Its row must be the highest so far.
func (c *cells) add(r row, v lua.LValue) {
	if c.count > 0 && r <= c.last {
		panic(fmt.Sprintf("history: row %q follows row %q", r, c.last))
	}
	if len(c.open) == 0 {
		c.openFirst = r
	}
	c.open = appendCellValue(codec.AppendString(c.open, string(r)), v)
	c.last = r
	c.count++
	if len(c.open) >= cellPageBytes {
		buffer := c.open
		c.endPage()
		c.open = buffer[:0] // the page is a copy
	}
}

func (c *cells) endPage() {
	if len(c.open) == 0 {
		c.open = nil
		return
	}
	blob, err := space.NewBlob(c.open)
	if err != nil {
		panic(shortage{err})
	}
	c.pages = append(c.pages, cellPage{c.openFirst, blob})
	c.open = nil
}

func appendCellValue(b []byte, v lua.LValue) []byte {
	switch v := v.(type) {
	case lua.LString:
		return codec.AppendString(b, string(v))
	case lua.LNumber:
		return codec.AppendNumber(b, float64(v))
	case lua.LBool:
		return codec.AppendBool(b, bool(v))
	}
	return codec.AppendNil(b)
}

func readCellValue(r *codec.Reader) lua.LValue {
	switch r.Peek() {
	case codec.KindString, codec.KindBytes:
		return lua.LString(r.Bytes())
	case codec.KindInt, codec.KindFloat:
		return lua.LNumber(r.Number())
	case codec.KindBool:
		return lua.LBool(r.Bool())
	}
	r.Raw()
	return nil
}

func (c *cells) len() int {
	if c == nil {
		return 0
	}
	return c.count
}

// all iterates over the cells in order.
func (c *cells) all() iter.Seq2[row, lua.LValue] {
	return func(yield func(row, lua.LValue) bool) {
		if c == nil {
			return
		}
		c.endPage()
		for _, page := range c.pages {
			for r := codec.NewReader(page.blob.Bytes()); r.Left() > 0; {
				if !yield(row(r.Bytes()), readCellValue(&r)) {
					return
				}
			}
		}
	}
}

// get returns the value in a row, or nil.
func (c *cells) get(at row) lua.LValue {
	if c.len() == 0 || at > c.last {
		return nil
	}
	c.endPage()
	c.seekPage(at)
	for r := codec.NewReader(c.rest); r.Left() > 0; r.Raw() {
		c.rest = c.rest[len(c.rest)-r.Left():]
		switch found := r.Bytes(); {
		case string(found) == string(at):
			return readCellValue(&r)
		case string(found) > string(at):
			return nil
		}
	}
	return nil
}

// seekPage puts the cursor into the only page that may have a row, and not beyond that row.
func (c *cells) seekPage(at row) {
	goesBack := at < c.sought
	c.sought = at
	if c.loaded > 0 && !goesBack && (c.loaded == len(c.pages) || at < c.pages[c.loaded].first) {
		return
	}
	number := max(sort.Search(len(c.pages), func(i int) bool { return c.pages[i].first > at }), 1)
	if number != c.loaded {
		c.loaded = number
		c.page = c.pages[number-1].blob.Bytes()
	}
	c.rest = c.page
}

// filter returns the cells for which keep returns true.
func (c *cells) filter(keep func(row, lua.LValue) bool) *cells {
	kept := new(cells)
	for r, v := range c.all() {
		if keep(r, v) {
			kept.add(r, v)
		}
	}
	return kept
}

// identical reports whether both have the same pages, and so the same cells. It decodes none. A migration leaves most
// columns as they are, and a walk fills the pages of those alike.
func (c *cells) identical(other *cells) bool {
	if c.len() != other.len() || c.len() == 0 {
		return c.len() == other.len()
	}
	c.endPage()
	other.endPage()
	return slices.EqualFunc(c.pages, other.pages, func(a, b cellPage) bool { return bytes.Equal(a.blob.Bytes(), b.blob.Bytes()) })
}

// without returns the cells that other lacks, or has another value in.
func (c *cells) without(other *cells) *cells {
	if c.identical(other) {
		return nil
	}
	return c.filter(func(r row, v lua.LValue) bool { return !sameValue(v, other.get(r)) })
}

// within reports whether other has all of the cells.
func (c *cells) within(other *cells) bool { return c.identical(other) || everyRow(c, other, sameValue) }

// equal reports whether both have exactly the same cells.
func (c *cells) equal(other *cells) bool {
	if c.len() != other.len() {
		return false
	}
	return c.identical(other) || everyRow(c, other, func(a, b lua.LValue) bool { return a == b })
}

// sameValue reports whether two values are equal, apart from the rounding of fractions.
func sameValue(a, b lua.LValue) bool {
	const tolerance = 1e-13
	x, isNumber := a.(lua.LNumber)
	y, both := b.(lua.LNumber)
	return a == b || (isNumber && both && math.Abs(float64(x-y)) < tolerance*math.Abs(float64(x)))
}

// content returns a hash of the values that does not depend on their rows.
func (c *cells) content() (sum uint64) {
	for _, v := range c.all() {
		sum += chain(0, v)
	}
	return sum
}

// varies reports whether two of the values differ.
func (c *cells) varies() bool {
	var previous lua.LValue
	for _, v := range c.all() {
		if previous != nil && v != previous {
			return true
		}
		previous = v
	}
	return false
}

// rememberedValues returns a valuesMax with which withoutValues takes about a tenth of the memory.
func rememberedValues() int { return int(max(memory.Available()/400, 1<<16)) }

// withoutValues returns what is left of each of the candidates without the values that are anywhere in the pool.
// It remembers about valuesMax of those at a time, so it may take several passes.
func withoutValues(candidates, pool []*cells, valuesMax int) []*cells {
	values := 0
	for _, c := range pool {
		values += c.len()
	}
	passes := uint64((values + valuesMax - 1) / valuesMax)
	left := slices.Clone(candidates)
	hashes := map[uint64]struct{}{}
	for pass := uint64(0); pass < passes && slices.ContainsFunc(left, func(c *cells) bool { return c.len() > 0 }); pass++ {
		clear(hashes)
		for _, c := range pool {
			for _, v := range c.all() {
				if hash := chain(0, v); hash%passes == pass {
					hashes[hash] = struct{}{}
				}
			}
		}
		for i, c := range left {
			left[i] = c.filter(func(_ row, v lua.LValue) bool {
				_, found := hashes[chain(0, v)]
				return !found
			})
		}
	}
	return left
}
