package records

import (
	"errors"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// These are the fields of a group.
const (
	CountField = "count"
	GroupField = "value"
)

// A Group is the matches for which the expression of "count by" has one value, which may be nil.
type Group struct {
	Value lua.LValue
	Count int
}

// groups counts matches by value. Tables with equal content are one value.
type groups struct {
	list      []Group
	positions map[string]int // in list, by encoded value
}

func (g *groups) add(value lua.LValue) error {
	encoded, err := luatext.Encoder{}.Value(nil, value, GroupField, 0)
	if err != nil {
		return errors.New("only plain data can be counted")
	}
	position, known := g.positions[string(encoded)]
	if !known {
		position = len(g.list)
		g.positions[string(encoded)] = position
		g.list = append(g.list, Group{Value: luatext.ValidValue(encoded)}) // a substring would retain its whole field
	}
	g.list[position].Count++
	return nil
}

// checkGroupOrder refuses a sort key that groups don't have.
func (c Clauses) checkGroupOrder() error {
	for _, key := range c.order {
		if key.source != CountField && key.source != c.GroupBy {
			return clierr.Usagef("these groups can be sorted only by %s or by %s", CountField, c.GroupBy)
		}
	}
	return nil
}

// Groups returns the groups of a search that has ended: in the order of its clauses, and otherwise the
// largest first.
func (s *Search) Groups() []Group {
	list := s.groups.list
	order := append(slices.Clone(s.clauses.order), sortKey{source: CountField, descending: true}, sortKey{})
	slices.SortStableFunc(list, func(a, b Group) int {
		for _, key := range order {
			if n := key.compare(a.sortValue(key), b.sortValue(key)); n != 0 {
				return n
			}
		}
		return 0
	})
	if s.clauses.Limit > 0 {
		list = list[:min(len(list), s.clauses.Limit)]
	}
	return list
}

func (g Group) sortValue(key sortKey) lua.LValue {
	if key.source == CountField {
		return lua.LNumber(g.Count)
	}
	return sortable(g.Value)
}
