package records

import (
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// The errors of CutClauses.
var (
	ErrTableClause = &clierr.UsageError{Text: `after |, .table takes 'where CONDITION', 'count [by FIELD]', 'sort FIELD [desc], ...' or 'limit N', each once, as in '.table shop.orders | where total > 5000 | sort total desc | limit 10'`}
	ErrClauseOrder = &clierr.UsageError{Text: `the clauses of .table apply in the order where, count, sort, limit; write them so`}
	ErrAfterCount  = &clierr.UsageError{Text: `count gives one number, so it must be the last clause; for groups, write 'count by FIELD'`}
	ErrTableLimit  = &clierr.UsageError{Text: `limit requires a whole number from 1 to 1000000000`}
)

// sqlOnly lists the clauses for which .table points to SQL.
var sqlOnly = []string{"sum", "avg", "min", "max", "group", "join", "distinct"}

// LimitMax is the largest limit of a search. Twice as much still fits an int.
const LimitMax = 1_000_000_000

// Clauses are what follows the first | in the argument of .table. Their texts are sources of a recordExpr.
type Clauses struct {
	filter  string
	Counts  bool
	GroupBy string
	order   []sortKey // of the groups, if there are any
	Limit   int       // 0 for none

	Variables map[string]lua.LValue // the value of each $name, by that spelling
	times     Times
}

type sortKey struct {
	source     string
	descending bool
}

func (k sortKey) isExpression() bool {
	code, _ := variablesAsNames(k.source)
	return luatext.ParseExpression(code) != nil
}

// IsEmpty reports whether there is no clause.
func (c Clauses) IsEmpty() bool { return c.filter == "" && !c.Counts && c.order == nil && c.Limit == 0 }

// CutClauses cuts the clauses from the argument of .table. Lua has no operator |.
func CutClauses(argument string) (rest string, c Clauses, err error) {
	parts := luatext.CodeOf(argument).Split("|")
	for _, clause := range parts[1:] {
		if err := c.add(clause); err != nil {
			return "", c, err
		}
	}
	return parts[0].Source, c, nil
}

// add parses a clause. It refuses an order that reads as another question, such as a sort after a limit.
func (c *Clauses) add(clause luatext.Code) error {
	if len(clause.Tokens) == 0 {
		return ErrTableClause
	}
	word := clause.Tokens[0].Text
	operand := clause.TextFrom(1)
	switch {
	case slices.Contains(sqlOnly, word):
		return clierr.Usagef(".table has no '%s'; use SQL, as in 'select status, sum(total) from shop.orders group by 1;'", word)
	case c.Counts && c.GroupBy == "":
		return ErrAfterCount
	case c.Limit > 0, word == "where" && c.Counts, word == "count" && c.order != nil:
		return ErrClauseOrder
	case word == "count" && !c.Counts:
		c.Counts = true
		c.GroupBy = clause.TextFrom(2)
		if operand != "" && (clause.Tokens[1].Text != "by" || c.GroupBy == "") {
			return ErrTableClause
		}
	case word == "where" && c.filter == "" && operand != "":
		c.filter = operand
	case word == "sort" && c.order == nil:
		return c.addOrder(operand)
	case word == "limit":
		n, err := strconv.Atoi(operand)
		if err != nil || n < 1 || n > LimitMax {
			return ErrTableLimit
		}
		c.Limit = n
	default:
		return ErrTableClause
	}
	return nil
}

func (c *Clauses) addOrder(keys string) error {
	for _, code := range luatext.CodeOf(keys).Split(",") {
		key := sortKey{source: code.TextFrom(0)}
		hasDirection := code.EndsWith("desc") || code.EndsWith("asc")
		if hasDirection && !key.isExpression() { // else it is a field's name
			key.descending = code.EndsWith("desc")
			key.source = code.Before(len(code.Tokens) - 1).TextFrom(0)
		}
		if !key.isExpression() {
			return &clierr.UsageError{Text: "sort requires fields with commas between them, as in 'sort city, total desc'"}
		}
		c.order = append(c.order, key)
	}
	return nil
}
