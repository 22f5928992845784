package shell

// This file has the help about data: an object's tables and schema, and the types that scripts declare.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// printTables continues the help for a name, if that is an object whose tables the login may read.
func (s *Session) printTables(name string) {
	if _, isObject := s.Object(name); !isObject || !s.canPage() {
		return
	}
	tables, more, err := scan.Source{Query: s.glance}.Tables(name)
	for i, table := range tables {
		tables[i] = bareOr("%s")(table)
	}
	if more {
		tables = append(tables, "...")
	}
	switch {
	case hasCode(err, command.CodeDenied), s.sched.current.ctx.Err() != nil:
	case err != nil:
		s.writeLine("  the tables can't be listed: " + luatext.ErrorText(err, false))
	case len(tables) > 0:
		s.writeLine(tty.WrapParagraphs("  tables: "+strings.Join(tables, ", "), s.conf.Pretty.Columns()))
	}
}

// glance sends a stale read that gives up early, since help must not wait for the end of a migration.
func (s *Session) glance(query []byte, _ bool) (command.Result, error) {
	var r command.Result
	var err error
	t := s.sched.current
	timeout := 4 * CompleteTimeout
	interrupted := t.wait(func(wake func()) {
		s.send(t.ctx, t.proc.cluster, wire.OpQuery, wire.Stale, timeout, query, func(got command.Result, gotErr error) {
			r = got
			err = gotErr
			wake()
		})
	})
	if interrupted != nil { // the callback may still write r and err
		return command.Result{}, interrupted
	}
	return r, err
}

// schemaTypesMax limits the classes and aliases in the help for an object.
const schemaTypesMax = 10

// printSchema ends the help for an object with its class, if it has one, and the types that the class uses.
func (s *Session) printSchema(l *lua.LState, name string) error {
	class, err := catalog.ClassOf(s.helpQuery(l), s.Description(), name)
	if class == nil {
		return err
	}
	var b strings.Builder
	keys := class.Names()
	for i, key := range keys[:min(len(keys), schemaTypesMax)] {
		t := class.Types[key]
		title := "  " + withoutArguments(key)
		if i == 0 {
			title = "  schema " + class.Class
		}
		if i == 0 && class.Suspended {
			title += " (not checked until the next deploy of " + class.Script + ")"
		}
		if t.Kind == signature.Record {
			fmt.Fprintf(&b, "%s:\n%s", title, tty.Columns(fieldRows(t), "    ", s.conf.Pretty.Columns()))
		} else {
			fmt.Fprintf(&b, "%s: %s\n", title, t)
		}
	}
	if more := len(keys) - schemaTypesMax; more > 0 {
		fmt.Fprintf(&b, "  and %s; ?NAME shows one\n", tty.Count(more, "more type"))
	}
	s.writeText(b.String())
	return nil
}

// withoutArguments returns the name in the key of a type, which for an instance of a generic one has a suffix.
func withoutArguments(key string) string {
	name, _, _ := strings.Cut(key, "<")
	return name
}

// typeHelp describes the classes and aliases of a name, which several scripts may declare. It returns "" if there are none.
func typeHelp(d *command.Description, name string, width int) string {
	var b strings.Builder
	signatures := signature.Read(d)
	for _, key := range slices.Sorted(maps.Keys(signatures.Origins)) {
		origin := signatures.Origins[key]
		switch t := signatures.Types[key]; {
		case origin.Name != name && key != name:
		case t.Kind == signature.Record:
			fmt.Fprintf(&b, "%s: a record, declared in %s\n%s", name, origin.Script, tty.Columns(fieldRows(t), "  ", width))
		default:
			fmt.Fprintf(&b, "%s: %s, declared in %s\n", name, t, origin.Script)
		}
	}
	return strings.TrimRight(b.String(), "\n")
}

// fieldRows returns the name, type and comment of each field of a record.
func fieldRows(record signature.Type) (rows [][]string) {
	for _, f := range record.Fields {
		name := f.Name
		if f.Optional {
			name += "?"
		}
		rows = append(rows, []string{name, f.Type.String(), f.Doc})
	}
	for pair := range slices.Chunk(record.Of, 2) {
		rows = append(rows, []string{"[" + pair[0].String() + "]", pair[1].String(), ""})
	}
	return rows
}
