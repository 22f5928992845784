package past

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/luafsm"
)

// BlamedCall is the JSON form of a call that changed a path.
type BlamedCall struct {
	Index     uint64 `json:"index"`
	Clock     int64  `json:"clock_ms"`
	Path      string `json:"path,omitempty"`      // the path or its changed descendant; empty if several changed
	Value     *any   `json:"value,omitempty"`     // the value after the call
	Migration bool   `json:"migration,omitempty"` // the tick ran a migration step, not a timer
	luatext.LogCommand
	Values  []BlamedValue `json:"values"`
	Omitted int           `json:"values_left_out,omitempty"`
}

// A BlamedValue is a location that a call changed.
type BlamedValue struct {
	Path  string `json:"path"`
	Value *any   `json:"value,omitempty"` // missing if it is too large
	text  string
}

// blamedOf decodes a change at or below the given state path.
func blamedOf(place string, c history.Changed) (b BlamedCall, err error) {
	b = BlamedCall{Index: c.Index, Clock: c.Clock, Omitted: c.Omitted}
	if b.LogCommand, err = luatext.DecodeLogCommand(c.Command); err != nil {
		return b, err
	}
	b.Migration = c.Migrated && b.Kind == "tick"
	if t := c.Timer; t != nil {
		if b.LogCommand, err = luatext.DecodeLogCommand(command.AppendCall(nil, 0, 0, t.Object, t.Method, t.Args)); err != nil {
			return b, err
		}
		b.Kind = command.Tick.String()
	}
	for _, write := range c.Writes {
		where, text, plain, err := luatext.PlaceValue(place, write.Path, write.Value)
		if err != nil {
			return b, err
		}
		value := BlamedValue{where, &plain, text}
		if write.TooLarge {
			value = BlamedValue{where, nil, "(too large to show)"}
		}
		b.Values = append(b.Values, value)
	}
	if len(b.Values) == 1 && b.Values[0].Value != nil {
		b.Path, b.Value = b.Values[0].Path, b.Values[0].Value
	}
	return b, nil
}

// ValuesText returns the first few values, for one line. JSON has more.
func (b BlamedCall) ValuesText() string {
	const shown = 8
	var parts []string
	for _, v := range b.Values[:min(len(b.Values), shown)] {
		parts = append(parts, v.Path+" = "+v.text)
	}
	if more := len(b.Values) - len(parts) + b.Omitted; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}

// A BlameResult has the calls that changed a path, newest first.
type BlameResult struct {
	Calls   []BlamedCall
	Notes   []string // why there are no more
	Stopped error    // corruption or Ctrl-C, after some calls were found
}

// FindBlame returns the last n calls, up to index upTo, that changed the given state path.
func (p *History) FindBlame(ctx context.Context, place string, upTo uint64, n int) (BlameResult, error) {
	result := BlameResult{Calls: []BlamedCall{}}
	o, err := luatext.WatchPlace(place)
	if err != nil {
		return result, err
	}
	encoded, err := client.EncodeArgs(o.Path...)
	if err != nil {
		return result, err
	}
	path, err := luafsm.DecodePath(encoded)
	if err != nil {
		return result, err
	}
	found, err := p.Blame(ctx, o.Object, path, upTo, n)
	var missing *history.MissingError
	if errors.As(err, &missing) {
		err = nil
	}
	if err != nil && len(found) == 0 {
		return result, err
	}
	result.Stopped = err
	for _, c := range found {
		b, err := blamedOf(place, c)
		if err != nil {
			return result, fmt.Errorf("command at index %d: %w", c.Index, err)
		}
		result.Calls = append(result.Calls, b)
	}
	note := func(format string, args ...any) { result.Notes = append(result.Notes, fmt.Sprintf(format, args...)) }
	if len(found) == 0 {
		exists, err := p.Exists(ctx, o.Object, path, upTo)
		if err != nil {
			return result, err
		}
		if !exists {
			note("%s does not exist at index %d", place, upTo)
		}
	}
	switch last, _ := p.Last(); {
	case missing != nil:
		note("earlier calls are unavailable: %v", missing)
	case len(found) == 0 && p.Migrating:
		note("no call changed %s before the migration", place)
	case len(found) == 0 && upTo < last:
		note("no call has changed %s up to index %d", place, upTo)
	case len(found) == 0:
		note("no call has changed %s up to index %d, where this node's log ends", place, last)
	}
	return result, nil
}
