package shell

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// showObject prints an object's state, truncated if necessary, and its methods.
func (s *Session) showObject(l *lua.LState, name string) error {
	w := s.conf.Pretty.Printer(luatext.ObjectLinesMax)
	f := &field{object: name}
	q := scan.All(nil)
	c, page := s.firstPage(l, f, &q)
	if c != nil {
		defer c.Close()
		if err := s.preview(&w, name+" = ", f, c, page); err != nil {
			return err
		}
	} else {
		s.readField(l, f)
		if f.err != nil {
			return f.err
		}
		s.results = []lua.LValue{f.value}
		w.Value(name+" = ", f.value, "", 0, nil)
	}
	o, _ := s.Object(name)
	var methods []string
	for _, m := range o.Methods {
		methods = append(methods, m.Name+"("+strings.Join(m.Params, ", ")+")")
	}
	text := "methods: " + strings.Join(methods, ", ") + "; ?" + name + " shows their documentation"
	lines := append(w.End(), w.Paint(tty.Grey, strings.TrimRight(tty.WrapParagraphs(text, w.Width), "\n")))
	s.writeLine(strings.Join(lines, "\n"))
	return nil
}
