package records

// This file lets a filter compare a field that is shown as a date with a date that is written the same way.

import (
	"errors"
	"fmt"
	"math"
	"time"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// Times says which numbers in a record are Unix seconds that the user sees as dates.
type Times struct {
	// IsTime reports whether the value at a path of field names is such a number. The empty path is the record itself.
	IsTime func(fields []string) bool
	Zone   *time.Location
}

// asDateName is the global that turns a time into its date. No expression can name it.
const asDateName = "as date()"

// bindDate rewrites the comparison of a time with a string so that it compares two dates as they are shown, to the
// second. Such dates sort as text.
func (e *recordExpr) bindDate(operator string, field *ast.Expr, other ast.Expr) error {
	if fields, ok := fieldPath(*field); !ok || e.times.IsTime == nil || !e.times.IsTime(fields) {
		return nil
	}
	if isUnquotedDate(other) {
		return errors.New(`compare a time with a date that has no quotes; write it as in "2030-12-31"`)
	}
	date, isString := other.(*ast.StringExpr)
	if !isString {
		return nil
	}
	whole, err := completeDate(date.Value)
	if err != nil {
		return err
	}
	if (operator == "==" || operator == "~=") && len(date.Value) < len(whole) {
		return fmt.Errorf("compare a time with %s by %s, since that has no seconds; give a range with >= and <", lualib.PrintableLiteral(date.Value), operator)
	}
	date.Value = whole
	e.lua.SetGlobal(asDateName, e.lua.NewFunction(e.times.asDate))
	call := &ast.FuncCallExpr{Func: &ast.IdentExpr{Value: asDateName}, Args: []ast.Expr{*field}, AdjustRet: true}
	call.SetLine(other.Line())
	call.Func.SetLine(other.Line())
	*field = call
	return nil
}

// completeDate adds the parts that a date leaves out, as zeros.
func completeDate(text string) (string, error) {
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil && t.Format(layout) == text {
			return t.Format(time.DateTime), nil
		}
	}
	return "", fmt.Errorf(`compare a time with %s; write a date as it is shown, such as "2030-12-31 23:59:59" or "2030-12-31"`, lualib.PrintableLiteral(text))
}

// asDate is a Lua function that returns a time as its date, and any value other than a number as it is.
func (t Times) asDate(l *lua.LState) int {
	seconds, isNumber := l.Get(1).(lua.LNumber)
	if !isNumber {
		return luastd.Push(l, l.Get(1))
	}
	const secondsMax = 2e11 // a later year would soon have five digits, and sort wrongly
	whole := math.Floor(min(max(float64(seconds), 0), secondsMax))
	return luastd.Push(l, lua.LString(time.Unix(int64(whole), 0).In(t.Zone).Format(time.DateTime)))
}

// fieldPath returns the names in an expression such as a.b or VALUE["a"].b.
func fieldPath(expression ast.Expr) (fields []string, ok bool) {
	switch x := expression.(type) {
	case *ast.IdentExpr:
		if x.Value == ValueHeading {
			return nil, true
		}
		return []string{x.Value}, x.Value != KeyHeading
	case *ast.AttrGetExpr:
		if key, isName := x.Key.(*ast.StringExpr); isName {
			fields, ok = fieldPath(x.Object)
			return append(fields, key.Value), ok
		}
	}
	return nil, false
}

// isUnquotedDate reports whether an expression is like 2030-12-31, which Lua takes for a subtraction.
func isUnquotedDate(expression ast.Expr) bool {
	for range 2 {
		x, ok := expression.(*ast.ArithmeticOpExpr)
		if !ok || x.Operator != "-" {
			return false
		}
		expression = x.Lhs
	}
	year, ok := expression.(*ast.NumberExpr)
	return ok && len(year.Value) == len("2030")
}
