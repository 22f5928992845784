package importexport

// JSON has no header that could confirm the names in Options.Omit. A misspelt one would store its field, and the
// history would keep it. So no row is sent until each name has been found in one.

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

const (
	// heldBytesMax limits the rows that holdUntilOmitted reads ahead.
	heldBytesMax = 64 << 20
	// heldRowBytes is what a held row takes besides its arguments.
	heldRowBytes = 64
)

// omittedFields returns the fields of a row that Options.Omit names, and notes that it has found those names.
func (o *Options) omittedFields(row map[string]any) (fields []string) {
	for _, name := range o.Omit {
		before := len(fields)
		if _, ok := row[name]; ok {
			fields = append(fields, name)
		} else {
			for field := range row {
				if o.isSpellingOf(field, name) {
					fields = append(fields, field)
				}
			}
		}
		if len(fields) > before {
			delete(o.unseen, name)
		}
	}
	return fields
}

// isSpellingOf reports whether a field matches a name as a heading of CSV would, in any case and with spaces for
// underscores. A field that the method declares, or that has a type, goes only by its own name.
func (o *Options) isSpellingOf(field, name string) bool {
	if !strings.EqualFold(field, name) && !strings.EqualFold(strings.ReplaceAll(field, " ", "_"), name) {
		return false
	}
	isField := func(f signature.Field) bool { return f.Name == field }
	return o.Types[field] == "" && !slices.ContainsFunc(o.Declared.Resolve(o.rowParam().Type).Fields, isField)
}

// holdUntilOmitted reads ahead until each name in Options.Omit has been found, and returns all rows from the first.
func (o *Options) holdUntilOmitted(rows Rows) (Rows, error) {
	if len(o.unseen) == 0 {
		return rows, nil
	}
	var held []Row
	var end error // what followed them
	for size := 0; len(o.unseen) > 0 && end == nil && size <= heldBytesMax; {
		var row Row
		if row, end = rows(); end == nil {
			held = append(held, row)
			size += heldRowBytes + cap(row.Args)
		}
	}
	if len(o.unseen) > 0 && len(held) > 0 {
		return nil, o.unseenError(held[len(held)-1].Line, end)
	}
	return func() (Row, error) {
		switch {
		case len(held) > 0:
			row := held[0]
			held[0] = Row{}
			held = held[1:]
			return row, nil
		case end != nil:
			return Row{}, end
		}
		return rows()
	}, nil
}

// unseenError explains why no row is sent, given the position of the last that was read, and what ended the reading.
func (o *Options) unseenError(last int, end error) error {
	const prefix = "nothing was imported, because "
	name := slices.Min(slices.Collect(maps.Keys(o.unseen)))
	advice := fmt.Sprintf("correct the name, or pass --ignore %s if the field may be absent", diag.RowAltered)
	if bad, ok := errors.AsType[*RowError](end); ok {
		return fmt.Errorf(prefix+"%s %d can't be read, and no earlier row has the field %q for --omit: %w", o.unit, bad.Line, name, bad.Err)
	}
	switch {
	case end == nil:
		return fmt.Errorf(prefix+"no row in the first %d MiB, up to %s %d, has the field %q for --omit; %s", heldBytesMax>>20, o.unit, last, name, advice)
	case errors.Is(end, io.EOF):
		return fmt.Errorf(prefix+"no row has the field %q for --omit; %s", name, advice)
	}
	return end
}
