package sqlquery

import (
	"strings"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/sqlschema"
	"github.com/syncsh/syncsh/internal/command"
)

// sampledMax limits the instances in which Tab looks for tables and columns.
const sampledMax = 8

// A completer finds names for Tab. After an error it offers fewer.
type completer struct {
	source  scan.Source
	objects []command.Object
	query   tokens
}

// Candidates returns the name that ends at the cursor, and the objects, tables and columns that may stand there.
func (*Prompt) Candidates(source scan.Source, objects []command.Object, before, after string) (word string, out []string) {
	ts := tokenize(before)
	switch last := ts.at(len(ts) - 1); {
	case last.end < len(before):
	case last.isName():
		word = before[last.start:]
		ts = ts[:len(ts)-1]
	case last.kind == stringToken, strings.ContainsFunc(last.text, continuesWord):
		return "", nil
	}
	c := completer{source, objects, tokenize(strings.TrimSuffix(before, word) + " 0 " + after)}
	var names, schemas []string
	switch previous := ts.at(len(ts) - 1); {
	case previous.is("."):
		qualifier := ts.at(len(ts) - 2).text
		names = append(c.tables(qualifier), c.columns(qualifier)...)
	case previous.is("from", "join"):
		schemas = c.schemas()
	case ts.endsInFrom() && previous.is(","):
		schemas = c.schemas()
	default:
		names = c.columns("")
	}
	spell := spelled
	if strings.HasPrefix(word, `"`) {
		spell = quoted
	}
	for _, name := range names {
		out = append(out, spell(name))
	}
	for _, schema := range schemas {
		out = append(out, spell(schema)+".")
	}
	return word, out
}

// endsInFrom reports whether the last clause lists tables.
func (ts tokens) endsInFrom() (inFrom bool) {
	for _, t := range ts {
		if t.is("select", "from", "join", "on", "using", "where", "by") {
			inFrom = t.is("from", "join")
		}
	}
	return inFrom
}

func (c completer) schemas() (names []string) {
	for _, o := range c.objects {
		names = append(names, o.Name)
		if o.Prototype != "" {
			names = append(names, sqlschema.FamilyOf(o))
		}
	}
	return names
}

// members returns the first objects that a schema stands for.
func (c completer) members(schema string) (names []string) {
	if !coversInstances(schema) {
		return []string{schema}
	}
	for _, o := range c.objects {
		if sqlschema.FamilyOf(o) == schema && len(names) < sampledMax {
			names = append(names, o.Name)
		}
	}
	return names
}

func (c completer) tables(schema string) (names []string) {
	for _, object := range c.members(schema) {
		tables, _, _ := c.source.Tables(object)
		names = append(names, tables...)
	}
	return names
}

// columns returns those of the query's table with the given name or alias, or of all its tables if that is empty.
func (c completer) columns(qualifier string) (names []string) {
	for i := range c.query {
		table, ok := c.query.pairAt(i)
		if !ok || !c.query[:i].endsInFrom() {
			continue
		}
		alias := c.query.at(i + 3)
		if alias.is("as") {
			alias = c.query.at(i + 4)
		}
		if qualifier != "" && sqlschema.Folded(qualifier) != sqlschema.Folded(table.name) && sqlschema.Folded(qualifier) != sqlschema.Folded(alias.text) {
			continue
		}
		for i, object := range c.members(table.schema) {
			if i == 0 { // they share their class
				class, _ := readClass(c.source, object)
				paths := table.paths()
				names = append(names, sqlschema.DeclarationAt(class, paths[len(paths)-1]).Columns(nil)...)
			}
			if page, err := sample(c.source, tableName{object, table.name}); err == nil {
				names = append(names, columnsIn(page)...)
				names = append(names, sqlschema.ValueColumn, sqlschema.ObjectColumn)
			}
		}
	}
	return names
}
