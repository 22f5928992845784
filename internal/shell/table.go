package shell

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

const (
	// tableRowsMax is how many rows .table reads and shows at a terminal.
	tableRowsMax = 50
	// tableFieldsMax limits the columns, because rows that are maps may each bring their own.
	tableFieldsMax = 100
	// cellWidthMin is how far cells are shortened before columns are left out.
	cellWidthMin = 12
)

var errNoTableExpression = &clierr.UsageError{Text: ".table requires an expression on one line, such as '.table kv.data' or '.table shop.orders | where total > 5000'"}

// tabulated is the result of .table. It appears in Session.results, so that .all keeps its layout.
type tabulated struct {
	listing
	chosen  selection
	caveat  string // the footer's last line, if the source may itself be only a page
	keyless bool   // the rows are the result of SQL, so their keys are not shown
	room    int64  // if keyless, the memory that the text may take
}

// Table evaluates an expression, and prints the resulting table, range or selection with one line for each entry.
// At a terminal it reads and shows only the first entries. Fields after the expression choose the columns,
// and clauses such as "| where" the rows.
func (s *Session) Table(ctx context.Context, name string, line int, argument string) error {
	head, asked, err := records.CutClauses(argument)
	if err != nil {
		return err
	}
	src, chosen := cutSelection(head)
	chosen.clauses = asked
	if !HasCode(src) {
		return errNoTableExpression
	}
	proto, err := s.compileInput(src, name, line)
	switch {
	case errors.Is(err, ErrIncomplete), err == nil && !IsExpression(src):
		return errNoTableExpression
	case err != nil:
		return err
	}
	var expression ast.Expr
	if ret := luatext.ParseExpression(src); ret != nil {
		expression = ret.Exprs[0]
	}
	isRange := isRangeCall(expression)
	likeInput := s.JSON.Load() && chosen.isEmpty() && !isRange // unless the value is a selection
	if err := RejectDryRun(src); err != nil && likeInput {
		return err
	}
	return s.do(ctx, func(t *task) error {
		var paged stateRange
		var selected selectedRange
		switch {
		case chosen.searches():
			if chosen.clauses.Variables, err = s.copyVariables(t, argument, name, line); err != nil {
				return err
			}
			t.printed = printedInput{proto: proto, entries: command.AllEntries, lastRange: &paged}
		case likeInput:
			t.printed = printedInput{proto: proto, entries: command.AllEntries}
		case s.conf.Pretty != nil && !s.JSON.Load():
			t.printed = printedInput{proto: proto, entries: tableRowsMax, lastRange: &paged}
		case !s.JSON.Load():
			t.printed = printedInput{proto: proto, entries: tableRowsMax}
		}
		t.printed.lastSelected = &selected
		defer func() { t.printed.lastSelected = nil }()
		values, err := s.callProto(t, proto)
		if len(values) > 0 && unwrap[indexSelection](values[0]) != nil {
			values, err = Call(t.thread, t.thread.NewFunction(s.rangeSelection), values[0])
		}
		if err != nil {
			return err
		}
		v := append(values, lua.LNil)[0]
		result := &tabulated{chosen: chosen}
		switch {
		case v == selected.step:
			isRange = true
			result.listing, err = s.listSelected(t, selected, chosen)
		case likeInput:
			return s.printValues(t, values)
		case chosen.searches():
			result.listing, err = s.searchValue(t, v, isRange, chosen)
			if v == paged.step { // a limit may have left it unfinished
				paged.cursor.Close()
			}
		case isRange:
			result.listing, err = listRange(t.thread, v, paged)
		case s.conf.Pretty == nil && fieldIn(v) != nil:
			f := fieldIn(v)
			f.cursor.Close()
			if v, err = s.viewField(t.thread, f); err == nil {
				result.listing = listTable(v, chosen)
			}
		default:
			result.listing, err = s.listValue(v, chosen)
		}
		if err != nil {
			return err
		}
		if s.conf.Pretty != nil && (result.total > tableRowsMax || chosen.searches()) {
			result.caveat = s.pagingCaveat(expression)
		}
		defer s.warnOf(result)
		switch {
		case asked.Counts:
			return s.printCount(result)
		case isRange || chosen.searches():
			s.last = &lua.LUserData{Value: &result.listing}
		default:
			s.last = v
		}
		if s.JSON.Load() {
			return s.printResults([]lua.LValue{result.value(chosen)})
		}
		return s.printTable(result)
	})
}

