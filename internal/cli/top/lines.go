package top

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

// Layout describes the screen on which a View is rendered.
type Layout struct {
	Height  int // 0 for unlimited
	Width   int // 0 for unlimited
	Colours bool
	Footer  string // the last line; used only if Height is set
	Error   string // why the last refresh failed
}

// Lines renders the view as lines of text.
func (v *View) Lines(l Layout) []string {
	lines := v.head(&l)
	tables := [][]string{
		l.table(v.nodeRows()),
		l.table(v.callRows()),
		l.table(v.timerRows()),
		l.table(sampleRows("SLOWEST IN THE LAST MINUTE", v.Slowest, false)),
		l.table(sampleRows("RECENT FAILURES", v.Failed, true)),
	}
	if l.Height > 0 {
		room := l.Height - len(lines)
		if l.Footer != "" {
			room--
		}
		shareLines(tables, room)
	}
	for _, t := range tables {
		if len(t) > 0 {
			lines = append(append(lines, ""), t...)
		}
	}
	if l.Height > 0 {
		if l.Footer != "" {
			for len(lines) < l.Height-1 {
				lines = append(lines, "")
			}
			lines = append(lines[:max(l.Height-1, 0)], l.line(tty.Cell{Text: l.Footer, Colour: tty.Grey}))
		}
		lines = lines[:min(len(lines), l.Height)]
	}
	return lines
}

// tableLinesMin is the minimum height of a table: a blank line, the heading and one row. A
// table that does not fit is omitted.
const tableLinesMin = 3

// shareLines truncates the tables to fit the available lines, counting a blank line before
// each table. It allocates lines in three passes over the tables. Each table first gets the
// minimum, then up to half of the remaining lines, and finally as many as are left.
func shareLines(tables [][]string, room int) {
	given := make([]int, len(tables))
	give := func(i, most int) {
		n := min(len(tables[i])+1-given[i], most)
		given[i] += n
		room -= n
	}
	for i := range tables {
		if len(tables[i]) > 0 && room >= tableLinesMin {
			give(i, tableLinesMin)
		}
	}
	for _, part := range []int{2, 1} {
		for i := range tables {
			if given[i] > 0 {
				give(i, room/part)
			}
		}
	}
	for i := range tables {
		tables[i] = tables[i][:max(given[i]-1, 0)]
	}
}

func (v *View) head(l *Layout) []string {
	health := tty.Cell{Text: string(v.Health), Colour: map[client.Health]string{client.Healthy: tty.Green, client.Degraded: tty.Yellow, client.Unhealthy: tty.Red}[v.Health]}
	leader := tty.Cell{Text: "leader " + v.Leader, Colour: tty.Bold}
	if v.Leader == "" {
		leader = tty.Cell{Text: "no leader", Colour: tty.Red}
	}
	first := []tty.Cell{health, {Text: ": "}, leader,
		{Text: fmt.Sprintf(", term %d, voters %d, failures tolerated %d", v.Term, v.Voters, v.Tolerates)}}
	second := []tty.Cell{{Text: fmt.Sprintf("cluster %.8s, commit %d", v.Cluster, v.Index.Commit)}}
	if v.Cluster == "" {
		second = []tty.Cell{{Text: "cluster not bootstrapped yet"}}
	}
	if v.Seconds > 0 {
		second = append(second, tty.Cell{Text: fmt.Sprintf(", %s calls/s, ", rate(v.CallsPerSecond))}, failing(v.FailedPerSecond, " failed/s"),
			tty.Cell{Text: fmt.Sprintf(", p50 %s ms, p99 %s ms", millis(v.P50Ms), millis(v.P99Ms))})
	}
	lines := []string{l.line(first...), l.line(second...)}
	if l.Error != "" {
		lines = append(lines, l.line(tty.Cell{Text: "no response: " + l.Error, Colour: tty.Red}))
	}
	return lines
}

func failing(perSecond float64, unit string) tty.Cell {
	c := tty.Cell{Text: rate(perSecond) + unit, Right: true}
	if perSecond > 0 {
		c.Colour = tty.Red
	}
	return c
}

func rate(v float64) string {
	if v == 0 || v >= 10 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.1f", v)
}

func millis(v *float64) string {
	switch {
	case v == nil:
		return "-"
	case *v >= 100:
		return fmt.Sprintf("%.0f", *v)
	case *v >= 10:
		return fmt.Sprintf("%.1f", *v)
	}
	return fmt.Sprintf("%.2f", *v)
}

func heading(names ...string) []tty.Cell {
	row := make([]tty.Cell, len(names))
	for i, n := range names {
		text, right := strings.CutPrefix(n, ">")
		row[i] = tty.Cell{Text: text, Colour: tty.Bold, Right: right}
	}
	return row
}

func number(n uint64) tty.Cell { return tty.Cell{Text: fmt.Sprint(n), Right: true} }

// rates returns the cells for r, or dashes if the rate is unknown.
func (v *View) rates(r Rate, known bool) []tty.Cell {
	if !known || v.Seconds == 0 {
		dash := tty.Cell{Text: "-", Right: true}
		return []tty.Cell{dash, dash, dash, dash}
	}
	return []tty.Cell{{Text: rate(r.CallsPerSecond), Right: true}, failing(r.FailedPerSecond, ""),
		{Text: millis(r.P50Ms), Right: true}, {Text: millis(r.P99Ms), Right: true}}
}

