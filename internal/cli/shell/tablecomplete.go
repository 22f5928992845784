package shell

import (
	"context"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/shell/luatable"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// sampleBytes is the size of the page in which Tab looks for columns.
const sampleBytes = 32 << 10

// TableCandidates is like Candidates for the argument of .table. After a path with constant keys, it offers
// the fields of the first rows there.
func (c Completer) TableCandidates(argument string) (word string, out []string) {
	name := lastName.FindString(argument)
	code := codeOf(strings.TrimSuffix(argument, name))
	source, _, hasClause := strings.Cut(code.source, "|")
	expression, _ := cutSelection(source)
	rest, head, keys, isPath := codeOf(expression).cutPath()
	followsPath := isPath && len(rest.tokens) == 0 && (hasClause || strings.HasSuffix(source, " ") || code.endsWith(","))
	switch {
	case code.endsWith("|"):
		return name, []string{"where ", "sort "}
	case !followsPath:
		return c.Candidates("return " + argument)
	case lastToken(argument).Open:
		return "", nil
	}
	parts := strings.Split(name, ".")
	word, parents := parts[len(parts)-1], stringKeys(parts[:len(parts)-1])

	ctx, cancel := context.WithTimeout(context.Background(), CompleteTimeout)
	defer cancel()
	if _, isObject := c.Session.Object(head.Text); isObject {
		return word, fieldNames(c.firstRecords(ctx, head.Text, keys), parents)
	}
	return word, c.Session.collectNames(ctx, func() []string {
		var records []lua.LValue
		if t, ok := column(keys).in(c.Session.variable(head.Text)).(*lua.LTable); ok {
			luatable.ForEach(t, func(_, v lua.LValue) { records = append(records, v) })
		}
		return fieldNames(records[:min(len(records), tableRowsMax)], parents)
	})
}

// firstRecords returns the first values of a table in the state, or none after an error.
func (c Completer) firstRecords(ctx context.Context, object string, keys []lua.LValue) (records []lua.LValue) {
	q := command.PageQuery{Object: object, Path: encodePath(keys), Entries: tableRowsMax, Bytes: sampleBytes}
	r, err := c.Cluster.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendPageQuery(nil, q))
	if err != nil {
		return nil
	}
	page, _ := command.DecodePage(r.Values)
	for _, e := range page.Entries {
		if v, err := decodeOne(e.Value); err == nil {
			records = append(records, v)
		}
	}
	return records
}

// fieldNames returns the names at a path in any of the records.
func fieldNames(records, path []lua.LValue) (names []string) {
	for _, record := range records {
		names = append(names, namesIn(record, path)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
