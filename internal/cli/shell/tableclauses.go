package shell

import (
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
)

var (
	errTableClause = &clierr.UsageError{Text: `after |, .table takes 'where CONDITION', 'count [by FIELD]', 'sort FIELD [desc], ...' or 'limit N', each once, as in '.table shop.orders | where total > 5000 | sort total desc | limit 10'`}
	errClauseOrder = &clierr.UsageError{Text: `the clauses of .table apply in the order where, count, sort, limit; write them so`}
	errAfterCount  = &clierr.UsageError{Text: `count gives one number, so it must be the last clause; for groups, write 'count by FIELD'`}
	errTableLimit  = &clierr.UsageError{Text: `limit requires a whole number from 1 to 1000000000`}
)

// sqlOnly lists the clauses for which .table points to SQL.
var sqlOnly = []string{"sum", "avg", "min", "max", "group", "join", "distinct"}

// limitMax is the largest limit of a search. Twice as much still fits an int.
const limitMax = 1_000_000_000

// clauses are what follows the first | in the argument of .table. Their texts are sources of a recordExpr.
type clauses struct {
	filter  string
	counts  bool
	groupBy string
	order   []sortKey // of the groups, if there are any
	limit   int       // 0 for none

	variables map[string]lua.LValue // the value of each $name, by that spelling
}

type sortKey struct {
	source     string
	descending bool
}

func (k sortKey) isExpression() bool {
	code, _ := variablesAsNames(k.source)
	return parseExpression(code) != nil
}

func (c clauses) isEmpty() bool { return c.filter == "" && !c.counts && c.order == nil && c.limit == 0 }

// cutClauses cuts the clauses from the argument of .table. Lua has no operator |.
func cutClauses(argument string) (rest string, c clauses, err error) {
	parts := codeOf(argument).split("|")
	for _, clause := range parts[1:] {
		if err := c.add(clause); err != nil {
			return "", c, err
		}
	}
	return parts[0].source, c, nil
}

// add parses a clause. It refuses an order that reads as another question, such as a sort after a limit.
func (c *clauses) add(clause codeText) error {
	if len(clause.tokens) == 0 {
		return errTableClause
	}
	word := clause.tokens[0].Text
	operand := clause.textFrom(1)
	switch {
	case slices.Contains(sqlOnly, word):
		return clierr.Usagef(".table has no '%s'; use SQL, as in 'select status, sum(total) from shop.orders group by 1;'", word)
	case c.counts && c.groupBy == "":
		return errAfterCount
	case c.limit > 0, word == "where" && c.counts, word == "count" && c.order != nil:
		return errClauseOrder
	case word == "count" && !c.counts:
		c.counts = true
		c.groupBy = clause.textFrom(2)
		if operand != "" && (clause.tokens[1].Text != "by" || c.groupBy == "") {
			return errTableClause
		}
	case word == "where" && c.filter == "" && operand != "":
		c.filter = operand
	case word == "sort" && c.order == nil:
		return c.addOrder(operand)
	case word == "limit":
		n, err := strconv.Atoi(operand)
		if err != nil || n < 1 || n > limitMax {
			return errTableLimit
		}
		c.limit = n
	default:
		return errTableClause
	}
	return nil
}

func (c *clauses) addOrder(keys string) error {
	for _, code := range codeOf(keys).split(",") {
		key := sortKey{source: code.textFrom(0)}
		hasDirection := code.endsWith("desc") || code.endsWith("asc")
		if hasDirection && !key.isExpression() { // else it is a field's name
			key.descending = code.endsWith("desc")
			key.source = code.before(len(code.tokens) - 1).textFrom(0)
		}
		if !key.isExpression() {
			return &clierr.UsageError{Text: "sort requires fields with commas between them, as in 'sort city, total desc'"}
		}
		c.order = append(c.order, key)
	}
	return nil
}

// split cuts the text at each separator that is outside all brackets.
func (c codeText) split(separator string) (parts []codeText) {
	start := 0
	depth := 0
	for i, token := range c.tokens {
		switch token.Text {
		case "(", "[", "{":
			depth++
		case ")", "]", "}":
			depth--
		case separator:
			if depth <= 0 {
				parts = append(parts, codeOf(c.source[start:c.offsets[i]]))
				start = c.offsets[i] + len(separator)
			}
		}
	}
	return append(parts, codeOf(c.source[start:]))
}

// textFrom returns the source from token i to the last token, or "" if there are too few.
func (c codeText) textFrom(i int) string {
	last := len(c.tokens) - 1
	if i > last {
		return ""
	}
	return c.source[c.offsets[i] : c.offsets[last]+len(c.tokens[last].Text)]
}
