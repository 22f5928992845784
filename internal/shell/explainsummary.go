package shell

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A summarized is the full text of an explanation in Session.results, for .all.
type summarized struct{ text string }

// explanationText returns the text to print. At a terminal, a long one would scroll the result away, so
// it is summarized.
func (s *Session) explanationText(x *luatext.Explanation) string {
	text := x.Text()
	if s.conf.Pretty == nil || strings.Count(text, "\n") < luatext.ExplainLinesMax {
		return text
	}
	s.results = []lua.LValue{&lua.LUserData{Value: &summarized{text + "\n"}}}
	return x.Summary()
}
