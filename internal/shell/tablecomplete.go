package shell

import (
	"context"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
	"github.com/syncsh/syncsh/internal/wire"
)

// sampleBytes is the size of the page in which Tab looks for columns.
const sampleBytes = 32 << 10

// TableCandidates is like Candidates for the argument of .table. After a path with constant keys, it offers
// the fields of the first rows there.
func (c Completer) TableCandidates(argument string) (word string, out []string) {
	word = lastName.FindString(argument)
	last := lastToken(argument)
	inQuotes := last.Kind == luatoken.String && last.Open
	if inQuotes {
		word = last.Text
	}
	code := luatext.CodeOf(strings.TrimSuffix(argument, word))
	parts := code.Split("|")
	inClause := len(parts) > 1
	expression, _ := cutSelection(parts[0].Source)
	rest, head, keys, isPath := luatext.CodeOf(expression).CutPath()
	startsField := inClause || strings.HasSuffix(code.Source, " ") || code.EndsWith(",")
	switch {
	case code.EndsWith("|"):
		return word, []string{"where ", "count", "sort ", "limit "}
	case inClause && parts[len(parts)-1].TextFrom(0) == "count":
		return word, []string{"by "}
	case code.EndsWith("$"), !isPath, len(rest.Tokens) > 0, !startsField:
		return c.Candidates("return " + argument)
	case last.Open && !inQuotes:
		return "", nil
	}

	var parents []lua.LValue
	var spell func(name string) string // returns "" for a name that can't stand here
	switch {
	case code.EndsWith("[") && code.Before(len(code.Tokens)-1).EndsWith(records.ValueHeading):
		spell = func(name string) string { return quotedLike(word, name) + "]" }
	case inQuotes && inClause && !slices.ContainsFunc(beforeField, code.EndsWith):
		return "", nil
	case inQuotes:
		spell = func(name string) string { return quotedLike(word, name) }
	case strings.Contains(word, "."):
		path := strings.Split(word, ".")
		word = path[len(path)-1]
		parents = stringKeys(path[:len(path)-1])
		spell = bareOr("")
	case inClause:
		spell = bareOr(records.ValueHeading + "[%s]")
	case expression == code.Source: // a string after the expression would be the argument of a call
		spell = bareOr(records.KeyHeading + " %s")
	default:
		spell = bareOr("%s")
	}
	for _, name := range c.fieldsAt(head.Text, keys, parents) {
		if text := spell(name); text != "" {
			out = append(out, text)
		}
	}
	return word, out
}

// beforeField lists the tokens of a clause after which a field is expected, rather than a value.
var beforeField = []string{"where", "and", "or", "not", "sort", "by"}

// bareOr returns a function that leaves a Lua name as it is, and quotes any other in the place of a pattern's %s.
func bareOr(pattern string) func(string) string {
	return func(name string) string {
		if lualib.IsName(name) {
			return name
		}
		return strings.Replace(pattern, "%s", lualib.PrintableLiteral(name), 1)
	}
}

// quotedLike quotes a name with the kind of quote that has been typed.
func quotedLike(typed, name string) string {
	text := lualib.PrintableLiteral(name)
	if strings.HasPrefix(typed, "'") {
		return "'" + strings.ReplaceAll(text[1:len(text)-1], "'", `\'`) + "'"
	}
	return text
}

// fieldsAt returns the fields below parents in the first records of a table, which is in an object or a variable.
func (c Completer) fieldsAt(root string, keys, parents []lua.LValue) []string {
	ctx, cancel := context.WithTimeout(context.Background(), CompleteTimeout)
	defer cancel()
	if _, isObject := c.Session.Object(root); isObject {
		return fieldNames(c.firstRecords(ctx, root, keys), parents)
	}
	return c.Session.collectNames(ctx, func() []string {
		var records []lua.LValue
		if t, ok := column(keys).in(c.Session.variable(root)).(*lua.LTable); ok {
			luatable.ForEach(t, func(_, v lua.LValue) { records = append(records, v) })
		}
		return fieldNames(records[:min(len(records), tableRowsMax)], parents)
	})
}

// firstRecords returns the first values of a table in the state, or none after an error.
func (c Completer) firstRecords(ctx context.Context, object string, keys []lua.LValue) (records []lua.LValue) {
	q := command.PageQuery{Object: object, Path: luatext.EncodePath(keys), Entries: tableRowsMax, Bytes: sampleBytes}
	r, err := c.Cluster.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendPageQuery(nil, q))
	if err != nil {
		return nil
	}
	page, _ := command.DecodePage(r.Values)
	for _, e := range page.Entries {
		if v, err := luatext.Decode(e.Value); err == nil {
			records = append(records, v)
		}
	}
	return records
}

// fieldNames returns the string keys at a path in any of the records.
func fieldNames(records, path []lua.LValue) (names []string) {
	for _, record := range records {
		t, ok := column(path).in(record).(*lua.LTable)
		if !ok {
			continue
		}
		luatable.ForEach(t, func(k, _ lua.LValue) {
			if name, ok := k.(lua.LString); ok {
				names = append(names, string(name))
			}
		})
	}
	slices.Sort(names)
	return slices.Compact(names)
}
