package state

import (
	"bytes"
	"runtime"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// A program that sets Metatable and stores userdata gets userdata back, from a table that it has
// written, copied or restored.
func TestTablesAsUserData(t *testing.T) {
	meta := &lua.LTable{}
	Metatable = meta
	defer func() { Metatable = lua.LNil }()

	s := NewStore()
	list := s.NewList()
	s.Begin()
	must(s.Root().SetString("list", list))
	must(s.Commit())
	runtime.GC()
	if got := s.Root().GetString(nil, "list"); got != list {
		t.Errorf("got %v, want the userdata that was stored", got)
	}

	copied, err := s.Copy(nil, list, Limits{}, func(int) error { return nil })
	must(err)
	var dump bytes.Buffer
	v := s.Publish()
	defer v.Release()
	must(v.Dump(&dump))
	again, err := Restore(&dump)
	must(err)
	for name, value := range map[string]lua.LValue{"stored": list, "copied": copied, "restored": again.Root().GetString(nil, "list")} {
		table, ok := TableOf(value)
		if !ok || value != table.UserData() || table.UserData().Metatable != meta {
			t.Errorf("%s: got %#v, want the table's userdata with the metatable", name, value)
		}
	}
}
