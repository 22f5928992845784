package deploy

import (
	"errors"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
)

// ScriptOf returns the script that defines the named object. If name is empty, it returns
// the only deployed script, or a new empty script if nothing is deployed.
func ScriptOf(d *command.Description, name string) (command.Script, error) {
	if name == "" {
		if len(d.Scripts) == 1 {
			return d.Scripts[0], nil
		}
		if len(d.Scripts) == 0 {
			return command.Script{Name: "new.lua"}, nil
		}
		return command.Script{}, &ArgumentError{"specify an object: " + strings.Join(d.ObjectNames(), ", ")}
	}
	o, ok := d.Object(name)
	for _, sc := range d.Scripts {
		if ok && sc.Name == o.Script {
			return sc, nil
		}
	}
	if ok {
		return command.Script{}, errors.New(name + ": no script defines it any more")
	}
	return command.Script{}, catalog.NotFound("no object '%s'%s", name, catalog.SuggestObject(name, d.ObjectNames()))
}

// MethodScript returns the script that defines an object's methods. For an instance, that is
// its prototype's script, even if another script declares the instance.
func MethodScript(d *command.Description, name string) (command.Script, error) {
	o, _ := d.Object(name)
	if o.Prototype == "" {
		return ScriptOf(d, name)
	}
	if _, listed := d.Object(o.Prototype); listed {
		return ScriptOf(d, o.Prototype)
	}
	for _, sc := range d.Scripts { // a user who may not see the prototype still gets its script
		if w, _ := lint.WordsOf(sc.Source); w.Objects[o.Prototype] {
			return sc, nil
		}
	}
	return ScriptOf(d, name)
}

// SourceOf returns the source of an object's script. If name is object.method or
// object:method, it returns only that method and its doc comment.
func SourceOf(d *command.Description, name string) (string, error) {
	objectName, method, ofMethod := strings.Cut(strings.Replace(name, ":", ".", 1), ".")
	sc, err := ScriptOf(d, objectName)
	if err != nil || !ofMethod {
		return sc.Source, err
	}
	m, err := catalog.FindMethod(d, objectName, method)
	if err != nil {
		return "", err
	}
	lines := strings.Split(sc.Source, "\n")
	if m.Line < 1 || m.Line > len(lines) {
		return "", catalog.NotFound("%s has no line %d", sc.Name, m.Line)
	}
	first := m.Line
	for first > 1 && strings.HasPrefix(strings.TrimSpace(lines[first-2]), "---") {
		first--
	}
	return strings.Join(lines[first-1:lastLine(sc, m.Line)], "\n"), nil
}

// lastLine returns the last line of the function definition that begins on line.
func lastLine(sc command.Script, line int) int {
	stmts, err := parse.Parse(strings.NewReader(lint.PlainSource(sc.Source)), sc.Name)
	if err != nil {
		return line // the script was deployed by a release with different syntax rules
	}
	for _, st := range stmts {
		if def, ok := st.(*ast.FuncDefStmt); ok && def.Line() == line {
			return max(def.Func.LastLine(), line)
		}
	}
	return line
}
