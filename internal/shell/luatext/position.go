package luatext

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// OffendingToken returns the token of a syntax error in src, and the column at which it starts.
func OffendingToken(p *parse.Error, src string) (token string, column int) {
	token, column = strings.TrimSpace(p.Token), p.Pos.Column
	// The parser reports the end of the offending token; point at its start instead.
	if begin := column - len(token) + 1; len(token) > 1 && begin > 0 && strings.HasPrefix(TextAt(src, p.Pos.Line, begin), token) {
		column = begin
	}
	if text := TextAt(src, p.Pos.Line, p.Pos.Column); token == "" && text != "" { // the parser omits single-character tokens
		r, _ := utf8.DecodeRuneInString(text)
		token = string(r)
	}
	return token, column
}

// TextAt returns src from the given line and byte column onwards. Both are 1-based.
func TextAt(src string, line, column int) string {
	for ; line > 1; line-- {
		_, src, _ = strings.Cut(src, "\n")
	}
	if column < 1 || column > len(src) {
		return ""
	}
	return src[column-1:]
}

// valueError says where text fails to be a Lua constant.
func valueError(text string) error {
	src := "return\n" + text + "\n" // on a line of its own, so that columns stay as they are
	stmts, err := parse.Parse(strings.NewReader(src), "value")
	if p, ok := errors.AsType[*parse.Error](err); ok {
		if p.Pos.Line == parse.EOF {
			return fmt.Errorf("syntax error at the end; %w", errNoLiteral)
		}
		token, column := OffendingToken(p, src)
		return fmt.Errorf("line %d, column %d: %s near '%.40s'; %w", p.Pos.Line-1, column, p.Message, token, errNoLiteral)
	}
	if err != nil || len(stmts) != 1 {
		return errNoLiteral
	}
	if ret, ok := stmts[0].(*ast.ReturnStmt); ok && len(ret.Exprs) == 1 {
		if e := firstVariable(ret.Exprs[0], 0); e != nil && e != ret.Exprs[0] {
			return fmt.Errorf("line %d: %w", e.Line()-1, errNoLiteral)
		}
	}
	return errNoLiteral
}

// firstVariable returns the first part of e that is neither a table nor a constant, or nil.
func firstVariable(e ast.Expr, depth int) ast.Expr {
	table, isTable := e.(*ast.TableExpr)
	if !isTable || depth > depthMax {
		if _, ok := Literal(e, depth); ok {
			return nil
		}
		return e
	}
	for _, f := range table.Fields {
		for _, part := range []ast.Expr{f.Key, f.Value} {
			if part == nil {
				continue
			}
			if found := firstVariable(part, depth+1); found != nil {
				return found
			}
		}
	}
	return nil
}
