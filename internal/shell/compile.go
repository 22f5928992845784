package shell

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// ErrIncomplete is returned when the input ends in the middle of a statement.
var ErrIncomplete = errors.New("incomplete")

// UnfinishedHint returns a likely reason why source is incomplete, or "".
func UnfinishedHint(source string) string {
	return luacode.UnfinishedHint(source, luacode.Tokens(source))
}

// BlockHint returns the Lua syntax for a line that opens a Python-style block, or "".
func BlockHint(line string) string { return luacode.BlockHint(line, 1) }

// compileInput compiles a REPL input as an expression if possible, and otherwise as
// statements. line is the line number at which the input starts, for error messages.
func (s *Session) compileInput(src, name string, line int) (*lua.FunctionProto, error) {
	lead := strings.Repeat("\n", max(line-1, 0))
	const ret = "return "
	tokens := luacode.Tokens(lead + src) // omit the "return " prefix, so that columns match the input
	proto, asExpr := s.compileTyped(lead+ret+src, name, tokens, true)
	if asExpr == nil {
		return proto, nil
	}
	proto, asStmt := s.compileTyped(lead+src, name, tokens, false)
	switch {
	case asStmt == nil:
		return proto, nil
	case errors.Is(asExpr, ErrIncomplete):
		return nil, asExpr
	case errors.Is(asStmt, ErrIncomplete):
		return nil, asStmt
	}
	// Report the error from whichever parse got further.
	var e, st *syntaxError
	if !errors.As(asExpr, &e) { // the input parsed as an expression but failed to compile
		return nil, asExpr
	}
	if errors.As(asStmt, &st) {
		if e.line == max(line, 1) {
			e.column -= len(ret)
		}
		if e.line > st.line || (e.line == st.line && e.column > st.column) {
			return nil, &luatext.LuaError{Text: e.Error()}
		}
	}
	return nil, asStmt
}

func (s *Session) compileTyped(src, name string, tokens []ast.Token, expression bool) (*lua.FunctionProto, error) {
	stmts, err := parseChunk(src, name)
	if err != nil {
		return nil, err
	}
	return s.compileInScope(stmts, tokens, name, expression)
}

// CompileScript compiles a script for use as client code.
func CompileScript(name, source string) (*lua.FunctionProto, error) {
	stmts, err := parseChunk(source, name)
	if err != nil {
		return nil, err
	}
	return compile(stmts, luacode.Tokens(lint.PlainSource(source)), name)
}

// Globals returns the global variables that a script reads, and those that it assigns.
func Globals(name, source string) (read, assigned map[string]bool, err error) {
	proto, err := CompileScript(name, source)
	if err != nil {
		return nil, nil, err
	}
	read, assigned = luacode.Globals(proto)
	return read, assigned, nil
}

func parseChunk(src, name string) ([]ast.Stmt, error) {
	src = lint.PlainSource(src)
	// The newline makes an unterminated string fail on its own line instead of at EOF.
	stmts, err := lint.Parse(src+"\n", name)
	if err != nil {
		return nil, parseFailure(err, name, src)
	}
	return stmts, nil
}

func compile(stmts []ast.Stmt, tokens []ast.Token, name string) (*lua.FunctionProto, error) {
	proto, err := luacode.Compile(stmts, tokens, name, sessionDialect)
	if c, ok := err.(*luacode.Error); ok {
		return nil, &luatext.LuaError{Text: fmt.Sprintf("%s:%d: %s", name, c.Line, c.Text)}
	}
	return proto, err
}

// syntaxError is a parse error, formatted like those of standard Lua.
type syntaxError struct {
	name, message, token, hint string
	line, column               int
}

func (e *syntaxError) Error() string {
	return fmt.Sprintf("%s:%d:%d: %s near '%s'%s", e.name, e.line, e.column, e.message, e.token, e.hint)
}

func (e *syntaxError) As(target any) bool {
	l, ok := target.(**luatext.LuaError)
	if ok {
		*l = &luatext.LuaError{Text: e.Error()}
	}
	return ok
}

func parseFailure(err error, name, src string) error {
	var p *parse.Error
	if !errors.As(err, &p) {
		return &luatext.LuaError{Text: fmt.Sprintf("%s: %v", name, err)}
	}
	if p.Pos.Line == parse.EOF {
		return fmt.Errorf("%s: syntax error at the end of the input: %w", name, ErrIncomplete)
	}
	token, column := luatext.OffendingToken(p, src)
	hint := luacode.SignHint(src, p.Pos.Line, p.Pos.Column) + luacode.VersionHint(src, p.Pos.Line, p.Pos.Column)
	return &syntaxError{name, p.Message, token, hint, p.Pos.Line, column}
}

// continuation matches a line that may continue the previous statement, such as "+ 1".
var continuation = lazyregexp.New(`^(?:[-+*/%^<>=~.,;\[{("']|:[^:]|and\b|or\b)`)

// HasCode reports whether text contains anything other than whitespace and comments.
func HasCode(text string) bool { return luatoken.SkipComments(text) != "" }

// IsExpression reports whether text is a complete list of expressions.
func IsExpression(text string) bool {
	_, err := parseChunk("return "+text, "")
	return err == nil
}

// Continues reports whether Lua would parse the next text as part of the input's last
// statement. That text must start with a line break. As an exception, an unindented
// expression never continues another expression, because some programs send one expression
// per line.
func Continues(input, next string) bool {
	code := luatoken.SkipComments(next)
	if code == "" || (!continuation.MatchString(code) && !strings.HasSuffix(strings.TrimSpace(input), "return")) {
		return false
	}
	_, err := parseChunk(input+next, "")
	if err != nil && !errors.Is(err, ErrIncomplete) {
		return false
	}
	indented := next[len(next)-len(code)-1] != '\n'
	if indented || !IsExpression(input) {
		return true
	}
	return !IsExpression(code) && (err == nil || code[0] != '.')
}

// Jumps reports whether input has a top-level label, or a goto to an undefined label.
func Jumps(input string) bool {
	if !strings.Contains(input, "::") && !strings.Contains(input, "goto") {
		return false
	}
	stmts, err := parseChunk(input, "")
	if err != nil {
		return false
	}
	_, err = compile(stmts, nil, "")
	return slices.ContainsFunc(stmts, isLabel) || (err != nil && strings.Contains(err.Error(), "no visible label"))
}
