package shell

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/textfile"
)

// ErrIncomplete is returned when input ends where more has to follow.
var ErrIncomplete = errors.New("incomplete")

// UnfinishedHint says why an input may have ended too early; empty if it is not known.
func UnfinishedHint(source string) string {
	return luacode.UnfinishedHint(source, luacode.Tokens(source))
}

// BlockHint says how Lua writes the block that a line begins as Python does; empty if there
// is none.
func BlockHint(line string) string { return luacode.BlockHint(line, 1) }

// compileInput compiles an input of the REPL: an expression, whose values it
// returns, or statements. line is that of its first line within the whole input.
func compileInput(src, name string, line int) (*lua.FunctionProto, error) {
	lead := strings.Repeat("\n", max(line-1, 0))
	const ret = "return "
	tokens := luacode.Tokens(lead + src) // without what is not typed: columns are those of the input
	proto, asExpr := compileTyped(lead+ret+src, name, tokens)
	if asExpr == nil {
		return proto, nil
	}
	proto, asStmt := compileTyped(lead+src, name, tokens)
	switch {
	case asStmt == nil:
		return proto, nil
	case errors.Is(asExpr, ErrIncomplete):
		return nil, asExpr
	case errors.Is(asStmt, ErrIncomplete):
		return nil, asStmt
	}
	// Of the two readings the one that got further is what was meant.
	var e, s *syntaxError
	if !errors.As(asExpr, &e) { // it is an expression, with an error of another kind
		return nil, asExpr
	}
	if errors.As(asStmt, &s) {
		if e.line == max(line, 1) {
			e.column -= len(ret)
		}
		if e.line > s.line || e.line == s.line && e.column > s.column {
			return nil, &LuaError{Text: e.Error()}
		}
	}
	return nil, asStmt
}

// compileTyped compiles what was typed: its top-level locals are globals, so that
// they stay.
func compileTyped(src, name string, tokens []ast.Token) (*lua.FunctionProto, error) {
	stmts, err := parseChunk(src, name)
	if err != nil {
		return nil, err
	}
	return compile(topLocals(stmts), tokens, name)
}

// CompileScript compiles a script for use as client code.
func CompileScript(name, source string) (*lua.FunctionProto, error) {
	if _, err := textfile.Clean([]byte(source)); err != nil {
		return nil, &LuaError{Text: name + ": " + err.Error()}
	}
	stmts, err := parseChunk(source, name)
	if err != nil {
		return nil, err
	}
	return compile(stmts, luacode.Tokens(deploy.PlainSource(source)), name)
}

func parseChunk(src, name string) ([]ast.Stmt, error) {
	src = deploy.PlainSource(src)
	// The newline makes an unfinished string end at its line, not at the end.
	stmts, err := parse.Parse(strings.NewReader(src+"\n"), name)
	if err != nil {
		return nil, parseFailure(err, name, src)
	}
	return stmts, nil
}

func compile(stmts []ast.Stmt, tokens []ast.Token, name string) (*lua.FunctionProto, error) {
	proto, err := luacode.Compile(stmts, tokens, name, &dialect)
	if c, ok := err.(*luacode.Error); ok {
		return nil, &LuaError{Text: fmt.Sprintf("%s:%d: %s", name, c.Line, c.Text)}
	}
	return proto, err
}

// syntaxError is an error of the parser in the form of Lua's own messages.
type syntaxError struct {
	name, message, token, hint string
	line, column               int
}

func (e *syntaxError) Error() string {
	return fmt.Sprintf("%s:%d:%d: %s near '%s'%s", e.name, e.line, e.column, e.message, e.token, e.hint)
}

func (e *syntaxError) As(target any) bool {
	l, ok := target.(**LuaError)
	if ok {
		*l = &LuaError{Text: e.Error()}
	}
	return ok
}

func parseFailure(err error, name, src string) error {
	var p *parse.Error
	if !errors.As(err, &p) {
		return &LuaError{Text: fmt.Sprintf("%s: %v", name, err)}
	}
	if p.Pos.Line == parse.EOF {
		return fmt.Errorf("%s: syntax error at the end of the input: %w", name, ErrIncomplete)
	}
	token, column := strings.TrimSpace(p.Token), p.Pos.Column
	// The parser is behind the token that it can't go on with.
	if begin := column - len(token) + 1; len(token) > 1 && begin > 0 && strings.HasPrefix(textAt(src, p.Pos.Line, begin), token) {
		column = begin
	}
	if text := textAt(src, p.Pos.Line, p.Pos.Column); token == "" && text != "" { // it names no token that is a single character
		r, _ := utf8.DecodeRuneInString(text)
		token = string(r)
	}
	return &syntaxError{name, p.Message, token, luacode.SignHint(src, p.Pos.Line, p.Pos.Column), p.Pos.Line, column}
}

// textAt is the text from a line and a column in bytes on, both from 1.
func textAt(src string, line, column int) string {
	for ; line > 1; line-- {
		_, src, _ = strings.Cut(src, "\n")
	}
	if column < 1 || column > len(src) {
		return ""
	}
	return src[column-1:]
}

// topLocals turns the locals that a chunk declares at its top into globals.
func topLocals(stmts []ast.Stmt) []ast.Stmt {
	for i, st := range stmts {
		local, ok := st.(*ast.LocalAssignStmt)
		if !ok {
			continue
		}
		assign := &ast.AssignStmt{Rhs: local.Exprs}
		for _, name := range local.Names {
			ident := &ast.IdentExpr{Value: name}
			ident.SetLine(local.Line())
			assign.Lhs = append(assign.Lhs, ident)
		}
		if len(assign.Rhs) == 0 {
			null := &ast.NilExpr{}
			null.SetLine(local.Line())
			assign.Rhs = []ast.Expr{null}
		}
		assign.SetLine(local.Line())
		assign.SetLastLine(local.LastLine())
		stmts[i] = assign
	}
	return stmts
}
