package shell

import (
	"cmp"
	"errors"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// A field is a lazily read path in an object's state. It lets an expression such as
// inv.rows[5].who or #inv.rows avoid fetching all of inv.rows. Lua code never sees a field:
// any value that the code keeps is copied into a real table.
type field struct {
	object string
	keys   []lua.LValue
	sites  []site // the source position of each key

	// After a successful read, f.value holds the data found at f.keys[:f.depth].
	value lua.LValue
	depth int
	err   error

	// If a REPL input evaluates to a large table, these fields hold the cursor and the
	// first page for printField.
	cursor *scan.Cursor
	page   command.TablePage
}

// site holds the position of an index expression and a description of its operand, for
// errors.
type site struct{ at, what string }

func fieldIn(v lua.LValue) *field { return unwrap[field](v) }

// openFields installs the field metatable and the functions that read fields in pages.
func (s *Session) openFields(l *lua.LState) {
	s.fieldMeta = functions(l, luastd.Library{
		"__index": func(l *lua.LState) int { return s.indexField(l, fieldIn(l.Get(1)), l.Get(2)) },
		"__len":   func(l *lua.LState) int { return s.fieldLen(l, fieldIn(l.Get(1))) },
	})
	s.openPaging(l)
}

// indexField evaluates f[key] in an __index metamethod. It reads the value only if the code
// needs it.
func (s *Session) indexField(l *lua.LState, f *field, key lua.LValue) int {
	at, what := luacode.Operand(l, 1)
	f.keys, f.sites = append(f.keys, key), append(f.sites, site{cmp.Or(at, l.Where(1)+" "), what})
	t := s.sched.current
	switch use, by := luacode.UseOf(l); {
	case use == luacode.Indexed, use == luacode.Measured, use == luacode.Passed && s.paging[by]:
		if !slices.Contains(t.unread, f) {
			t.unread = append(t.unread, f)
		}
		return Return(l, &lua.LUserData{Value: f, Metatable: s.fieldMeta})
	case use == luacode.Returned && by.(*lua.LFunction).Proto == t.printed.proto:
		q := scan.All(nil)
		q.Entries = t.printed.entries
		if f.cursor, f.page = s.firstPage(l, f, &q); f.cursor != nil {
			return Return(l, &lua.LUserData{Value: f})
		}
	}
	return Return(l, s.fieldValue(l, f))
}

// readFields reads the current task's unread fields. It is called before a replicated call
// to preserve evaluation order: in q.items[q:pop()], q.items is read before pop runs.
func (s *Session) readFields(l *lua.LState) {
	for t := s.sched.current; len(t.unread) > 0; {
		s.readField(l, t.unread[0])
	}
}

func (s *Session) take(f *field) {
	t := s.sched.current
	t.unread = slices.DeleteFunc(t.unread, func(other *field) bool { return other == f })
}

func (f *field) isRead() bool { return f.value != nil }

// readField reads the value of f. If a prefix of the path leads to a value that is not a
// table, it reads that value instead.
func (s *Session) readField(l *lua.LState, f *field) {
	s.take(f)
	if f.isRead() {
		return
	}
	for f.depth = len(f.keys); ; f.depth-- {
		f.value, f.err = s.read(l, f.object, f.keys[:f.depth]...)
		if f.depth <= 1 || !hasCode(f.err, command.CodeBadArgument) {
			return
		}
	}
}

func hasCode(err error, code command.Code) bool {
	var failed *command.Error
	return errors.As(err, &failed) && failed.Code == code
}

// fieldValue returns a copy of the value of f. It raises the same errors as indexing a copy
// of the whole object would.
func (s *Session) fieldValue(l *lua.LState, f *field) lua.LValue {
	s.readField(l, f)
	s.must(l, f.err)
	v := f.value
	for i := f.depth; i < len(f.keys); i++ {
		if v.Type() != lua.LTTable && v.Type() != lua.LTString {
			l.Error(lua.LString(f.sites[i].at+"attempt to index a "+luatext.TypeName(v)+" value"+f.sites[i].what), 0)
		}
		v = luatable.Index(l, v, f.keys[i])
	}
	return v
}

// read returns a copy of the value at a path under an object's state.
func (s *Session) read(l *lua.LState, object string, keys ...lua.LValue) (lua.LValue, error) {
	source, path := s.source(l), luatext.EncodePath(keys)
	var b []byte
	var err error
	if s.canPage() {
		b, err = source.Read(object, path)
	} else {
		b, _, err = source.Get(object, path)
	}
	if err != nil {
		return lua.LNil, err
	}
	return luatext.Decode(b)
}

// canPage reports whether to use Page queries. Simulated nodes do not support cursors.
func (s *Session) canPage() bool { return s.conf.World == nil }

// source returns a scan.Source whose queries suspend only the current task.
func (s *Session) source(l *lua.LState) scan.Source {
	cluster := s.conf.Cluster
	return scan.Source{
		Query: func(query []byte, continues bool) (command.Result, error) {
			if continues {
				return s.request(l, wire.OpQuery, wire.Stale, query)
			}
			return s.request(l, wire.OpQuery, s.mode(), query)
		},
		Post: func(query []byte) { cluster.Do(wire.OpQuery, wire.Stale, 0, query, func(command.Result, error) {}) },
	}
}
