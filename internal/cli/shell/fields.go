package shell

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/wire"
)

// field is a path under an object's state that has not been read yet. It stands in
// for inv.rows while inv.rows[5].who, #inv.rows or pairs(inv.rows) is evaluated.
// Lua code never sees one: a value that it keeps is a real table, its own copy.
type field struct {
	object string
	keys   []lua.LValue
	sites  []site // where each key is applied

	// Once it is read, value is what the first depth keys lead to, unless err is set.
	value lua.LValue
	depth int
	err   error

	// A large table that an input returns has its first page read, for printField.
	cursor *scan.Cursor
	page   command.TablePage
}

// site is where code indexes a value and what it calls that value, as errors show them.
type site struct{ at, what string }

// fieldIn is the field that a value is, nil for others.
func fieldIn(v lua.LValue) *field {
	if u, ok := v.(*lua.LUserData); ok {
		f, _ := u.Value.(*field)
		return f
	}
	return nil
}

// openFields sets up fields, and the functions that read them in pages.
func (s *Session) openFields(l *lua.LState) {
	s.fieldMeta = functions(l, luastd.Library{
		"__index": func(l *lua.LState) int { return s.indexField(l, fieldIn(l.Get(1)), l.Get(2)) },
		"__len":   func(l *lua.LState) int { return s.fieldLen(l, fieldIn(l.Get(1))) },
	})
	s.openPaging(l)
}

// indexField is f[key] within an __index metamethod. It reads the value only if the
// code needs it.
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
	case use == luacode.Returned && by.(*lua.LFunction).Proto == t.printed:
		q := scan.All(nil)
		if f.cursor, f.page = s.firstPage(l, f, &q); f.cursor != nil {
			return Return(l, &lua.LUserData{Value: f})
		}
	}
	return Return(l, s.fieldValue(l, f))
}

// readFields reads the fields that the current task is in the middle of, before it
// changes the state: in q.items[q:pop()], items is read first.
func (s *Session) readFields(l *lua.LState) {
	for t := s.sched.current; len(t.unread) > 0; {
		s.readField(l, t.unread[0])
	}
}

// take removes f from the unread fields of the current task.
func (s *Session) take(f *field) {
	t := s.sched.current
	t.unread = slices.DeleteFunc(t.unread, func(other *field) bool { return other == f })
}

func (f *field) isRead() bool { return f.value != nil }

// readField reads the value of f. If its path runs into a value that is no table, it
// reads that one.
func (s *Session) readField(l *lua.LState, f *field) {
	if s.take(f); f.isRead() {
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

// fieldValue is a copy of the value of f. It raises the errors that indexing a copy
// of the whole object would.
func (s *Session) fieldValue(l *lua.LState, f *field) lua.LValue {
	s.readField(l, f)
	s.must(l, f.err)
	v := f.value
	for i := f.depth; i < len(f.keys); i++ {
		if v.Type() != lua.LTTable && v.Type() != lua.LTString {
			l.Error(lua.LString(f.sites[i].at+"attempt to index a "+typeName(v)+" value"+f.sites[i].what), 0)
		}
		v = l.GetTable(v, f.keys[i])
	}
	return v
}

// read returns a copy of the value at a path under an object's state.
func (s *Session) read(l *lua.LState, object string, keys ...lua.LValue) (lua.LValue, error) {
	source, path := s.source(l), encodePath(keys)
	b, err := []byte(nil), scan.ErrUnsupported
	if s.canPage() {
		b, err = source.Read(object, path)
	}
	if errors.Is(err, scan.ErrUnsupported) {
		if b, _, err = source.Get(object, path); err == nil {
			s.noPages = true
		}
	}
	if err != nil {
		return lua.LNil, err
	}
	return decodeOne(b)
}

// canPage reports whether Page queries are worth trying. The nodes of a World keep
// no cursors.
func (s *Session) canPage() bool { return s.conf.World == nil && !s.noPages }

// source reads pages for whichever task is current, while other tasks run.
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

func encodePath(keys []lua.LValue) (path command.Path) {
	for _, k := range keys {
		path = append(path, encodeKey(k))
	}
	return path
}

// encodeKey encodes a key; one that no replicated table can have becomes nil, which
// finds nothing either.
func encodeKey(k lua.LValue) []byte {
	if !luastd.Ordered(k) {
		k = lua.LNil
	}
	b, _ := encoder{}.value(nil, k, "", 0) // fails only for what is no data
	return b
}

// decodeOne decodes one value of a response.
func decodeOne(b []byte) (lua.LValue, error) {
	d := codec.NewDecoder(b)
	v, err := decodeValue(&d, 0)
	if err != nil {
		return lua.LNil, fmt.Errorf("invalid response from the cluster: %w", err)
	}
	return v, nil
}