// warnOf reports what a table may lack. It uses standard error, since programs read the table.
func (s *Session) warnOf(result *tabulated) {
	shown := result.rows
	if s.conf.Pretty != nil && !s.JSON.Load() {
		shown = shown[:min(len(shown), tableRowsMax)]
	}
	for _, line := range append(result.warnings, result.chosen.absentFrom(shown)...) {
		s.output.errorf("%s\n", line)
	}
}

// pagingCaveat returns a line for the footer if an expression calls a method that has a limit, or "".
func (s *Session) pagingCaveat(expression ast.Expr) string {
	call, ok := expression.(*ast.FuncCallExpr)
	if !ok {
		return ""
	}
	receiver, ok := call.Receiver.(*ast.IdentExpr)
	if !ok {
		return ""
	}
	o, _ := s.Object(receiver.Value)
	m, _ := o.Method(call.Method)
	if !slices.Contains(m.Params, "limit") {
		return ""
	}
	return fmt.Sprintf("%s:%s stops at its limit, so there may be more rows; see ?%[1]s.%[2]s", o.Name, m.Name)
}

func (s *Session) printTable(result *tabulated) error {
	w := luatext.Printer{Guard: luatext.TextGuard(s.sched.current.ctx)}
	if s.conf.Pretty != nil {
		w = s.conf.Pretty.Printer(tableRowsMax)
		s.results = []lua.LValue{&lua.LUserData{Value: result}}
	}
	text, err := formatTable(&w, *result)
	if err != nil {
		return err
	}
	return s.printLine(text)
}

// wholeTable formats the result of .table without truncation.
func (s *Session) wholeTable(l *lua.LState, result tabulated) (text string, err error) {
	if result.listing, err = result.whole(l); err != nil {
		return "", err
	}
	w := luatext.Printer{Colours: s.conf.Pretty.Colours, Guard: luatext.TextGuard(s.sched.current.ctx)}
	text, err = formatTable(&w, result)
	return text + "\n", err
}

// formatTable formats a heading, up to w.LinesMax rows, and a footer. A width of 0 means no limit.
// Keys and chosen fields are shown even if the lines then exceed the width.
func formatTable(w *luatext.Printer, result tabulated) (string, error) {
	if result.total == 0 {
		return w.Paint(tty.Grey, strings.TrimSpace("(0 rows)\n"+result.caveat)), nil
	}
	shown := result.rows
	if w.LinesMax > 0 {
		shown = shown[:min(len(shown), w.LinesMax)]
	}
	cells, columns := tableCells(w, shown, result.chosen.columns, result.fieldsMax())
	if w.Err != nil {
		return "", w.Err
	}
	if groupBy := result.chosen.clauses.GroupBy; groupBy != "" {
		cells[0][0].Text = luatext.Harmless(groupBy)
	}
	if result.keyless {
		for i := range cells[0][1:] {
			cells[0][i+1].Text = luatext.Harmless(result.chosen.columns[i][0].String())
		}
	}
	shortened := false
	if w.Width > 0 {
		shortened = fitCells(cells, w.Width, result.chosen.columns != nil)
	}
	if result.keyless {
		for i := range cells {
			cells[i] = cells[i][1:]
		}
		columns--
		if alignedBytes(cells)*textCopies > result.room {
			return "", errTooManyRows
		}
	}
	luatext.StyleHeading(cells)
	var lines []string
	for line := range tty.Align(cells).Rows() {
		lines = append(lines, tty.Line(line, 0, w.Colours))
	}

	footer := result.rowCount(len(shown))
	if len(cells[0]) < columns {
		footer += fmt.Sprintf(", %d of %d columns", len(cells[0]), columns)
	}
	incomplete := len(shown) != result.total || len(cells[0]) < columns || (shortened && result.keyless)
	if w.LinesMax > 0 && incomplete {
		footer += "; .page shows more"
	}
	lines = append(lines, w.Paint(tty.Grey, "("+footer+")"))
	if result.caveat != "" {
		lines = append(lines, w.Paint(tty.Grey, result.caveat))
	}
	if w.LinesMax > 0 && result.chosen.isEmpty() && result.hidesRecords() {
		lines = append(lines, w.Paint(tty.Grey, "to show the records' fields, add * or their names"))
	}
	return strings.Join(lines, "\n"), nil
}

