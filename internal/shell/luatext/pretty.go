package luatext

import (
	"context"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/stable"
)

// Pretty configures the display of results on a terminal: nested tables span several lines,
// and tables of records are shown in columns. Without it, each value takes one line.
type Pretty struct {
	Width   func() int // returns the terminal's width in columns
	Colours bool
}

const (
	// PrettyLinesMax limits the lines shown per value, so that the input stays on screen.
	PrettyLinesMax = 60
	// ObjectLinesMax bounds the lines for an object's state, shown above its methods.
	ObjectLinesMax = 15
	// PrettyTextMax is the maximum number of bytes shown per string.
	PrettyTextMax = 2000
	// columnsValuesMin is the minimum number of values for printing a table in columns.
	columnsValuesMin = 10
	// recordColumnsMax bounds the columns in a table of records. Wider records print as
	// Lua.
	recordColumnsMax = 12
)

// CutText is the last line of truncated output.
const CutText = "... (truncated; .all shows everything, .page opens a pager)"

// A Printer formats values for a terminal. It produces at most LinesMax lines (0 means no limit)
// and does no work for lines beyond that.
type Printer struct {
	Width    int
	LinesMax int
	textMax  int // maximum bytes per string; 0 means no limit
	Colours  bool
	lines    []string
	Cut      bool                // the output was truncated
	Sizes    map[*lua.LTable]int // full sizes of partially read tables
	// columned records which tables were printed in columns. When truncated output is
	// printed again in full, those tables keep their layout even if later entries are too
	// wide.
	columned map[*lua.LTable]bool

	Guard   *SizeGuard // required if LinesMax is 0
	written int        // bytes
	Err     error      // why the output is incomplete
}

// Columns returns the width of the terminal, or 0 if p is nil.
func (p *Pretty) Columns() int {
	if p == nil {
		return 0
	}
	return p.Width()
}

// Printer returns a printer for at most linesMax lines.
func (p *Pretty) Printer(linesMax int) Printer {
	return Printer{Width: p.Width(), LinesMax: linesMax, textMax: PrettyTextMax, Colours: p.Colours, columned: map[*lua.LTable]bool{}}
}

// Lines formats the results of an input. Long results are truncated.
func (p *Pretty) Lines(values []lua.LValue) []string {
	w := p.Printer(PrettyLinesMax)
	w.results(values)
	return w.End()
}

// AllLines is like Lines, without truncation.
func (p *Pretty) AllLines(ctx context.Context, values []lua.LValue) ([]string, error) {
	w := p.Printer(PrettyLinesMax)
	w.results(values)
	if w.Cut {
		w = Printer{Width: w.Width, Colours: w.Colours, columned: w.columned, Guard: TextGuard(ctx, values...)}
		w.results(values)
	}
	if w.Err != nil {
		return nil, w.Err
	}
	return w.End(), nil
}

func (w *Printer) results(values []lua.LValue) {
	for _, v := range values {
		w.Value("", v, "", 0, nil)
	}
}

// End returns the lines, with a note if they are truncated.
func (w *Printer) End() []string {
	if w.Cut {
		w.lines = append(w.lines, w.Paint(tty.Grey, CutText))
	}
	return w.lines
}

func (w *Printer) full() bool {
	if w.LinesMax > 0 && len(w.lines) >= w.LinesMax {
		w.Cut = true
		return true
	}
	return w.Err != nil
}

// count records that text is part of the output.
func (w *Printer) count(text string) {
	w.written += len(text)
	if w.Err == nil {
		w.Err = w.Guard.check(w.written)
	}
}

func (w *Printer) line(text string) {
	if !w.full() {
		w.lines = append(w.lines, text)
		w.count(text)
	}
}

func (w *Printer) lua(text string) string {
	if w.Colours {
		return Highlight(text, nil)
	}
	return text
}

// Paint colours text, if the printer has colours.
func (w *Printer) Paint(colour, text string) string {
	if w.Colours {
		return tty.Paint(colour, text)
	}
	return text
}

// clipText truncates s, which must be longer than bytesMax, at a character boundary.
func clipText(s string, bytesMax int) string { return s[:stable.CharacterStart(s, bytesMax)] }

// Harmless is like tty.Harmless, but also escapes newlines.
func Harmless(s string) string { return strings.ReplaceAll(tty.Harmless(s), "\n", `\010`) }

