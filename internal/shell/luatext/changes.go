package luatext

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// A ChangedPlace is a state path with its old and new values.
type ChangedPlace struct {
	Path string `json:"path"`          // in Lua notation, with control characters and invalid UTF-8 escaped
	Old  *any   `json:"old,omitempty"` // nil if too large
	New  *any   `json:"new,omitempty"`

	OldTooLarge bool `json:"old_too_large,omitempty"`
	NewTooLarge bool `json:"new_too_large,omitempty"`

	field         string // the start of Path: the object, and its field
	before, after string
}

// Values formats the change as "old -> new".
func (c *ChangedPlace) Values() string { return c.before + " -> " + c.after }

// clipContextBytes is how much of their common start two clipped values show at least.
const clipContextBytes = 40

// clippedPair shortens two values. It drops their common start if that would hide the first difference.
func clippedPair(before, after string) (string, string) {
	before = Harmless(before)
	after = Harmless(after)
	isClipped := max(len(before), len(after)) > ExplainTextMax
	common := 0
	for common < min(len(before), len(after)) && before[common] == after[common] {
		common++
	}
	if isClipped && before != after && common > ExplainTextMax-clipContextBytes {
		dropped := len(clipText(before, common-clipContextBytes))
		before = "..." + before[dropped:]
		after = "..." + after[dropped:]
	}
	return Clipped(before), Clipped(after)
}

// ChangedPlaces decodes the changes reported by the state machine.
func ChangedPlaces(changes []command.Changed) (places []ChangedPlace, err error) {
	for _, c := range changes {
		keys, err := DecodeValues(c.Path)
		if err != nil || len(keys) == 0 {
			return nil, fmt.Errorf("invalid path in a state change: %w", err)
		}
		p := ChangedPlace{Path: Harmless(lua.LVAsString(keys[0]) + PathText(keys[1:])), OldTooLarge: c.Old.TooLarge, NewTooLarge: c.New.TooLarge}
		p.field = Harmless(lua.LVAsString(keys[0]) + PathText(keys[1:min(len(keys), 2)]))
		if p.before, p.Old, err = seen(c.Old); err != nil {
			return nil, err
		}
		if p.after, p.New, err = seen(c.New); err != nil {
			return nil, err
		}
		p.before, p.after = clippedPair(p.before, p.after)
		places = append(places, p)
	}
	return places, nil
}

// PlaceValue decodes a state value for display. The place argument is a path in text form,
// and path is a msgpack array of keys below it. The results are the full path, the value as
// text (possibly truncated), and the value in a form suitable for JSON.
func PlaceValue(place string, path, value []byte) (where, text string, plain any, err error) {
	keys, err := DecodeValues(path)
	if err != nil {
		return "", "", nil, err
	}
	text, v, err := seen(command.Seen{Value: value})
	if err != nil {
		return "", "", nil, err
	}
	return Harmless(place + PathText(keys)), Clipped(text), *v, nil
}

// ResultText formats an encoded result for display.
func ResultText(result []byte) string {
	var x Explanation
	if err := x.result(result); err != nil {
		return err.Error()
	}
	return strings.TrimLeft(x.sections[0].lines[0], " ")
}

// ResultTexts is ResultText for two results that are compared. If both are errors, and they raise
// different values, it adds those.
func ResultTexts(a, b []byte) (string, string) {
	first, second := raisedSuffix(a), raisedSuffix(b)
	if first == second || first == "" || second == "" {
		first, second = "", ""
	}
	return ResultText(a) + first, ResultText(b) + second
}

// raisedSuffix returns a suffix that says what an encoded result raises. It returns "" if that is no
// error, or if its text already shows the value.
func raisedSuffix(result []byte) string {
	d := codec.NewDecoder(result)
	r, err := command.DecodeResult(&d)
	if err != nil || r.Code == command.CodeOK || strings.HasPrefix(r.Message, noMessage) {
		return ""
	}
	if text, _, err := seen(command.Seen{Value: r.Value}); err == nil && r.Value != nil {
		return "; raises " + Clipped(text)
	}
	return "; raises a string"
}

// seen decodes a state value into its whole text and its JSON form.
func seen(v command.Seen) (string, *any, error) {
	if v.TooLarge {
		return tooLargeToShow, nil, nil
	}
	value := lua.LValue(lua.LNil)
	if v.Value != nil {
		d := codec.NewDecoder(v.Value)
		var err error
		if value, err = decodeValue(&d, 0); err != nil {
			return "", nil, err
		}
	}
	plain := plainOrText(value)
	return Format(value), &plain, nil
}

// Clipped makes text harmless, and shortens it to what an explanation shows.
func Clipped(text string) string {
	if text = Harmless(text); len(text) <= ExplainTextMax {
		return text
	}
	start := clipText(text, ExplainTextMax)
	return start + "... (" + tty.Count(len(text)-len(start), "more byte") + ")"
}
