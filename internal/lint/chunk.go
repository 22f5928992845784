package lint

import (
	"math"

	"github.com/yuin/gopher-lua/ast"
	luaparse "github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// chunkScript returns a chunk of exec as a script, under a name that no deployed script can have.
func chunkScript(source string) command.Script {
	return command.Script{Name: command.ChunkName, Source: source}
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

func parses(chunk string) bool {
	_, f := luafsm.Parse(chunkScript(chunk))
	return f == nil
}

// execFlag matches the flags of "syncsh exec" that prevent a change. To Lua, they start a comment.
// A misspelt one counts only at the end of the chunk, since it may be an ordinary comment elsewhere.
var execFlag = lazyregexp.New(`--(dry-run|read-only)\b|--(dry_?run|read_?only|dry)$|-- +--(dry-run|read-only)$`)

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
