package lint

import (
	"reflect"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// Words holds the identifiers that a script mentions.
type Words struct {
	Names   map[string]bool // variables
	Calls   map[string]bool // functions called by an unqualified name
	Objects map[string]bool // objects defined with object "name"
	// Instances holds the objects created with object("name", "prototype"), and Prototypes
	// their prototypes.
	Instances, Prototypes map[string]bool
	// First is the first of the Objects and Instances in the source, or "".
	First string
	// Computed is set if the script calls object with a name that is no literal.
	Computed bool
	// Methods is set if the script defines a replicated method or a query, at any depth.
	Methods bool
	// Inits is set if the script defines init on a variable that holds a result of object.
	Inits bool

	definitions map[string]bool // the names of those variables
}

func newWords() Words {
	return Words{
		Names: map[string]bool{}, Calls: map[string]bool{}, Objects: map[string]bool{},
		Instances: map[string]bool{}, Prototypes: map[string]bool{}, definitions: map[string]bool{},
	}
}

// WordsOf parses a script and collects its identifiers. It fails only on a syntax error.
func WordsOf(source string) (Words, error) {
	stmts, err := statements(source)
	return wordsIn(stmts), err
}

func wordsIn(stmts []ast.Stmt) Words {
	w := newWords()
	w.visit(reflect.ValueOf(stmts))
	return w
}

// statements parses any Lua file, without the limits of a deployed script.
func statements(source string) ([]ast.Stmt, error) {
	return Parse(PlainSource(source), "script")
}

// PlainSource strips a script's byte order mark and comments out its #! line.
func PlainSource(source string) string {
	source = strings.TrimPrefix(source, "\ufeff")
	if strings.HasPrefix(source, "#") {
		return "--" + source
	}
	return source
}

func (w *Words) visit(v reflect.Value) {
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

func (w *Words) note(node any) {
	switch node := node.(type) {
	case *ast.IdentExpr:
		w.Names[node.Value] = true
	case *ast.FuncDefStmt:
		table, name := targetOf(node)
		w.Methods = w.Methods || holdsMethods(table)
		if receiver, ok := table.(*ast.IdentExpr); ok && name == "init" {
			w.Inits = w.Inits || w.definitions[receiver.Value]
		}
	case *ast.LocalAssignStmt:
		if len(node.Exprs) > 0 && callsObject(node.Exprs[0]) {
			w.definitions[node.Names[0]] = true
		}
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
		w.Computed = w.Computed || !ok
		if prototype, isName := node.Args[len(node.Args)-1].(*ast.StringExpr); isName && len(node.Args) == 2 {
			w.Prototypes[prototype.Value] = true
			if ok {
				w.Instances[name.Value] = true
			}
		}
		if ok && len(node.Args) > 1 { // a definition takes a table of options; an instance takes a prototype name
			_, ok = node.Args[1].(*ast.TableExpr)
		}
		if ok {
			w.Objects[name.Value] = true
		}
		if w.First == "" && name != nil && (w.Objects[name.Value] || w.Instances[name.Value]) {
			w.First = name.Value
		}
	}
}

func callsObject(e ast.Expr) bool {
	call, ok := e.(*ast.FuncCallExpr)
	if !ok {
		return false
	}
	f, ok := call.Func.(*ast.IdentExpr)
	return ok && f.Value == "object"
}

// targetOf returns the table that def adds a function to, with a colon or a dot, and the function's
// name. The table is nil for a variable.
func targetOf(def *ast.FuncDefStmt) (table ast.Expr, name string) {
	if field, ok := def.Name.Func.(*ast.AttrGetExpr); ok {
		return field.Object, field.Key.(*ast.StringExpr).Value
	}
	return def.Name.Receiver, def.Name.Method
}

// holdsMethods reports whether table has the form X.replicated or X.query.
func holdsMethods(table ast.Expr) bool {
	receiver, ok := table.(*ast.AttrGetExpr)
	if !ok {
		return false
	}
	key, ok := receiver.Key.(*ast.StringExpr)
	return ok && (key.Value == "replicated" || key.Value == "query")
}

// methodDefinition finds a replicated method or a query in a script that doesn't parse.
var methodDefinition = lazyregexp.New(`\.(replicated|query):|\bfunction\s+\w+\.(replicated|query)\.`)

// DefinesObjects reports whether a script defines objects, and so must be deployed.
func DefinesObjects(source string) bool {
	w, err := WordsOf(source)
	if err != nil { // guess from the text; the deploy will report the syntax error
		return methodDefinition.MatchString(source)
	}
	return w.defineObjects(source)
}

// defineObjects is DefinesObjects for a source whose words are known.
func (w *Words) defineObjects(source string) bool {
	if len(w.Objects) > 0 {
		return true
	}
	// A script may compute the names, but so may client code that looks up objects.
	return w.Calls["object"] && w.Methods && !IsModule(command.Script{Source: source})
}

// onlyInstances reports whether a script consists of calls such as object("hits", "counter"). Client
// scripts create instances too, but those do something else as well.
func onlyInstances(stmts []ast.Stmt) bool {
	for _, s := range stmts {
		var value ast.Expr
		if call, ok := s.(*ast.FuncCallStmt); ok {
			value = call.Expr
		} else if local, ok := s.(*ast.LocalAssignStmt); ok && len(local.Exprs) == 1 {
			value = local.Exprs[0]
		}
		w := newWords()
		w.note(value)
		if len(w.Instances) == 0 {
			return false
		}
	}
	return len(stmts) > 0
}

// IsClient reports whether a script is client code, which never calls the Lua function
// "object". It returns false for a script with a syntax error, whose kind is unknown.
func IsClient(source string) bool {
	w, err := WordsOf(source)
	return err == nil && !w.Calls["object"]
}
