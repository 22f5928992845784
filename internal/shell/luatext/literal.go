package luatext

import (
	"errors"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

// ParseArg parses a command-line argument. It recognises nil, true, false, quoted strings,
// tables such as {a = 1, 2}, and numbers that format back to the same text. Anything else
// is a string. For example, the postcode 01234 and the version 1.10 remain strings.
func ParseArg(arg string) (lua.LValue, error) {
	if n, ok := lualib.ParseNumber(arg); ok && lualib.NumberLiteral(n) == arg {
		return lua.LNumber(n), nil
	}
	isText := strings.HasPrefix(arg, `"`) || strings.HasPrefix(arg, "'")
	isTable := strings.HasPrefix(arg, "{") && strings.HasSuffix(arg, "}")
	isOneString := isText && luatoken.First(arg).Text == arg
	isKeyword := arg == "nil" || arg == "true" || arg == "false"
	if isOneString || isTable || isKeyword {
		if ret := ParseExpression(arg); ret != nil {
			if v, ok := Literal(ret.Exprs[0], 0); ok {
				if err := checkPrecision(ret.Exprs[0]); err != nil {
					return lua.LNil, err
				}
				return v, nil
			}
		}
	}
	return lua.LString(arg), nil
}

// checkPrecision returns the compiler's error if a constant has an integer that would lose precision.
func checkPrecision(constant ast.Expr) error {
	neverRun := luacode.Dialect{Table: lua.LNil, More: lua.LNil}
	_, err := luacode.Compile([]ast.Stmt{&ast.ReturnStmt{Exprs: []ast.Expr{constant}}}, nil, "value", &neverRun)
	if invalid, ok := errors.AsType[*luacode.Error](err); ok {
		return errors.New(invalid.Text)
	}
	return err
}

// decimalNotation matches a decimal number without leading zeros, which belong to an id or mean octal.
var decimalNotation = lazyregexp.New(`^[-+]?((0|[1-9]\d*)(\.\d+)?|\.\d+)([eE][-+]?\d+)?$`)

// ParseDecimal parses the argument for a parameter that is declared as a number. Unlike ParseArg, it
// accepts 19.90, .5 and 1e3. It rejects a number that would lose a digit.
func ParseDecimal(arg string) (lua.LNumber, bool) {
	if !decimalNotation.MatchString(arg) {
		return 0, false
	}
	n, err := strconv.ParseFloat(arg, 64)
	if err != nil || math.Abs(n) > 1<<53 || significantDigits(arg) != significantDigits(strconv.FormatFloat(n, 'e', -1, 64)) {
		return 0, false
	}
	if n == 0 { // printf writes -0.00 for a small negative amount
		return 0, true
	}
	return lua.LNumber(n), true
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "+-0")
}

// ParseExpression parses "return " + text. It returns nil unless text is one expression.
func ParseExpression(text string) *ast.ReturnStmt {
	stmts, err := parse.Parse(strings.NewReader("return "+text+"\n"), "expression")
	if err != nil || len(stmts) != 1 {
		return nil
	}
	ret, ok := stmts[0].(*ast.ReturnStmt)
	if !ok || len(ret.Exprs) != 1 {
		return nil
	}
	return ret
}

// Literal returns the value of e and reports whether e is a constant.
func Literal(e ast.Expr, depth int) (lua.LValue, bool) {
	if depth > depthMax {
		return nil, false
	}
	switch e := e.(type) {
	case *ast.NilExpr:
		return lua.LNil, true
	case *ast.TrueExpr:
		return lua.LTrue, true
	case *ast.FalseExpr:
		return lua.LFalse, true
	case *ast.StringExpr:
		return lua.LString(e.Value), true
	case *ast.NumberExpr:
		n, ok := lualib.ParseNumber(e.Value)
		return lua.LNumber(n), ok
	case *ast.UnaryMinusOpExpr:
		v, _ := Literal(e.Expr, depth+1)
		n, ok := v.(lua.LNumber)
		return -n, ok
	case *ast.TableExpr:
		return tableLiteral(e, depth)
	}
	return nil, false
}

func tableLiteral(e *ast.TableExpr, depth int) (lua.LValue, bool) {
	t := &lua.LTable{Metatable: lua.LNil}
	next := 1
	for _, f := range e.Fields {
		v, ok := Literal(f.Value, depth+1)
		if !ok {
			return nil, false
		}
		if f.Key == nil {
			luatable.SetItem(t, next, v)
			next++
			continue
		}
		k, ok := Literal(f.Key, depth+1)
		if !ok || SetField(t, k, v) != nil {
			return nil, false
		}
	}
	return t, true
}
