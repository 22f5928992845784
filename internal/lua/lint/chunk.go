package lint

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	luaparse "github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// chunkScript returns a chunk of exec as a script, under a name that no deployed script can have.
func chunkScript(source string) command.Script {
	return command.Script{Name: command.ChunkName, Source: source}
}

// ChunkCode returns the code to send for a chunk's source. As at the prompt, a list of expressions
// stands for its values.
func ChunkCode(source string) string {
	code := "return " + source
	if statements, err := luaparse.Parse(strings.NewReader(code+"\n"), command.ChunkName); err == nil && len(statements) == 1 {
		if r, ok := statements[0].(*ast.ReturnStmt); ok && len(r.Exprs) > 0 {
			return code
		}
	}
	return source
}

// ChunkWarnings returns the warnings about a valid chunk that gets the given number of arguments
// and calls the given objects.
func ChunkWarnings(source string, args int, called Called) (warnings []string) {
	src, f := luafsm.Parse(chunkScript(source))
	if f != nil {
		return nil
	}
	warn := func(line int, format string, values ...any) {
		warnings = append(warnings, fmt.Sprintf("%s:%d: %s", command.ChunkName, line, fmt.Sprintf(format, values...)))
	}
	if len(src.Chunk) == 0 {
		warnings = append(warnings, "the source has no statements; a comment runs to the end of its line, so were line breaks lost?")
	}
	tokens := luacode.Tokens(source)
	switch taken := argumentsTaken(src.Chunk, tokens); {
	case args <= taken:
	case taken == 0:
		warnings = append(warnings, `the source doesn't use "...", so it ignores args`)
	default:
		warnings = append(warnings, fmt.Sprintf("the source takes %d of the %d args, and ignores the rest", taken, args))
	}
	if name, line := missingArgument(src.Chunk, tokens, args); name != "" {
		warn(line, "%s is nil, because there is no argument %d", name, args+1)
	}
	if name, line := uncalled(src.Chunk, tokens, false); name != "" {
		warn(line, "the function %s is never called", name)
	}
	for _, f := range EscapesIn(source) {
		warn(f.Line, "%s", f.Text)
	}
	for _, f := range argumentsAmong([]command.Script{chunkScript(source)}, called, scriptCache{}) {
		warn(f.Line, "%s", f.Text)
	}
	return warnings
}

// ArgumentsTaken returns how many arguments a chunk can use at most. That is math.MaxInt unless
// the chunk is valid, and uses "..." only to end assignments at its top level.
func ArgumentsTaken(source string) int {
	src, f := luafsm.Parse(chunkScript(source))
	if f != nil {
		return math.MaxInt
	}
	return argumentsTaken(src.Chunk, luacode.Tokens(source))
}

func argumentsTaken(stmts []ast.Stmt, tokens []ast.Token) (taken int) {
	uses := ownVarargs(tokens)
	for _, s := range stmts {
		var targets int
		var values []ast.Expr
		switch s := s.(type) {
		case *ast.LocalAssignStmt:
			targets, values = len(s.Names), s.Exprs
		case *ast.AssignStmt:
			targets, values = len(s.Lhs), s.Rhs
		}
		if endsInVarargs(values) {
			uses--
			taken = max(taken, targets-(len(values)-1))
		}
	}
	if uses > 0 {
		return math.MaxInt
	}
	return taken
}

// ownVarargs counts the uses of "..." outside any function, which has its own.
func ownVarargs(tokens []ast.Token) (uses int) {
	depth := 0 // of the blocks inside the outermost function, including its body
	for _, t := range tokens {
		switch t.Type {
		case luaparse.TFunction:
			depth++
		case luaparse.TIf, luaparse.TDo:
			if depth > 0 {
				depth++
			}
		case luaparse.TEnd:
			depth = max(depth-1, 0)
		case luaparse.T3Comma:
			if depth == 0 {
				uses++
			}
		}
	}
	return uses
}

func endsInVarargs(values []ast.Expr) bool {
	if len(values) == 0 {
		return false
	}
	varargs, ok := values[len(values)-1].(*ast.Comma3Expr)
	return ok && !varargs.AdjustRet
}

// missingArgument returns the first local variable that a top-level "..." leaves nil, unless the
// chunk tests that variable, as it would an optional one.
func missingArgument(stmts []ast.Stmt, tokens []ast.Token, args int) (name string, line int) {
	for _, s := range stmts {
		local, ok := s.(*ast.LocalAssignStmt)
		if !ok || !endsInVarargs(local.Exprs) {
			continue
		}
		if i := len(local.Exprs) - 1 + args; i < len(local.Names) && !isTested(local.Names[i], tokens) {
			return local.Names[i], s.Line()
		}
	}
	return "", 0
}

// isTested reports whether a variable appears anywhere as a condition, or in a test of equality.
func isTested(name string, tokens []ast.Token) bool {
	for i := 1; i+1 < len(tokens); i++ {
		if !tokenList(tokens).isVariable(i, name) {
			continue
		}
		after := []int{luaparse.TOr, luaparse.TAnd, luaparse.TThen, luaparse.TEqeq, luaparse.TNeq}
		if tokens[i-1].Type == luaparse.TNot || slices.Contains(after, tokens[i+1].Type) {
			return true
		}
	}
	return false
}

func parses(chunk string) bool {
	_, f := luafsm.Parse(chunkScript(chunk))
	return f == nil
}

// execFlag matches the flags of "syncsh exec" that prevent a change. To Lua, they start a comment.
// A misspelt one counts only at the end of the chunk, since it may be an ordinary comment elsewhere.
var execFlag = regexp.MustCompile(`--(dry-run|read-only)\b|--(dry_?run|read_?only|dry)$|-- +--(dry-run|read-only)$`)

// CommentedFlag returns --dry-run or --read-only, as it is spelt, if it starts a comment in a valid
// chunk, and otherwise "".
func CommentedFlag(source string) string {
	// An @ is legal in a string or a comment, and nowhere else. So if putting one in a flag's
	// place breaks the syntax, that flag was what started the comment.
	if flag := execFlag.FindString(source); flag != "" && parses(source) && !parses(execFlag.ReplaceAllString(source, "@")) {
		return flag
	}
	return ""
}
