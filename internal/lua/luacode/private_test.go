package luacode

import (
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

func TestIncompatibleGopherLua(t *testing.T) {
	if err := Incompatible(); err != nil {
		t.Fatal(err)
	}
	defer func() { lacking = nil }()
	// Look up a private field with the wrong type, as if a new gopher-lua had changed it.
	fieldOffset[lua.LState, string]("uvcache")
	if _, err := Compile(nil, nil, "t", &Dialect{}); err == nil || !strings.Contains(err.Error(), "incompatible: it has no uvcache") {
		t.Error(err)
	}
}
