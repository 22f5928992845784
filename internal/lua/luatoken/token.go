// Package luatoken splits Lua source into tokens, for code that must tell strings and comments from
// the rest without a parser. It accepts any text, including incomplete input, and every byte belongs
// to exactly one token.
//
// No replicated result may depend on it, so that it can change without a machine version.
package luatoken

import (
	"strings"
	"unicode/utf8"
)

// A Kind classifies a token.
type Kind uint8

const (
	Space       Kind = iota
	Comment          // from -- to the end of the line, without the line break
	LongComment      // such as --[[ text ]]
	String           // in single or double quotes
	LongString       // such as [==[ text ]==]
	Number
	Word   // a name or a keyword
	Symbol // an operator, punctuation, or any other character
)

// A Token is a piece of source.
type Token struct {
	Kind Kind
	Text string
	// Open is set for a string or a long comment that lacks its closing delimiter. An open String
	// ends with its line, and the others with the source.
	Open bool
}

// IsCode reports whether t is neither whitespace nor a comment.
func (t Token) IsCode() bool { return t.Kind != Space && t.Kind != Comment && t.Kind != LongComment }

// IsString reports whether t is a string of either kind.
func (t Token) IsString() bool { return t.Kind == String || t.Kind == LongString }

// All returns an iterator over the tokens of source, with their byte offsets.
func All(source string) func(yield func(offset int, t Token) bool) {
	return func(yield func(int, Token) bool) {
		for offset := 0; offset < len(source); {
			t := First(source[offset:])
			if !yield(offset, t) {
				return
			}
			offset += len(t.Text)
		}
	}
}

// SkipComments returns source without its leading whitespace and comments.
func SkipComments(source string) string {
	for offset, t := range All(source) {
		if t.IsCode() {
			return source[offset:]
		}
	}
	return ""
}

// First returns the first token of source. For an empty source, it returns the zero Token.
func First(source string) Token {
	if source == "" {
		return Token{}
	}
	if length, open := longBrackets(source); length > 0 {
		return Token{Kind: LongString, Text: source[:length], Open: open}
	}
	switch c := source[0]; {
	case isSpace(c):
		return Token{Kind: Space, Text: leading(source, isSpace)}
	case strings.HasPrefix(source, "--"):
		return comment(source)
	case c == '"' || c == '\'':
		return quoted(source)
	case isDigit(c), c == '.' && len(source) > 1 && isDigit(source[1]):
		return number(source)
	case isWord(c):
		return Token{Kind: Word, Text: leading(source, isWord)}
	}
	for _, symbol := range [...]string{"...", "..", "<=", ">=", "==", "~="} {
		if strings.HasPrefix(source, symbol) {
			return Token{Kind: Symbol, Text: symbol}
		}
	}
	_, length := utf8.DecodeRuneInString(source)
	return Token{Kind: Symbol, Text: source[:length]}
}

func comment(source string) Token {
	const dashes = len("--")
	if length, open := longBrackets(source[dashes:]); length > 0 {
		return Token{Kind: LongComment, Text: source[:dashes+length], Open: open}
	}
	if end := strings.IndexAny(source, "\r\n"); end >= 0 {
		source = source[:end]
	}
	return Token{Kind: Comment, Text: source}
}

// longBrackets returns the length of text such as [==[text]==] at the start of source, or 0.
func longBrackets(source string) (length int, open bool) {
	afterFirst, opens := strings.CutPrefix(source, "[")
	if !opens {
		return 0, false
	}
	afterLevel := strings.TrimLeft(afterFirst, "=")
	if !strings.HasPrefix(afterLevel, "[") {
		return 0, false
	}
	level := afterFirst[:len(afterFirst)-len(afterLevel)]
	_, rest, closed := strings.Cut(afterLevel, "]"+level+"]")
	return len(source) - len(rest), !closed
}

func quoted(source string) Token {
	for i := 1; i < len(source); i++ {
		switch source[i] {
		case source[0]:
			return Token{Kind: String, Text: source[:i+1]}
		case '\r', '\n':
			return Token{Kind: String, Text: source[:i], Open: true}
		case '\\':
			i++
			if strings.HasPrefix(source[i:], "\r\n") || strings.HasPrefix(source[i:], "\n\r") { // one line break
				i++
			}
		}
	}
	return Token{Kind: String, Text: source, Open: true}
}

// number includes adjacent letters and dots, so that a malformed number is one token.
func number(source string) Token {
	isHex := strings.HasPrefix(source, "0x") || strings.HasPrefix(source, "0X")
	end := 1
	for ; end < len(source); end++ {
		c := source[end]
		startsExponent := !isHex && (source[end-1] == 'e' || source[end-1] == 'E')
		isSign := startsExponent && (c == '+' || c == '-')
		if !isWord(c) && c != '.' && !isSign {
			break
		}
	}
	return Token{Kind: Number, Text: source[:end]}
}

// leading returns the longest prefix of source whose bytes all match.
func leading(source string, matches func(byte) bool) string {
	end := 0
	for end < len(source) && matches(source[end]) {
		end++
	}
	return source[:end]
}

func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isWord(c byte) bool {
	letter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	return c == '_' || letter || isDigit(c)
}