// Value prints v with the prefix lead and the suffix trail, on one line if it fits.
func (w *Printer) Value(lead string, v lua.LValue, trail string, depth int, outer []*lua.LTable) {
	if w.full() {
		return
	}
	indent := strings.Repeat("  ", depth)
	t, ok := v.(*lua.LTable)
	if !ok {
		w.line(indent + w.lua(lead+w.scalar(v)+trail))
		return
	}
	room := w.Width - tty.Width(indent+lead+trail)
	if depth == 0 && w.records(t) {
		return
	}
	if flat, ok := w.flat(t, room, outer); ok {
		w.line(indent + w.lua(lead+flat+trail))
		return
	}
	if w.inColumns(lead, t, trail, depth) {
		return
	}
	w.line(indent + w.lua(lead+"{"))
	w.fields(t, depth+1, append(outer, t))
	w.line(indent + "}" + trail)
}

// inColumns prints a table of many short values, several per line, with their count. It
// returns false, printing nothing, if the table does not qualify.
func (w *Printer) inColumns(lead string, t *lua.LTable, trail string, depth int) bool {
	const least = 3 // minimum cell width: a character, a comma and a space
	n, keys := TableKeys(t)
	total, room := n+len(keys), w.Width-2*(depth+1)
	shown := total
	if w.LinesMax > 0 {
		shown = min(total, (w.LinesMax-len(w.lines))*max(room, 0)/least)
	}
	var cells []string
	widest := least
	for i := range shown {
		key, v := "", luatable.Item(t, i+1)
		if i >= n {
			key, v = Harmless(KeyText(keys[i-n]))+" = ", luatable.Get(t, keys[i-n])
		}
		if s, ok := v.(lua.LString); (v.Type() == lua.LTTable || (ok && len(s) > room)) && !w.columned[t] {
			return false
		}
		cells = append(cells, key+w.scalar(v)+",")
		if width := max(widest, tty.Width(cells[i])+1); 2*width <= room {
			widest = width
		} else if !w.columned[t] {
			return false
		}
	}
	if total < columnsValuesMin || len(cells) == 0 {
		return false
	}
	w.columned[t] = true
	w.line(strings.Repeat("  ", depth) + w.lua(lead+"{  -- "+tty.Count(max(total, w.Sizes[t]), "value")))
	for row := range slices.Chunk(cells, room/widest) {
		line := strings.Repeat("  ", depth+1)
		for i, cell := range row {
			line += cell
			if i+1 < len(row) {
				line += strings.Repeat(" ", max(widest-tty.Width(cell), 1))
			}
		}
		w.line(w.lua(line))
	}
	w.line(strings.Repeat("  ", depth) + "}" + trail)
	return true
}

func (w *Printer) fields(t *lua.LTable, depth int, outer []*lua.LTable) {
	n, keys := TableKeys(t)
	for i := 1; i <= n && !w.full(); i++ {
		w.Value("", luatable.Item(t, i), ",", depth, outer)
	}
	for _, k := range keys {
		if w.full() {
			return
		}
		w.Value(Harmless(KeyText(k))+" = ", luatable.Get(t, k), ",", depth, outer)
	}
}

func (w *Printer) scalar(v lua.LValue) string {
	s, ok := v.(lua.LString)
	if !ok {
		return Format(v)
	}
	if w.textMax > 0 && len(s) > w.textMax {
		w.Cut = true
		return Harmless(lualib.StringLiteral(clipText(string(s), w.textMax))) + "..."
	}
	return Harmless(lualib.StringLiteral(string(s)))
}

// flat formats t on one line and reports whether the line's width is at most room.
func (w *Printer) flat(t *lua.LTable, room int, outer []*lua.LTable) (string, bool) {
	if recursive(t, outer) {
		return "{...}", true
	}
	text, whole := formatWithin(t, max(room, 0)*utf8.UTFMax, outer)
	if !whole {
		return "", false
	}
	text = Harmless(text)
	return text, tty.Width(text) <= room
}

