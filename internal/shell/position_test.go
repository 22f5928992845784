package shell

import (
	"testing"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

func TestPlace(t *testing.T) {
	d := shelltest.New().Description()
	input := "x = = 3\n\tlocal s = ) 'a'"
	for _, c := range []struct {
		err  error
		want string
	}{
		{&luatext.LuaError{Text: "input:1:5: syntax error near '='"}, "    1 | x = = 3\n      |     ^"},
		{&luatext.LuaError{Text: "input:2:12: syntax error near ')'"}, "    2 | \tlocal s = ) 'a'\n      | \t          ^"},
		{&luatext.LuaError{Text: "input:9: boom"}, ""},
		{&command.Error{Code: command.CodeScript, Message: "lock.lua:10: broken"}, "   10 |   error(\"broken\")\n      |   ^"},
		{&command.Error{Code: command.CodeScript, Message: "lock.lua:7: attempt to index a nil value (field 'holder')"}, "    7 |   return \"here\", self.holder, x\n      |                       ^"},
		{&deploy.Error{Err: &command.Error{Code: command.CodeScript, Message: "lock.lua:2: broken"}, Scripts: []command.Script{{Name: "lock.lua", Source: "new\n line"}}}, "    2 |  line\n      |  ^"},
		{&command.Error{Code: command.CodeScript, Message: "broken", Traceback: "lock.lua:10: in function fail"}, "   10 |   error(\"broken\")\n      |   ^"},
		{&command.Error{Code: command.CodeScript, Message: "gone.lua:1: broken"}, ""},
		{&command.Error{Code: command.CodeNoLeader, Message: "no leader"}, ""},
	} {
		if got := PlaceOf(c.err, input, &d); got != c.want {
			t.Errorf("%v: got\n%s\nwant\n%s", c.err, got, c.want)
		}
	}
}
