package luatext

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
)

// Syntax highlighting colours, as ANSI SGR parameters.
const (
	colourKeyword = "35"
	colourObject  = "34"
	ColourNumber  = "36"
	ColourString  = tty.Green
	ColourComment = tty.Grey
)

// Highlight adds terminal colours to Lua source without changing its text. The source may
// be incomplete. The optional objects function reports whether a name is a cluster object.
func Highlight(text string, objects func(name string) bool) string {
	return HighlightAfter("", text, objects)
}

// HighlightAfter is like Highlight, for text that follows earlier lines of the same input. Those
// may have left a string or a comment open.
func HighlightAfter(earlier, text string, objects func(name string) bool) string {
	var b strings.Builder
	for offset, token := range luatoken.All(earlier + text) {
		if start := max(len(earlier)-offset, 0); start < len(token.Text) {
			b.WriteString(tty.Paint(tokenColour(token, objects), token.Text[start:]))
		}
	}
	return b.String()
}

func tokenColour(t luatoken.Token, objects func(string) bool) string {
	switch t.Kind {
	case luatoken.Comment, luatoken.LongComment:
		return ColourComment
	case luatoken.String, luatoken.LongString:
		return ColourString
	case luatoken.Number:
		return ColourNumber
	case luatoken.Word:
		switch {
		case t.Text == "true" || t.Text == "false" || t.Text == "nil":
			return ColourNumber
		case lualib.IsKeyword(t.Text):
			return colourKeyword
		case objects != nil && objects(t.Text):
			return colourObject
		}
	}
	return ""
}

func colourOf(v lua.LValue) string {
	switch v.Type() {
	case lua.LTString:
		return ColourString
	case lua.LTNumber, lua.LTBool, lua.LTNil:
		return ColourNumber
	}
	return ""
}
