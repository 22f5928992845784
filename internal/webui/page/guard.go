package page

// A key identifies a record, so under one only the edited value must stay the same. A position in a list does not,
// since the list may shift. So an edit also guards each list item on its path:
//
//   - The record, which is the innermost table that is an item of a list or of a declared map, must stay the same
//     as a whole. Nothing in the data tells a number that counts from one that identifies.
//   - It only has to keep its names, which are its strings and its field id, if it has an id or if its user says so.
//   - The same goes for an item around the record, where a field name counts like an id. Any other string may be a
//     status, which the next item takes over.
//   - An item that is too large to compare must keep its names instead, and its list must keep its length.
//   - Names count only if no other item of the list has them. Otherwise the item's numbers and booleans are added,
//     and if those don't tell it apart either, it is compared as a whole.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// pinBytesMax limits the entry that a pin compares, since pins are in the source of an edit.
const pinBytesMax = 128

const (
	idField   = "id"
	nameField = "name"
)

// chooseGuard returns the pins for a path, and the index of the step whose whole value must stay the same.
func (c *Console) chooseGuard(ctx context.Context, steps []step, value []byte, byNames bool) (pins []string, whole int, err error) {
	last := len(steps) - 1
	record := recordOf(steps, value)
	for i, s := range steps[:last] {
		if !s.inList() && (i != record || len(pins) == 0) {
			continue
		}
		entries, err := c.firstEntries(ctx, s.object, s.path)
		if err != nil {
			return nil, 0, err
		}
		_, err = c.comparableValue(ctx, s)
		if err != nil && !errors.Is(err, errLargeTable) {
			return nil, 0, err
		}
		isSmall := err == nil
		namesSuffice := byNames || slices.ContainsFunc(entries, isID) || (i != record && slices.ContainsFunc(entries, isName))
		if isSmall && !namesSuffice {
			return pins, i, nil
		}
		if !s.inList() {
			continue
		}
		found, err := c.identify(ctx, s, entries)
		switch {
		case err != nil:
			return nil, 0, err
		case found != nil && namesSuffice:
			pins = append(pins, found...)
		case isSmall:
			return pins, i, nil
		case found != nil, s.length == 1:
			pins = append(pins, fmt.Sprintf("#%s == %d", s.table, s.length))
			pins = append(pins, found...)
		default:
			return nil, 0, errors.New(s.target + " is too large to compare, and no field tells it from the other items of its list; use 'syncsh exec'")
		}
	}
	return pins, last, nil
}

// recordOf returns the index of the step that leads to the record, or -1. The value may be the record, also one that is added.
func recordOf(steps []step, value []byte) int {
	for i, s := range slices.Backward(steps) {
		isEntry := s.inList() || s.inMap
		switch {
		case i < len(steps)-1, kindOf(value) == kindTable:
		case isNil(value):
			isEntry = s.inMap || kindOf(s.key()) == kindNumber
		default:
			isEntry = false
		}
		if isEntry {
			return i
		}
	}
	return -1
}

// identify returns Lua conditions that hold for an item, and for no other one of its list, or else nil.
func (c *Console) identify(ctx context.Context, s step, entries []command.Entry) ([]string, error) {
	fields := slices.DeleteFunc(slices.Clone(entries), func(e command.Entry) bool { return !isPinnable(e) })
	names := slices.DeleteFunc(slices.Clone(fields), func(e command.Entry) bool { return kindOf(e.Value) != kindString && !isID(e) })
	for _, chosen := range [][]command.Entry{names, fields} {
		if len(chosen) == 0 {
			continue
		}
		if unique, err := c.isUnique(ctx, s, chosen); err != nil || unique {
			return pinsOf(s.target, chosen), err
		}
	}
	return nil, nil
}

func isPinnable(e command.Entry) bool {
	return e.Value != nil && kindOf(e.Value) != kindTable && !hasNaN(e.Value) && len(e.Key)+len(e.Value) <= pinBytesMax
}

func isID(e command.Entry) bool { return stringOf(e.Key) == idField && isPinnable(e) }

func isName(e command.Entry) bool {
	return stringOf(e.Key) == nameField && isPinnable(e) && kindOf(e.Value) == kindString
}

func pinsOf(item string, fields []command.Entry) (pins []string) {
	for _, e := range fields {
		pins = append(pins, item+indexOf(e.Key)+" == "+literalOf(e.Value))
	}
	return pins
}

// isUnique reports whether exactly one item of a step's list has the given fields. It returns false for a list that
// is too long for a query to search.
func (c *Console) isUnique(ctx context.Context, s step, fields []command.Entry) (bool, error) {
	const count = `local list = %s local n = 0 for _, item in ipairs(list) do if type(item) == "table" and %s then n = n + 1 end end return n`
	chunk := fmt.Sprintf(count, s.table, strings.Join(pinsOf("item", fields), " and "))
	r, err := c.client.Exec(ctx, wire.OpQuery, wire.Linearizable, command.AppendExecQuery(nil, command.ExecReadOnly, chunk, nil))
	if client.CodeOf(err) == client.CodeBudget {
		return false, nil
	}
	return slices.Equal(resultsOf(r.Values), []string{"1"}), err
}
