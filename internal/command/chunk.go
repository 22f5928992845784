package command

import (
	"slices"

	"github.com/syncsh/syncsh/internal/lua/luatoken"
)

// ChunkCode returns the code to send for the source of an Exec command. As at the prompt, a list
// of expressions stands for its values.
//
// It reads only as much Lua as that takes, so that clients need no parser. Invalid source stays
// invalid, and the node reports it.
func ChunkCode(source string) string {
	if isExpressionList(source) {
		return "return " + source
	}
	return source
}

var (
	unaryOperators = []string{"-", "not", "#"}
	// joiners lists what appears between two operands. That includes the dot and the colon before a name.
	joiners = []string{"+", "-", "*", "/", "%", "^", "..", "<", "<=", ">", ">=", "==", "~=", "and", "or", ",", ".", ":"}
	openers = []string{"(", "[", "{", "function", "do", "if", "repeat"}
	closers = []string{")", "]", "}", "end", "until"}
	// statementKeywords lists the keywords that can begin a statement, but not an expression.
	statementKeywords = []string{"break", "do", "for", "goto", "if", "local", "repeat", "return", "while"}
)

// isExpressionList reports whether operands and operators alternate in source, outside brackets
// and functions.
func isExpressionList(source string) bool {
	tokens := tokenReader{source}
	afterOperand := false
	for {
		next := tokens.next()
		switch token := next.Text; {
		case token == "":
			return afterOperand
		case token == ";":
			return afterOperand && tokens.next().Text == ""
		case afterOperand && slices.Contains(joiners, token):
			afterOperand = false
		case !afterOperand && slices.Contains(unaryOperators, token):
		case token == "(" || token == "{" || (token == "[" && afterOperand):
			tokens.skipNested()
			afterOperand = true
		case next.IsString(): // an operand, or the argument of a call
			afterOperand = true
		case afterOperand || slices.Contains(statementKeywords, token):
			return false
		case token == "function":
			if tokens.next().Text != "(" { // a function statement has a name
				return false
			}
			tokens.skipNested() // the parameters
			tokens.skipNested() // the body
			afterOperand = true
		case token == "..." || next.Kind == luatoken.Word || next.Kind == luatoken.Number:
			afterOperand = true
		default:
			return false
		}
	}
}

// A tokenReader reads the tokens of Lua source, except for whitespace and comments.
type tokenReader struct{ rest string }

// next returns the next token. Its text is empty at the end.
func (t *tokenReader) next() luatoken.Token {
	code := luatoken.SkipComments(t.rest)
	token := luatoken.First(code)
	t.rest = code[len(token.Text):]
	return token
}

// skipNested moves past the end of the bracket or block that has just been opened.
func (t *tokenReader) skipNested() {
	for depth := 1; depth > 0; {
		switch token := t.next().Text; {
		case token == "":
			return
		case slices.Contains(openers, token):
			depth++
		case slices.Contains(closers, token):
			depth--
		}
	}
}