func (v *View) nodeRows() [][]tty.Cell {
	rows := [][]tty.Cell{heading("NODE", "ROLE", ">TERM", ">APPLIED", ">LAG", ">CALLS/S", ">FAILED/S", ">P50 MS", ">P99 MS", "HEALTH")}
	for i, n := range v.Nodes {
		// Nodes with the same name are adjacent; add their ids, as render.WriteStatus does.
		name := tty.Cell{Text: n.Name}
		if (i > 0 && v.Nodes[i-1].Name == n.Name) || (i+1 < len(v.Nodes) && v.Nodes[i+1].Name == n.Name) {
			name.Text += " " + n.ID
		}
		if n.Role == "leader" {
			name.Colour = tty.Bold
		}
		health := tty.Cell{Text: "ok", Colour: tty.Green}
		if n.Trouble != "" {
			health = tty.Cell{Text: n.Trouble, Colour: tty.Red}
		}
		if !n.Alive {
			dash := tty.Cell{Text: "-", Right: true}
			row := append([]tty.Cell{name, {Text: n.Role}, dash, dash, dash}, v.rates(n.Rate, false)...)
			rows = append(rows, append(row, health))
			continue
		}
		lag := number(n.Lag)
		if n.Lag > 0 {
			lag.Colour = tty.Yellow
		}
		row := append([]tty.Cell{name, {Text: n.Role}, number(n.Term), number(n.Applied), lag}, v.rates(n.Rate, n.Counts)...)
		rows = append(rows, append(row, health))
	}
	return rows
}

func (v *View) callRows() [][]tty.Cell {
	rows := [][]tty.Cell{heading("OBJECT", "METHOD", ">CALLS/S", ">FAILED/S", ">P50 MS", ">P99 MS", ">CALLS", ">FAILED")}
	for _, m := range v.Calls {
		object, method := names(m.Object, m.Method)
		row := append([]tty.Cell{{Text: object}, {Text: method}}, v.rates(m.Rate, true)...)
		rows = append(rows, append(row, number(m.Calls), number(m.Failed)))
	}
	if len(v.Calls) == 0 {
		why := "no calls yet"
		if !slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Counts }) {
			why = "the nodes are not ready"
		}
		rows = append(rows, []tty.Cell{{Text: why, Colour: tty.Grey}})
	}
	return rows
}

func (v *View) timerRows() [][]tty.Cell {
	if len(v.Timers) == 0 {
		return nil
	}
	rows := [][]tty.Cell{heading("TIMERS", ">CALLS/S", ">FAILED/S", ">CPU %", ">CALLS", ">FAILED", ">CPU S")}
	for _, t := range v.Timers {
		name, method := names(t.Object, t.Method)
		if method != "" {
			name += ":" + method
		}
		rates := []tty.Cell{{Text: rate(t.CallsPerSecond), Right: true}, failing(t.FailedPerSecond, ""), {Text: rate(100 * t.CPU), Right: true}}
		if !t.hasRates {
			rates = slices.Repeat([]tty.Cell{{Text: "-", Right: true}}, len(rates))
		}
		total := tty.Cell{Text: fmt.Sprintf("%.2f", t.CPUSeconds), Right: true}
		rows = append(rows, slices.Concat([]tty.Cell{{Text: name}}, rates, []tty.Cell{number(t.Calls), number(t.Failed), total}))
	}
	return rows
}

// names returns display names for an object and method, with placeholders for empty ones.
func names(object, method string) (string, string) {
	switch {
	case object == "" && method == "":
		return "(others)", ""
	case method == "":
		return object, "(fields)"
	}
	return object, method
}

func sampleRows(title string, samples []Sample, failed bool) [][]tty.Cell {
	if len(samples) == 0 {
		return nil
	}
	rows := [][]tty.Cell{heading(title, "NODE", ">MS", ">AGO", "RESULT")}
	for _, s := range samples {
		object, method := names(s.Object, s.Method)
		ended := tty.Cell{Text: s.Code}
		if s.Code != "ok" {
			ended.Colour = tty.Red
		}
		if failed && s.Message != "" {
			ended.Text += ": " + s.Message
		}
		rows = append(rows, []tty.Cell{{Text: object + ":" + method}, {Text: s.Node}, {Text: millis(&s.Ms), Right: true},
			{Text: fmt.Sprintf("%.0fs", s.SecondsAgo), Right: true}, ended})
	}
	return rows
}

func (l *Layout) table(rows [][]tty.Cell) (lines []string) {
	for _, row := range rows {
		clean(row)
	}
	for row := range tty.Align(rows).Rows() {
		lines = append(lines, l.line(row...))
	}
	return lines
}

func (l *Layout) line(cells ...tty.Cell) string {
	clean(cells)
	return tty.Line(cells, l.Width, l.Colours)
}

// clean replaces control characters in cells, which may hold untrusted text.
func clean(cells []tty.Cell) {
	for i := range cells {
		cells[i].Text = tty.Clean(cells[i].Text)
	}
}