// fieldsMax returns how many fields are shown at most. A query has chosen all its columns.
func (result tabulated) fieldsMax() int {
	if result.keyless {
		return len(result.chosen.columns)
	}
	return tableFieldsMax
}

// rowCount says how many of the rows are shown. Only a table in the state is known to be all there is.
func (result tabulated) rowCount(shown int) string {
	switch {
	case result.total == uncounted:
		return "the first " + tty.Count(shown, "row")
	case shown == result.total:
		return tty.Count(shown, "row")
	case result.readAll != nil:
		return fmt.Sprintf("%d of %d rows", shown, result.total)
	}
	return fmt.Sprintf("%d of the %d rows in this result", shown, result.total)
}

// tableCells returns a heading and the cells of each row, and the number of columns that all their
// fields would take. Values that are not tables appear in a column VALUE. Unless chosen is nil, it
// lists the fields to show.
func tableCells(w *luatext.Printer, rows []row, chosen []column, fieldsMax int) (cells [][]tty.Cell, columns int) {
	seen := map[lua.LValue]bool{}
	hasScalars := false
	for _, r := range rows {
		hasScalars = hasScalars || r.value.Type() != lua.LTTable
		luatext.AddKeys(seen, r.value)
	}
	heading := []tty.Cell{{Text: records.KeyHeading}}
	if hasScalars {
		heading = append(heading, tty.Cell{Text: records.ValueHeading})
	}
	if chosen == nil {
		for _, name := range slices.SortedFunc(maps.Keys(seen), luastd.CompareKeys) {
			chosen = append(chosen, column{name})
		}
	}
	columns = len(heading) + len(chosen)
	chosen = chosen[:min(len(chosen), fieldsMax)]
	for _, c := range chosen {
		heading = append(heading, w.TableCell(c.heading()))
	}

	cells = append(cells, heading)
	for _, r := range rows {
		line := make([]tty.Cell, len(heading))
		line[0] = w.TableCell(r.key)
		if r.value.Type() == lua.LTTable {
			fields := line[len(line)-len(chosen):]
			for i, c := range chosen {
				fields[i] = w.TableCell(c.in(r.value))
			}
		} else {
			line[1] = w.TableCell(r.value)
		}
		cells = append(cells, line)
	}
	return cells, columns
}

// fitCells shortens the longest cells until the rows fit into a width. If that is not enough, it removes
// the last columns, unless keepColumns is set. Numbers stay whole, since their first digits would mislead.
// So do keys, which often differ only at the end. It reports whether it has shortened a cell.
func fitCells(rows [][]tty.Cell, width int, keepColumns bool) (shortened bool) {
	const gap, ellipsis = 2, "..."
	// A query's keys are headed _key, or _key_1 and so on in a join.
	isKey := func(i int) bool { return i == 0 || strings.TrimRight(rows[0][i].Text, "_0123456789") == "_key" }
	columns := len(rows[0])
	widest := make([]int, columns)
	widestWhole := make([]int, columns)
	for _, row := range rows {
		for i, c := range row {
			widest[i] = max(widest[i], tty.Width(c.Text))
			if c.Right || isKey(i) {
				widestWhole[i] = max(widestWhole[i], tty.Width(c.Text))
			}
		}
	}
	fits := func(columns, cellWidth int) bool {
		total := gap * (columns - 1)
		for i := range columns {
			total += max(min(widest[i], cellWidth), widestWhole[i])
		}
		return total <= width
	}
	for !keepColumns && columns > 1 && !fits(columns, cellWidthMin) {
		columns--
	}
	cellWidth := width
	for cellWidth > cellWidthMin && !fits(columns, cellWidth) {
		cellWidth--
	}
	for r := range rows {
		rows[r] = rows[r][:columns]
		for i, c := range rows[r] {
			if !isKey(i) && !c.Right && tty.Width(c.Text) > cellWidth {
				rows[r][i].Text = tty.Cut(c.Text, cellWidth-len(ellipsis)) + ellipsis
				shortened = true
			}
		}
	}
	return shortened
}
