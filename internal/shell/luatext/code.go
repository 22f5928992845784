package luatext

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luatoken"
)

// A Code is a source with its tokens, other than spaces and comments.
type Code struct {
	Source  string
	Tokens  []luatoken.Token
	Offsets []int // of the tokens
}

// CodeOf splits a source into its tokens.
func CodeOf(source string) Code {
	c := Code{Source: source}
	for offset, token := range luatoken.All(source) {
		if token.IsCode() {
			c.Tokens = append(c.Tokens, token)
			c.Offsets = append(c.Offsets, offset)
		}
	}
	return c
}

// Before returns the text that precedes token i.
func (c Code) Before(i int) Code {
	return Code{c.Source[:c.Offsets[i]], c.Tokens[:i], c.Offsets[:i]}
}

// EndsWith reports whether the last token is the symbol.
func (c Code) EndsWith(symbol string) bool {
	return len(c.Tokens) > 0 && c.Tokens[len(c.Tokens)-1].Text == symbol
}

// EndsWithSeparator reports whether the name of a field or a method follows. None follows a label's "::".
func (c Code) EndsWithSeparator() bool {
	if c.EndsWith(":") {
		return !c.Before(len(c.Tokens) - 1).EndsWith(":")
	}
	return c.EndsWith(".")
}

// CutPath cuts a path with constant keys, such as geo.zips[94110].city, from the end of the text. The path
// begins with the token head, which may be of any kind. ok is false if there is no token, or a key is computed.
func (c Code) CutPath() (rest Code, head luatoken.Token, keys []lua.LValue, ok bool) {
	for len(c.Tokens) > 0 {
		last := len(c.Tokens) - 1
		switch token := c.Tokens[last]; {
		case token.Text == "]":
			open := last
			for open >= 0 && c.Tokens[open].Text != "[" {
				open--
			}
			if open < 0 {
				return c, head, nil, false
			}
			key, isConstant := ConstantKey(c.Source[c.Offsets[open]+1 : c.Offsets[last]])
			if !isConstant {
				return c, head, nil, false
			}
			keys = append(keys, key)
			c = c.Before(open)
		case token.Kind == luatoken.Word && c.Before(last).EndsWith("."):
			keys = append(keys, lua.LString(token.Text))
			c = c.Before(last - 1)
		default:
			slices.Reverse(keys)
			return c.Before(last), token, keys, true
		}
	}
	return c, head, nil, false
}

// ConstantKey returns the value of a literal string, number or boolean.
func ConstantKey(text string) (key lua.LValue, ok bool) {
	ret := ParseExpression(text)
	if ret == nil {
		return nil, false
	}
	key, ok = Literal(ret.Exprs[0], 0)
	return key, ok && key != lua.LNil && key.Type() != lua.LTTable
}

// Split cuts the text at each separator that is outside all brackets.
func (c Code) Split(separator string) (parts []Code) {
	start := 0
	depth := 0
	for i, token := range c.Tokens {
		switch token.Text {
		case "(", "[", "{":
			depth++
		case ")", "]", "}":
			depth--
		case separator:
			if depth <= 0 {
				parts = append(parts, CodeOf(c.Source[start:c.Offsets[i]]))
				start = c.Offsets[i] + len(separator)
			}
		}
	}
	return append(parts, CodeOf(c.Source[start:]))
}

// TextFrom returns the source from token i to the last token, or "" if there are too few.
func (c Code) TextFrom(i int) string {
	last := len(c.Tokens) - 1
	if i > last {
		return ""
	}
	return c.Source[c.Offsets[i] : c.Offsets[last]+len(c.Tokens[last].Text)]
}
