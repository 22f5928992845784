package shell

import (
	"runtime"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// rangeBytes is the size of table.range's first page. Most ranges read few entries.
const rangeBytes = 8 << 10

// A pagedFunction implements a library function, such as pairs, for a table in the
// cluster's state. If it returns false, the regular function is called with a copy of the
// table.
type pagedFunction func(l *lua.LState, f *field) (results int, ok bool)

// openPaging wraps pairs, ipairs, next, table.size, table.range and table.range_size to read state in pages.
func (s *Session) openPaging(l *lua.LState) {
	s.paging = map[lua.LValue]bool{}
	wrap := func(library *lua.LTable, name string, paged pagedFunction) {
		usual := library.RawGetString(name).(*lua.LFunction)
		wrapper := l.NewFunction(func(l *lua.LState) int {
			f := fieldIn(l.Get(1))
			if p := proxyIn(l.Get(1)); p != nil {
				f = &field{object: p.name}
			}
			if f != nil {
				if n, ok := paged(l, f); ok {
					return n
				}
				l.Replace(1, s.fieldValue(l, f))
			}
			return usual.GFunction(l)
		})
		library.RawSetString(name, wrapper)
		s.paging[wrapper] = true
	}
	table := l.GetGlobal("table").(*lua.LTable)
	wrap(l.G.Global, "pairs", func(l *lua.LState, f *field) (int, bool) { return s.pagedPairs(l, f, false) })
	wrap(l.G.Global, "ipairs", func(l *lua.LState, f *field) (int, bool) { return s.pagedPairs(l, f, true) })
	wrap(l.G.Global, "next", s.pagedNext)
	wrap(table, "size", s.pagedSize)
	wrap(table, "range_size", s.pagedRangeSize)
	wrap(table, "range", s.pagedRange)
}

// firstPage starts reading the table at f. It returns a nil cursor if the caller must use
// fieldValue instead. That happens if f is not a table, f has been read completely, the
// read failed, or the cluster is simulated.
func (s *Session) firstPage(l *lua.LState, f *field, q *command.PageQuery) (*scan.Cursor, command.TablePage) {
	s.take(f)
	if f.isRead() || !s.canPage() {
		return nil, command.TablePage{}
	}
	q.Path = luatext.EncodePath(f.keys)
	c := s.source(l).Open(f.object)
	page, err := c.Page(*q)
	if hasCode(err, command.CodeBadArgument) {
		return nil, page
	}
	if err != nil {
		f.value, f.err = lua.LNil, err
		return nil, page
	}
	whole := !page.More && len(page.Entries) == page.Size && q.Order == command.InPairsOrder
	if page.Scalar == nil && !whole {
		return c, page
	}
	b, _ := c.AppendFrom(nil, q.Path, page) // the page is complete, so this sends no query and cannot fail
	f.depth = len(f.keys)
	f.value, f.err = luatext.Decode(b)
	return nil, page
}

// fieldLen implements the # operator for a value in an object's state.
func (s *Session) fieldLen(l *lua.LState, f *field) int {
	if c, page := s.firstPage(l, f, &command.PageQuery{}); c != nil {
		return Return(l, lua.LNumber(page.Length))
	}
	l.Replace(1, s.fieldValue(l, f))
	return dialect.Length(l)
}

func (s *Session) pagedSize(l *lua.LState, f *field) (int, bool) {
	c, page := s.firstPage(l, f, &command.PageQuery{})
	if c == nil {
		return 0, false
	}
	return Return(l, lua.LNumber(page.Size)), true
}

func (s *Session) pagedNext(l *lua.LState, f *field) (int, bool) {
	k := l.Get(2)
	if k != lua.LNil && !luastd.Ordered(k) {
		return 0, false
	}
	q := command.PageQuery{Key: luatext.EncodeKey(k), Entries: 1, Bytes: scan.PageBytes}
	c, page := s.firstPage(l, f, &q)
	if c == nil {
		return 0, false
	}
	defer c.Close()
	if k, v := s.nextEntry(l, c.Iterate(q, page)); k != lua.LNil {
		return Return(l, k, v), true
	}
	return Return(l, lua.LNil), true
}

// nextEntry decodes the next entry. k is LNil at the end of the table.
func (s *Session) nextEntry(l *lua.LState, it *scan.Iterator) (k, v lua.LValue) {
	e, err := it.Next()
	s.must(l, err)
	if e.Key == nil {
		return lua.LNil, lua.LNil
	}
	k, err = luatext.Decode(e.Key)
	s.must(l, err)
	v, err = luatext.Decode(e.Value)
	s.must(l, err)
	return k, v
}

// iterate is like c.Iterate, but closes c when the iterator is garbage collected, because
// Lua code can abandon a loop at any point.
func iterate(c *scan.Cursor, q command.PageQuery, page command.TablePage) *scan.Iterator {
	it := c.Iterate(q, page)
	runtime.AddCleanup(it, (*scan.Cursor).Close, c)
	return it
}

// pagedPairs implements pairs(f), or ipairs(f) if sequence is set.
func (s *Session) pagedPairs(l *lua.LState, f *field, sequence bool) (int, bool) {
	q := scan.All(nil)
	c, page := s.firstPage(l, f, &q)
	if c == nil {
		return 0, false
	}
	it := iterate(c, q, page)
	n := 0
	ended := false
	return Return(l, l.NewFunction(func(l *lua.LState) int {
		if !ended {
			n++
			if k, v := s.nextEntry(l, it); k != lua.LNil && (!sequence || k == lua.LNumber(n)) {
				return Return(l, k, v)
			}
		}
		ended = true
		c.Close()
		return Return(l, lua.LNil)
	})), true
}

// callRemote calls a function of luastd.Tables, with f as its first argument.
func (s *Session) callRemote(l *lua.LState, f *field, name string) *remoteTable {
	remote := &remoteTable{session: s, l: l, field: f}
	luastd.Tables(dialect.HostOf, func(l *lua.LState, v lua.LValue) (luastd.Table, bool) {
		if v == l.Get(1) {
			return remote, true
		}
		t, ok := s.tableIn(l, v)
		return luatable.Sorted{Table: t}, ok
	}, nil)[name](l)
	return remote
}

// pagedRangeSize implements table.range_size by reading the range.
func (s *Session) pagedRangeSize(l *lua.LState, f *field) (int, bool) {
	remote := s.callRemote(l, f, "range_size")
	if remote.cursor == nil {
		l.Pop(1)
		return 0, false
	}
	remote.cursor.Close()
	return 1, true
}

// pagedRange implements table.range for a table in an object's state, using a remoteTable.
func (s *Session) pagedRange(l *lua.LState, f *field) (int, bool) {
	call := stateRange{function: luacode.Running(l).Function(), options: l.Get(2), field: f}
	remote := s.callRemote(l, f, "range")
	step := l.Get(-1).(*lua.LFunction).GFunction
	l.Pop(1)
	if remote.cursor == nil {
		return 0, false
	}
	call.cursor = remote.cursor
	call.step = l.NewFunction(func(l *lua.LState) int {
		remote.l = l
		n := step(l)
		if l.Get(-n) == lua.LNil {
			remote.cursor.Close()
		}
		return n
	})
	if last := s.sched.current.printed.lastRange; last != nil {
		*last = call
	}
	return Return(l, call.step), true
}

// remoteTable adapts a field to luastd.Table. It implements only Walk, which is all that a range needs.
type remoteTable struct {
	luastd.Table
	session *Session
	l       *lua.LState // the Lua thread in which errors are raised
	field   *field
	cursor  *scan.Cursor // the cursor returned by firstPage
}

func (t *remoteTable) Walk(from, _ lua.LValue, reverse bool) func() (k, v lua.LValue, ok bool) {
	q := command.PageQuery{Order: command.Ascending, Key: luatext.EncodeKey(from), Entries: command.AllEntries, Bytes: rangeBytes}
	if reverse {
		q.Order = command.Descending
	}
	var page command.TablePage
	if t.cursor, page = t.session.firstPage(t.l, t.field, &q); t.cursor == nil {
		return nil
	}
	it := iterate(t.cursor, q, page)
	return func() (k, v lua.LValue, ok bool) {
		k, v = t.session.nextEntry(t.l, it)
		return k, v, k != lua.LNil
	}
}
