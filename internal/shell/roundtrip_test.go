package shell

import (
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A script that reads a value and stores it again must not turn another client's map into a list.
func TestTablesKeepTheirForm(t *testing.T) {
	numbered := codec.AppendString(codec.AppendInt(codec.AppendMapLen(nil, 1), 1), "A")
	list := codec.AppendString(codec.AppendArrayLen(nil, 1), "A")
	for _, sent := range [][]byte{numbered, list, codec.AppendMapLen(nil, 0), codec.AppendArrayLen(nil, 0)} {
		v, err := luatext.Decode(sent)
		if err != nil {
			t.Fatal(err)
		}
		for _, table := range []lua.LValue{v, shallowCopy(v.(*lua.LTable))} {
			if back, err := (luatext.Encoder{}).Value(nil, table, "", 0); string(back) != string(sent) {
				t.Errorf("% x came back as % x (%v)", sent, back, err)
			}
		}
	}
}
