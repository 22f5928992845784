package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

const (
	// recordExprBytesMax limits the source, and with it the work that the budget doesn't count.
	recordExprBytesMax = 4 << 10
	// recordSteps is an expression's budget for one record, to which each byte of the record adds a step.
	recordSteps = 50_000
)

// A recordExpr is a Lua expression in which a name stands for a field of a record. KEY is the record's
// key, VALUE all of it, and $name one of the variables that it was compiled with.
//
// It may come from a link, and so is not trusted. It can't define a function, so it has no loop and no
// assignment, and keeps nothing from one record to the next. It runs in a Lua state of its own, which has
// only pure, metered functions.
type recordExpr struct {
	lua      *lua.LState
	function *lua.LFunction
	guard    *lua.LFunction // calls function
	steps    int            // what is left of the budget

	fields []recordField
	// The expression uses KEY, or VALUE.
	usesKey, usesValue bool

	times          Times
	variablePrefix string // see variablesAsNames
	recordNames    int    // how often bind has met a field, KEY or VALUE
}

// A recordField is a field that an expression names.
type recordField struct {
	name   string
	key    []byte // the name, encoded
	found  bool   // some record had it
	isBare bool   // it appears as a name, and not as VALUE["name"]
}

// compileRecordExpr compiles an expression, which what names in errors. Evaluation stops when ctx is done.
func compileRecordExpr(ctx context.Context, what, source string, c Clauses) (*recordExpr, error) {
	if len(source) > recordExprBytesMax {
		return nil, &clierr.UsageError{Text: fmt.Sprintf("the %s is longer than %d bytes", what, recordExprBytesMax)}
	}
	for _, name := range VariablesIn(source) {
		if c.Variables["$"+name] == nil {
			return nil, clierr.Usagef("the %s can't use $%s here; only .table has the prompt's variables", what, name)
		}
	}
	code, prefix := variablesAsNames(source)
	ret := luatext.ParseExpression(code)
	if ret == nil {
		return nil, &clierr.UsageError{Text: fmt.Sprintf(`the %s is not a Lua expression; the operators are == ~= < <= > >= and or not, as in status == "late" and total > 5000`, what)}
	}
	e := &recordExpr{lua: newRecordState(), guard: dialect.Untraced, times: c.times, variablePrefix: prefix}
	for name, v := range c.Variables {
		e.lua.SetGlobal(name, v)
	}
	if err := e.bind(ret.Exprs[0]); err != nil {
		return nil, &clierr.UsageError{Text: fmt.Sprintf("the %s can't %v", what, err)}
	}
	proto, err := luacode.Compile([]ast.Stmt{ret}, nil, "record", dialect.New())
	if invalid, ok := errors.AsType[*luacode.Error](err); ok {
		return nil, &clierr.UsageError{Text: fmt.Sprintf("invalid %s: %s", what, invalid.Text)}
	} else if err != nil {
		return nil, err
	}
	e.function = e.lua.NewFunctionFromProto(proto)
	e.lua.SetContext(dialect.WithBudget(ctx, &e.steps))
	return e, nil
}

// newRecordState returns a Lua state whose only globals are the functions that a recordExpr may call.
// Their names end in (), so that a field may be called "type" or "string".
func newRecordState() *lua.LState {
	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	luatable.Enable(l)
	define := func(name string, f lua.LGFunction) { l.SetGlobal(name+"()", l.NewFunction(f)) }
	for name, f := range luastd.Math(dialect.HostOf) {
		define("math."+name, f)
	}
	for name, f := range luastd.Strings(dialect.HostOf) {
		define("string."+name, f)
	}
	define("tonumber", dialect.Basics["tonumber"])
	define("tostring", dialect.Basics["tostring"])
	define("type", func(l *lua.LState) int { return luastd.Push(l, lua.LString(l.CheckAny(1).Type().String())) })
	began := lua.LNumber(time.Now().UnixMilli()) / 1000
	define("now", func(l *lua.LState) int { return luastd.Push(l, began) })

	ofStrings := l.NewTable()
	ofStrings.RawSetString("__index", l.SetFuncs(l.NewTable(), luastd.Strings(dialect.HostOf)))
	for _, op := range []string{"add", "sub", "mul", "div", "unm"} {
		ofStrings.RawSetString("__"+op, l.NewFunction(dialect.Basics[op]))
	}
	l.SetMetatable(lua.LString(""), ofStrings)
	return l
}

