package shell

// This file implements the clauses "count" and "count by" of .table.

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// groupRows returns a record for each group.
func groupRows(list []records.Group) (rows []row) {
	for _, one := range list {
		record := luatext.SizedTable(0, 2)
		luatable.Set(record, lua.LString(records.CountField), lua.LNumber(one.Count))
		if one.Value != lua.LNil {
			luatable.Set(record, lua.LString(records.GroupField), one.Value)
		}
		rows = append(rows, row{one.Value, record})
	}
	return rows
}

// printCount prints the number of matches, or their groups. As a value, those are a list of records,
// since a pair can't begin with nil.
func (s *Session) printCount(result *tabulated) error {
	if result.chosen.clauses.GroupBy == "" {
		s.last = lua.LNumber(result.total)
		if result.caveat != "" {
			result.warnings = append(result.warnings, result.caveat)
		}
		return s.printResults([]lua.LValue{s.last})
	}
	groups := luatext.SizedTable(len(result.rows), 0)
	luatext.SetForm(groups, luatext.EmptyList)
	for i, r := range result.rows {
		luatable.SetItem(groups, i+1, r.value)
	}
	s.last = groups
	result.chosen.columns = []column{{lua.LString(records.CountField)}}
	if s.JSON.Load() {
		return s.printResults([]lua.LValue{groups})
	}
	return s.printTable(result)
}
