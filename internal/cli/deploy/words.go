package deploy

import (
	"reflect"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// Words is what a script mentions.
type Words struct {
	Names   map[string]bool // variables
	Calls   map[string]bool // functions by their plain names
	Objects map[string]bool // those that it defines: object "name"
}

// WordsOf reads a script; the error is one of its syntax.
func WordsOf(source string) (Words, error) {
	w := Words{map[string]bool{}, map[string]bool{}, map[string]bool{}}
	stmts, err := parse.Parse(strings.NewReader(PlainSource(source)), "script")
	if err == nil {
		w.visit(reflect.ValueOf(stmts))
	}
	return w, err
}

// PlainSource is a script without what may stand before its first line of Lua: a
// byte order mark, a #! line.
func PlainSource(source string) string {
	source = strings.TrimPrefix(source, "\ufeff")
	if strings.HasPrefix(source, "#") {
		return "--" + source
	}
	return source
}

func (w Words) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if !v.IsNil() {
			w.note(v.Interface())
			w.visit(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			w.visit(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				w.visit(v.Field(i))
			}
		}
	}
}

func (w Words) note(node any) {
	switch node := node.(type) {
	case *ast.IdentExpr:
		w.Names[node.Value] = true
	case *ast.FuncCallExpr:
		f, ok := node.Func.(*ast.IdentExpr)
		if !ok {
			return
		}
		w.Calls[f.Value] = true
		if f.Value != "object" || len(node.Args) == 0 {
			return
		}
		name, ok := node.Args[0].(*ast.StringExpr)
		if ok && len(node.Args) > 1 { // options; a name makes another object like one that there is
			_, ok = node.Args[1].(*ast.TableExpr)
		}
		if ok {
			w.Objects[name.Value] = true
		}
	}
}

// DefinesObjects tells whether a script defines objects, and so is to be
// deployed, not run.
func DefinesObjects(source string) bool {
	w, err := WordsOf(source)
	if err != nil { // the deploy says what is wrong with it
		return strings.Contains(source, ".replicated:") || strings.Contains(source, ".query:")
	}
	return len(w.Objects) > 0
}

// IsClient tells whether a script uses objects and defines none. A script with a
// syntax error may have been meant as either: the answer is no.
func IsClient(source string) bool {
	w, err := WordsOf(source)
	return err == nil && !w.Calls["object"]
}
