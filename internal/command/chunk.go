package command

import (
	"slices"
	"strings"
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
	tokens := tokenizer{source}
	afterOperand := false
	for {
		switch token := tokens.next(); {
		case token == "":
			return afterOperand
		case token == ";":
			return afterOperand && tokens.next() == ""
		case afterOperand && slices.Contains(joiners, token):
			afterOperand = false
		case !afterOperand && slices.Contains(unaryOperators, token):
		case token == "(" || token == "{" || token == "[" && afterOperand:
			tokens.skipNested()
			afterOperand = true
		case token == `"`: // an operand, or the argument of a call
			afterOperand = true
		case afterOperand || slices.Contains(statementKeywords, token):
			return false
		case token == "function":
			if tokens.next() != "(" { // a function statement has a name
				return false
			}
			tokens.skipNested() // the parameters
			tokens.skipNested() // the body
			afterOperand = true
		case token == "..." || isWordByte(token[0]) || startsNumber(token):
			afterOperand = true
		default:
			return false
		}
	}
}

// A tokenizer splits Lua source into tokens.
type tokenizer struct{ rest string }

// next returns the next token, or "" at the end. It returns a double quote for any string.
func (t *tokenizer) next() string {
	t.skipSpaceAndComments()
	if t.rest == "" {
		return ""
	}
	if t.skipLongBrackets() || t.skipQuoted() {
		return `"`
	}
	length := 1
	if isNumber := startsNumber(t.rest); isNumber || isWordByte(t.rest[0]) {
		for length < len(t.rest) && (isWordByte(t.rest[length]) || isNumber && t.rest[length] == '.') {
			length++
		}
	}
	for _, symbol := range []string{"...", "..", "<=", ">=", "==", "~="} {
		if strings.HasPrefix(t.rest, symbol) {
			length = len(symbol)
			break
		}
	}
	token := t.rest[:length]
	t.rest = t.rest[length:]
	return token
}

// skipNested moves past the end of the bracket or block that has just been opened.
func (t *tokenizer) skipNested() {
	for depth := 1; depth > 0; {
		switch token := t.next(); {
		case token == "":
			return
		case slices.Contains(openers, token):
			depth++
		case slices.Contains(closers, token):
			depth--
		}
	}
}

func (t *tokenizer) skipSpaceAndComments() {
	for {
		var isComment bool
		if t.rest, isComment = strings.CutPrefix(strings.TrimLeft(t.rest, " \t\r\n\f\v"), "--"); !isComment {
			return
		}
		if t.skipLongBrackets() {
			continue
		}
		if end := strings.IndexAny(t.rest, "\r\n"); end >= 0 {
			t.rest = t.rest[end:]
		} else {
			t.rest = ""
		}
	}
}

// skipLongBrackets moves past text such as [==[text]==], and reports whether there was any.
func (t *tokenizer) skipLongBrackets() bool {
	afterFirst, opens := strings.CutPrefix(t.rest, "[")
	afterLevel := strings.TrimLeft(afterFirst, "=")
	if !opens || !strings.HasPrefix(afterLevel, "[") {
		return false
	}
	level := afterFirst[:len(afterFirst)-len(afterLevel)]
	_, t.rest, _ = strings.Cut(afterLevel, "]"+level+"]")
	return true
}

// skipQuoted moves past a quoted string, and reports whether there was one.
func (t *tokenizer) skipQuoted() bool {
	quote := t.rest[0]
	if quote != '"' && quote != '\'' {
		return false
	}
	end := 1
	for end < len(t.rest) && t.rest[end] != quote {
		if t.rest[end] == '\\' {
			end++
		}
		end++
	}
	t.rest = t.rest[min(end+1, len(t.rest)):]
	return true
}

func isWordByte(c byte) bool {
	return c == '_' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

func startsNumber(text string) bool {
	digits := strings.TrimPrefix(text, ".")
	return digits != "" && '0' <= digits[0] && digits[0] <= '9'
}