// records prints a list or map of records in columns. A record is a table of named scalars.
// A map gets an extra column for its keys. The result is false if t does not qualify.
func (w *Printer) records(t *lua.LTable) bool {
	n, keys := TableKeys(t)
	if n+len(keys) < 2 || (n > 0 && len(keys) > 0) {
		return false
	}
	names, ok := recordNames(t)
	if !ok {
		return false
	}
	head := make([]tty.Cell, 0, len(names)+1)
	if n == 0 {
		head = append(head, tty.Cell{Text: "KEY"})
	}
	for _, name := range names {
		head = append(head, tty.Cell{Text: Harmless(name)})
	}
	rows := [][]tty.Cell{head}
	row := func(key, record lua.LValue) {
		var cells []tty.Cell
		if n == 0 {
			cells = append(cells, w.cell(key))
		}
		for _, name := range names {
			cells = append(cells, w.cell(record.(*lua.LTable).RawGetString(name)))
		}
		rows = append(rows, cells)
	}
	// Collect one extra row, so that w.line marks the output as truncated.
	enough := func() bool { return w.LinesMax > 0 && len(rows) > w.LinesMax-len(w.lines) }
	for i := 1; i <= n && !enough(); i++ {
		row(lua.LNumber(i), luatable.Item(t, i))
	}
	for _, k := range keys {
		if enough() {
			break
		}
		row(k, luatable.Get(t, k))
	}
	w.columned[t] = w.columns(rows, w.columned[t])
	return w.columned[t]
}

// recordNames returns the column names for t and reports whether t is a table of records.
func recordNames(t *lua.LTable) (names []string, ok bool) {
	ok = true
	seen := map[string]bool{}
	luatable.ForEach(t, func(_, v lua.LValue) {
		record, isTable := v.(*lua.LTable)
		if ok = ok && isTable && len(seen) <= recordColumnsMax; !ok {
			return
		}
		n, keys := TableKeys(record)
		ok = n == 0 && len(keys) > 0 && len(keys) <= recordColumnsMax
		for _, k := range keys {
			name, isName := k.(lua.LString)
			ok = ok && isName && luatable.Get(record, k).Type() != lua.LTTable
			seen[string(name)] = true
		}
	})
	if !ok || len(seen) > recordColumnsMax {
		return nil, false
	}
	return slices.Sorted(maps.Keys(seen)), true
}

func (w *Printer) cell(v lua.LValue) tty.Cell {
	switch v := v.(type) {
	case *lua.LNilType:
		return tty.Cell{}
	case lua.LString:
		// Keep the quotes on a string that is empty or could be mistaken for another type.
		s := string(v)
		printable := s != "" && s == Harmless(s) && !strings.ContainsAny(s, "\t\n")
		fits := w.textMax == 0 || len(s) <= w.textMax
		likeBoolean := s == "true" || s == "false"
		if printable && fits && !likeBoolean && !strings.ContainsAny(s[:1], "0123456789.-\" ") {
			return tty.Cell{Text: s, Colour: ColourString}
		}
	}
	return tty.Cell{Text: w.scalar(v), Colour: colourOf(v), Right: v.Type() == lua.LTNumber}
}

// columns prints aligned rows, using the first row as the heading. If the rows are wider
// than the terminal and force is false, it prints nothing and returns false.
func (w *Printer) columns(rows [][]tty.Cell, force bool) bool {
	StyleHeading(rows)
	aligned := tty.Align(rows)
	if aligned.Width() > w.Width && !force {
		return false
	}
	for r := range aligned.Rows() {
		w.line(tty.Line(r, 0, w.Colours))
	}
	return true
}

// StyleHeading makes the first row a heading.
func StyleHeading(rows [][]tty.Cell) {
	for i := range rows[0] {
		rows[0][i].Colour = tty.Bold
		for _, r := range rows[1:] { // align each heading like its column
			rows[0][i].Right = rows[0][i].Right || r[i].Right
		}
	}
}

// TableCell formats any value for a cell of a table.
func (w *Printer) TableCell(v lua.LValue) tty.Cell {
	var cell tty.Cell
	switch {
	case w.Err != nil:
	case v.Type() != lua.LTTable:
		cell = w.cell(v)
	case w.textMax == 0:
		var text string
		text, w.Err = FormatWhole(w.Guard.ctx, v)
		cell.Text = Harmless(text)
	default:
		text, _ := formatWithin(v, w.textMax, nil) // fitCells cuts it further, and marks that
		cell.Text = Harmless(text)
	}
	w.count(cell.Text)
	return cell
}