// bind collects the fields that expressions name, and renames the functions that they call. It rejects
// any syntax that it doesn't know.
func (e *recordExpr) bind(expressions ...ast.Expr) error {
	for _, expression := range expressions {
		var parts []ast.Expr
		switch x := expression.(type) {
		case nil, *ast.NilExpr, *ast.TrueExpr, *ast.FalseExpr, *ast.NumberExpr, *ast.StringExpr:
		case *ast.IdentExpr:
			e.bindName(x)
		case *ast.AttrGetExpr:
			if key, ok := x.Key.(*ast.StringExpr); ok && dottedName(x.Object) == ValueHeading {
				e.addField(key.Value, false)
			}
			parts = []ast.Expr{x.Object, x.Key}
		case *ast.LogicalOpExpr:
			parts = []ast.Expr{x.Lhs, x.Rhs}
		case *ast.RelationalOpExpr:
			if err := e.bindComparison(x); err != nil {
				return err
			}
		case *ast.StringConcatOpExpr:
			parts = []ast.Expr{x.Lhs, x.Rhs}
		case *ast.ArithmeticOpExpr:
			parts = []ast.Expr{x.Lhs, x.Rhs}
		case *ast.UnaryMinusOpExpr:
			parts = []ast.Expr{x.Expr}
		case *ast.UnaryNotOpExpr:
			parts = []ast.Expr{x.Expr}
		case *ast.UnaryLenOpExpr:
			parts = []ast.Expr{x.Expr}
		case *ast.TableExpr:
			for _, f := range x.Fields {
				parts = append(parts, f.Key, f.Value)
			}
		case *ast.FuncCallExpr:
			if err := e.bindCallee(x); err != nil {
				return err
			}
			parts = append([]ast.Expr{x.Receiver}, x.Args...)
		default:
			return errors.New("define a function or use '...'")
		}
		if err := e.bind(parts...); err != nil {
			return err
		}
	}
	return nil
}

func (e *recordExpr) bindName(name *ast.IdentExpr) {
	if variable, ok := strings.CutPrefix(name.Value, e.variablePrefix); ok {
		name.Value = "$" + variable
		return
	}
	e.recordNames++
	switch name.Value {
	case KeyHeading:
		e.usesKey = true
	case ValueHeading:
		e.usesValue = true
	default:
		e.addField(name.Value, true)
	}
}

func (e *recordExpr) addField(name string, isBare bool) {
	if !slices.ContainsFunc(e.fields, func(f recordField) bool { return f.name == name && f.isBare == isBare }) {
		e.fields = append(e.fields, recordField{name: name, key: codec.AppendString(nil, name), isBare: isBare})
	}
}

// bindComparison refuses "Major Genre" == "Drama". A column is quoted so, but here that is only text, and the
// comparison would hold for all records or for none. A test of a variable, such as $mode == "all", is valid.
func (e *recordExpr) bindComparison(x *ast.RelationalOpExpr) error {
	namesBefore := e.recordNames
	if err := e.bind(x.Lhs, x.Rhs); err != nil {
		return err
	}
	if e.recordNames > namesBefore {
		return cmp.Or(e.bindDate(x.Operator, &x.Lhs, x.Rhs), e.bindDate(x.Operator, &x.Rhs, x.Lhs))
	}
	quoted, isQuoted := x.Lhs.(*ast.StringExpr)
	if _, isLiteral := luatext.Literal(x.Lhs, 0); isLiteral && !isQuoted {
		quoted, isQuoted = x.Rhs.(*ast.StringExpr)
	}
	if !isQuoted {
		return nil
	}
	return fmt.Errorf("compare the text %s with a constant; for that field, write %s[%[1]s]", lualib.PrintableLiteral(quoted.Value), ValueHeading)
}

