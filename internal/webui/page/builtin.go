package page

// The console knows what some fields of the built-in objects mean.

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
)

// bookkeeping has the fields that a built-in object keeps in a documented table for its own use. They are written
// like builtin.Object.Times.
var bookkeeping = map[string][]string{
	"ledger": {"payments.*.r1", "payments.*.r2", "payments.*.prior", "payments.*.prior_to", "payments.*.replaces"},
}

// presentBuiltIn marks the times in a grid of a built-in object, and removes its bookkeeping. It returns the number of
// rows that it has removed.
func (c *Console) presentBuiltIn(ctx context.Context, object string, path command.Path, g *grid) (removed int, err error) {
	if len(path) == 0 || !isKnownTable(stringOf(path[0])) { // which spares most polls a query
		return 0, nil
	}
	_, o, err := c.catalog.object(ctx, c.client, object)
	name := builtInName(o)
	if err != nil || name == "" {
		return 0, err
	}
	times, hidden := builtin.Named(name).Times, bookkeeping[name]
	rows := len(g.Rows)
	g.Rows = slices.DeleteFunc(g.Rows, func(r row) bool { return matchesPath(hidden, path.With(r.encoded)) })
	for _, r := range g.Rows {
		if matchesPath(times, path.With(r.encoded)) {
			markTime(r.Value)
		}
	}
	for i, column := range slices.Backward(slices.Clone(g.Columns)) {
		field := path.With(nil).With(column.encoded) // in any row
		isHidden := matchesPath(hidden, field)
		if isHidden {
			g.Columns = slices.Delete(g.Columns, i, i+1)
		}
		for j := range g.Rows {
			switch r := &g.Rows[j]; {
			case r.Cells == nil:
			case isHidden:
				r.Cells = slices.Delete(r.Cells, i, i+1)
			case matchesPath(times, field):
				markTime(r.Cells[i])
			}
		}
	}
	return rows - len(g.Rows), nil
}

// isKnownTable reports whether any built-in object keeps times or bookkeeping in a field with the given name.
func isKnownTable(name string) bool {
	isInside := func(pattern string) bool { return strings.HasPrefix(pattern, name+".") }
	for _, byObject := range []map[string][]string{builtin.Times(), bookkeeping} {
		for _, patterns := range byObject {
			if slices.ContainsFunc(patterns, isInside) {
				return true
			}
		}
	}
	return false
}

// matchesPath reports whether a path has one of the patterns, in which * stands for any key.
func matchesPath(patterns []string, path command.Path) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return slices.EqualFunc(strings.Split(pattern, "."), path, func(name string, key []byte) bool { return name == "*" || name == stringOf(key) })
	})
}

// markTime marks a cell that has Unix seconds. The cell may be nil.
func markTime(c *cell) {
	if c == nil {
		return
	}
	if seconds, err := strconv.ParseFloat(c.Text, 64); err == nil && seconds > 0 && seconds < 1e11 {
		c.Time = 1000 * seconds
	}
}
