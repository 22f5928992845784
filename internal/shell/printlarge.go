package shell

import (
	"bufio"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// printField prints the large table returned by an input such as inv.rows, without building
// it in memory.
func (s *Session) printField(f *field) error {
	c := f.cursor
	page := f.page
	path := luatext.EncodePath(f.keys)
	defer c.Close()
	switch {
	case s.JSON.Load(): // read the whole table first: its keys determine whether it is an array or an object
		b, err := c.AppendFrom(nil, path, page)
		if err == nil {
			b, err = jsonvalue.Append(nil, b)
		}
		if err == nil {
			_, err = s.Write(append(b, '\n'))
		}
		return err
	case s.conf.Pretty != nil:
		w := s.conf.Pretty.Printer(luatext.PrettyLinesMax)
		err := s.preview(&w, "", f, c, page)
		if err == nil {
			s.writeLine(strings.Join(w.End(), "\n"))
		}
		return err
	}
	// Read the remaining pages without yielding, so that no other task can print mid-line.
	t := s.sched.current
	c.Source.Query = func(query []byte, _ bool) (command.Result, error) {
		return t.proc.cluster.Exec(t.ctx, wire.OpQuery, wire.Stale, query)
	}
	out := bufio.NewWriterSize(&tty.WholeCharacters{To: s}, scan.PageBytes)
	defer out.Flush()
	defer out.WriteByte('\n')
	return streamTable(out, c, path, page)
}

// streamTable writes a table as Format does, page by page.
func streamTable(out *bufio.Writer, c *scan.Cursor, path command.Path, page command.TablePage) error {
	n, separator := 0, ""
	out.WriteByte('{')
	err := c.Each(path, page, func(e command.Entry) error {
		out.WriteString(separator)
		n++
		separator = ", "
		if n > page.Length {
			k, err := luatext.Decode(e.Key)
			if err != nil {
				return err
			}
			out.WriteString(luatext.KeyText(k) + " = ")
		}
		if e.Value == nil {
			inner, err := c.Page(scan.All(path.With(e.Key)))
			if err != nil {
				return err
			}
			return streamTable(out, c, path.With(e.Key), inner)
		}
		v, err := luatext.ViewValue(e.Value)
		if err == nil {
			_, err = out.WriteString(luatext.Format(v))
		}
		return err
	})
	if err != nil {
		return err
	}
	return out.WriteByte('}')
}

// preview shows only the first page of a large table, which is enough to fill a screen. The
// .all command shows the rest.
func (s *Session) preview(w *luatext.Printer, lead string, f *field, c *scan.Cursor, page command.TablePage) error {
	w.Sizes, w.Cut = map[*lua.LTable]int{}, true
	t, err := firstEntries(c, luatext.EncodePath(f.keys), page, w.Sizes)
	if err == nil {
		s.results = []lua.LValue{&lua.LUserData{Value: f}}
		w.Value(lead, t, "", 0, nil)
	}
	return err
}

// firstEntries builds a table from one page, and records its full size in the sizes map.
func firstEntries(c *scan.Cursor, path command.Path, page command.TablePage, sizes map[*lua.LTable]int) (*lua.LTable, error) {
	t := &lua.LTable{Metatable: lua.LNil}
	sizes[t] = page.Size
	for _, e := range page.Entries {
		k, err := luatext.Decode(e.Key)
		if err != nil {
			return nil, err
		}
		var v lua.LValue
		if e.Value != nil {
			v, err = luatext.Decode(e.Value)
		} else if page, err = c.Page(scan.All(path.With(e.Key))); err == nil {
			v, err = firstEntries(c, path.With(e.Key), page, sizes)
		}
		if err == nil {
			err = luatext.SetField(t, k, v)
		}
		if err != nil {
			return nil, err
		}
	}
	return t, nil
}

// wholeResults returns the most recent results. If only a preview of a table was shown, it
// reads the whole table.
func (s *Session) wholeResults(l *lua.LState) ([]lua.LValue, error) {
	f := fieldIn(s.results[0])
	if f == nil {
		return s.results, nil
	}
	v, err := s.read(l, f.object, f.keys...)
	return []lua.LValue{v}, err
}
