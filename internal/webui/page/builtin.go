package page

// The console knows what some fields of the built-in objects mean.

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// bookkeeping has the fields that a built-in object keeps in a documented table for its own use. They are written
// like builtin.Object.Times.
var bookkeeping = map[string][]string{
	ledger.Name: ledger.InternalColumns,
}

// presentBuiltIn marks the times in a grid of a built-in object, and removes its bookkeeping. It returns the number of
// rows that it has removed.
func (c *Console) presentBuiltIn(ctx context.Context, object string, path command.Path, g *grid) (removed int, err error) {
	name, err := c.builtInAt(ctx, object, path)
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

// builtInAt returns the name of an object's built-in kind, or "" if the console knows nothing about the path.
func (c *Console) builtInAt(ctx context.Context, object string, path command.Path) (string, error) {
	if len(path) == 0 || !isKnownTable(stringOf(path[0])) { // which spares most polls a query
		return "", nil
	}
	_, o, err := c.catalog.object(ctx, c.client, object)
	return builtInName(o), err
}

// timesOf tells a search which fields of its records presentBuiltIn marks as times.
func (c *Console) timesOf(ctx context.Context, q searchQuery) (records.Times, error) {
	path, err := q.keys()
	if err != nil {
		return records.Times{}, err
	}
	name, err := c.builtInAt(ctx, q.Object, path)
	if err != nil || name == "" {
		return records.Times{}, err
	}
	zone, err := time.LoadLocation(q.Zone)
	if err != nil { // all else can still be searched, and a comparison with a date fails
		return records.Times{}, nil
	}
	isTime := func(fields []string) bool {
		at := path.With(nil) // in any row
		for _, field := range fields {
			at = at.With(codec.AppendString(nil, field))
		}
		return matchesPath(builtin.Named(name).Times, at)
	}
	return records.Times{IsTime: isTime, Zone: zone}, nil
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
