package shell

import (
	"context"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/wire"
)

const helpText = `Enter Lua code. The cluster's objects are global variables:
  counter:inc(5)                        call a method and wait for its results
  counter.async:inc(1, function(res, err) print(res, err) end)
                                        call without waiting
  counter.value                         read a field
  for k, v in pairs(kv.data) do print(k, v) end
  object("hits", "counter")             create an object with counter's methods
  ?counter   ?counter.inc   ?after      documentation
  ?lua                                  Lua for Python programmers
  ??counter  ??counter.inc              source
  sleep(s)  after(s, f)  every(s, f)    timers; h = every(...), h:stop()
  watch(kv, f)  watch("topic", f)       changes and events, as they commit
  watch("kv:get('a')", f)               each new result of a query
  json.encode(v)  json.decode(s)  await(call)
`

// hostHelp is the help text for features that are unavailable in a browser.
const hostHelp = `  exit([code])  http.get(url)  http.post(url, body)
                                        responses are {status, ok, body, headers}
  .help                                 list the dot-commands
`

// Help prints the documentation of an object, method, declared type or built-in function, or an
// introduction if name is empty.
func (s *Session) Help(ctx context.Context, name string) error {
	return s.do(ctx, func(t *task) error { return s.help(t.thread, name) })
}

func (s *Session) help(l *lua.LState, name string) error {
	if name == "" {
		s.writeText(helpText)
		if l.G.Global.RawGetString("http") != lua.LNil {
			s.writeText(hostHelp)
		}
		return nil
	}
	if err := s.refresh(l, ObjectIn(name)); err != nil {
		return err
	}
	text, err := s.helpFor(s.Description(), name, s.conf.Pretty.Columns())
	if err != nil {
		text = typeHelp(s.Description(), name, s.conf.Pretty.Columns())
		if text == "" {
			return err
		}
	}
	s.writeLine(text)
	s.printTables(name)
	if _, isObject := s.Object(name); !isObject {
		return nil
	}
	if err := s.printIndexes(l, name); err != nil {
		return err
	}
	return s.printSchema(l, name)
}

// helpQuery returns a function for the queries of help, which must work without a leader.
func (s *Session) helpQuery(l *lua.LState) catalog.QueryFunc {
	mode := s.mode()
	if s.Leaderless() {
		mode = wire.Stale
	}
	return func(q []byte) (command.Result, error) { return s.request(l, wire.OpQuery, mode, q) }
}

// ObjectIn returns the object part of a name such as counter, counter.inc or counter:inc.
func ObjectIn(name string) string { return name[:strings.IndexAny(name+".", ".:")] }

// helpFor returns the documentation of an object, a built-in function, or a method written
// as object.method or object:method. It wraps lines to the given width, unless that is 0.
func (s *Session) helpFor(d *command.Description, name string, width int) (string, error) {
	objectName, method, ok := strings.Cut(strings.Replace(name, ":", ".", 1), ".")
	if ok {
		m, err := catalog.FindMethod(d, objectName, method)
		if text := builtinHelp(s.builtins, name, width); err != nil && text != "" {
			return text, nil
		} else if err != nil {
			return "", err
		}
		text := fmt.Sprintf("%s  (%s)\n%s", Signature(objectName, m), m.Kind, tty.WrapParagraphs(indent(methodDoc(m)), width))
		return strings.TrimSuffix(text, "\n"), nil
	}
	o, found := d.Object(objectName)
	if text := builtinHelp(s.builtins, name, width); !found && text != "" {
		return text, nil
	} else if !found {
		return "", notFound("no object or function '%s'%s", objectName, catalog.SuggestObject(objectName, append(d.ObjectNames(), namesOf(s.builtins)...)))
	}
	var b strings.Builder
	b.WriteString(o.Name)
	switch {
	case o.Prototype != "":
		fmt.Fprintf(&b, ": an instance of %s", o.Prototype)
	case o.Script == "":
		b.WriteString(": no longer defined by any script")
	case signature.Text(o.Doc) != "":
		b.WriteString(": " + signature.Text(o.Doc))
	}
	text := tty.WrapParagraphs(b.String(), width) + "\n"
	var rows [][]string
	for _, m := range o.Methods {
		s := signature.Of(m)
		rows = append(rows, []string{o.Name + ":" + m.Name + s.Short(), m.Kind.String(), sentence(s.Doc)})
	}
	return strings.TrimRight(text+tty.Columns(rows, "  ", width), "\n"), nil
}

func sentence(doc string) string {
	text := strings.Join(strings.Fields(doc), " ")
	if i := strings.Index(text, ". "); i >= 0 {
		return text[:i+1]
	}
	return text
}

// Signature formats a method's name, parameters and results.
func Signature(object string, m command.Method) string {
	return object + ":" + m.Name + signature.Of(m).String()
}

func methodDoc(m command.Method) string {
	s := signature.Of(m)
	lines := []string{s.Doc}
	for _, f := range append(s.Params, s.Returns...) {
		if f.Doc != "" {
			lines = append(lines, strings.TrimPrefix(fmt.Sprintf("`%s`: %s", f.Name, f.Doc), "``: "))
		}
	}
	return strings.TrimPrefix(strings.Join(lines, "\n"), "\n")
}

func indent(text string) string {
	if text == "" {
		return ""
	}
	return "  " + strings.ReplaceAll(text, "\n", "\n  ")
}