func (e *recordExpr) bindCallee(call *ast.FuncCallExpr) error {
	name := "string." + call.Method // a record has no functions, so only a string has methods
	if call.Receiver == nil {
		name = dottedName(call.Func)
	}
	if e.lua.GetGlobal(name+"()") == lua.LNil {
		return errors.New("call that function; it has only string and math functions, tonumber, tostring, type and now")
	}
	if call.Receiver == nil {
		function := &ast.IdentExpr{Value: name + "()"}
		function.SetLine(call.Line())
		call.Func = function
	}
	return nil
}

// dottedName returns the text of an expression such as string.find, or "" for any other kind.
func dottedName(expression ast.Expr) string {
	switch x := expression.(type) {
	case *ast.IdentExpr:
		return x.Value
	case *ast.AttrGetExpr:
		if key, ok := x.Key.(*ast.StringExpr); ok {
			return dottedName(x.Object) + "." + key.Value
		}
	}
	return ""
}

// evaluate returns the expression's value for an encoded key and record. It decodes only what the
// expression names.
func (e *recordExpr) evaluate(key, record []byte) (lua.LValue, error) {
	if err := e.setFields(record); err != nil {
		return nil, err
	}
	if e.usesKey {
		if err := e.set(KeyHeading, key); err != nil {
			return nil, err
		}
	}
	if e.usesValue {
		if err := e.set(ValueHeading, record); err != nil {
			return nil, err
		}
	}
	e.steps = recordSteps + len(record)
	defer e.lua.SetTop(0)
	luastd.Push(e.lua, e.guard, e.function)
	if err := luacode.PCall(e.lua, 1, 1, nil); err != nil {
		overspent := e.steps < 0
		if !overspent { // or else it may yet succeed on the whole record
			e.guard = unworded // only the first error is shown, and a million may follow
		}
		return nil, recordError{err, overspent}
	}
	return e.lua.Get(-1), nil
}

// unworded is like untraced, but takes no time to improve an error's message.
var unworded = dialect.GoFunction(func(l *lua.LState) int {
	l.Panic = func(l *lua.LState) {
		panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: l.Get(-1), StackTrace: "none"})
	}
	l.Call(0, 1)
	return 1
})

func (e *recordExpr) setFields(record []byte) error {
	for _, f := range e.fields {
		if f.isBare {
			e.lua.G.Global.RawSetString(f.name, lua.LNil)
		}
	}
	r := codec.NewReader(record)
	if len(e.fields) == 0 || r.Peek() != codec.KindMap {
		return nil
	}
	for range r.MapLen() {
		key, value := r.Raw(), r.Raw()
		for i := range e.fields {
			if f := &e.fields[i]; string(f.key) == string(key) {
				f.found = true
				if !f.isBare {
					continue
				}
				if err := e.set(f.name, value); err != nil {
					return err
				}
			}
		}
	}
	return r.Err()
}

func (e *recordExpr) set(name string, encoded []byte) error {
	v, err := luatext.Decode(encoded)
	e.lua.G.Global.RawSetString(name, v)
	return err
}

// A recordError is the failure of a recordExpr. Only the first of many is shown, so it is worded late.
type recordError struct {
	cause     error
	overspent bool
}

var recordPosition = lazyregexp.New(`^record:[\d:]+ *`)

func (e recordError) Error() string {
	if e.overspent {
		return "the expression takes too much time or memory for one record"
	}
	text := e.cause.Error()
	if failed, ok := errors.AsType[*lua.ApiError](e.cause); ok {
		text = failed.Object.String()
	}
	return luatext.Clipped(strings.Replace(recordPosition.ReplaceAllString(text, ""), "(global '", "(field '", 1))
}

// These name the first column of .table, and that of the values that are not records.
const (
	KeyHeading   = "KEY"
	ValueHeading = "VALUE"
)
