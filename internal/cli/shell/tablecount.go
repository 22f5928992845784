package shell

// This file implements the clauses "count" and "count by" of .table.

import (
	"errors"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/shell/luatable"
)

// These are the fields of a group.
const (
	countField = "count"
	groupField = "value"
)

// A group is the matches for which the expression of "count by" has one value, which may be nil.
type group struct {
	value lua.LValue
	count int
}

// groups counts matches by value. Tables with equal content are one value.
type groups struct {
	list      []group
	positions map[string]int // in list, by encoded value
}

func (g *groups) add(value lua.LValue) error {
	encoded, err := encoder{}.value(nil, value, groupField, 0)
	if err != nil {
		return errors.New("only plain data can be counted")
	}
	position, known := g.positions[string(encoded)]
	if !known {
		position = len(g.list)
		g.positions[string(encoded)] = position
		g.list = append(g.list, group{value: validValue(encoded)}) // a substring would retain its whole field
	}
	g.list[position].count++
	return nil
}

// checkGroupOrder refuses a sort key that groups don't have.
func (c clauses) checkGroupOrder() error {
	for _, key := range c.order {
		if key.source != countField && key.source != c.groupBy {
			return clierr.Usagef("these groups can be sorted only by %s or by %s", countField, c.groupBy)
		}
	}
	return nil
}

// rows returns the groups in the order of the clauses, and otherwise the largest first.
func (g *groups) rows(c clauses) (rows []row) {
	order := append(slices.Clone(c.order), sortKey{source: countField, descending: true}, sortKey{})
	slices.SortStableFunc(g.list, func(a, b group) int {
		for _, key := range order {
			if n := key.compare(a.sortValue(key), b.sortValue(key)); n != 0 {
				return n
			}
		}
		return 0
	})
	for _, one := range g.list {
		if c.limit > 0 && len(rows) == c.limit {
			break
		}
		record := sizedTable(0, 2)
		luatable.Set(record, lua.LString(countField), lua.LNumber(one.count))
		if one.value != lua.LNil {
			luatable.Set(record, lua.LString(groupField), one.value)
		}
		rows = append(rows, row{one.value, record})
	}
	return rows
}

func (g group) sortValue(key sortKey) lua.LValue {
	if key.source == countField {
		return lua.LNumber(g.count)
	}
	return sortable(g.value)
}

// printCount prints the number of matches, or their groups. As a value, those are a list of records,
// since a pair can't begin with nil.
func (s *Session) printCount(result *tabulated) error {
	if result.chosen.clauses.groupBy == "" {
		s.last = lua.LNumber(result.total)
		if result.caveat != "" {
			result.warnings = append(result.warnings, result.caveat)
		}
		return s.printResults([]lua.LValue{s.last})
	}
	records := sizedTable(len(result.rows), 0)
	setForm(records, emptyList)
	for i, r := range result.rows {
		luatable.SetItem(records, i+1, r.value)
	}
	s.last = records
	result.chosen.columns = []column{{lua.LString(countField)}}
	if s.JSON.Load() {
		return s.printResults([]lua.LValue{records})
	}
	return s.printTable(result)
}
