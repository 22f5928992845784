package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// A selection is a read of the object's fields: it needs that permission, and fails during a migration.
// The list of indexes is for whoever may see the object's script.
func TestWhoMayReadAnIndex(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object("t", {indexes = {rows = {by_n = {"n"}}}})
function T:init() self.rows = {{n = 1}} end
function T.query:m() end`)
	selecting := func(object, method string) []byte {
		return command.AppendSelect(nil, command.SelectQuery{Object: object, Index: "by_n", Method: method})
	}
	v := r.m.Publish()
	defer v.Release()
	for permission, may := range map[string]struct{ list, read bool }{
		"read": {true, true}, "read:t": {true, true}, "call:t.m": {true, false}, "read:other": {false, false},
	} {
		rights, err := access.ParseRights([]string{permission})
		if err != nil {
			t.Fatal(err)
		}
		q := Querier{User: access.User{Name: "ann", Rights: rights}}
		list := strings.Contains(string(q.Query(v, command.AppendListIndexes(nil, "t"), nil)), "by_n")
		read := succeeded(q.Query(v, selecting("t", "count"), nil))
		if list != may.list || read != may.read {
			t.Errorf("%s: lists %v and reads %v, want %+v", permission, list, read, may)
		}
	}

	r.expect("no object", show(r.query(selecting("u", "count"))), `not_found: no object "u"`)
	r.expect("no reader", show(r.query(selecting("t", "where"))), `bad_argument: a selection can't be read with "where"`)
	r.mustDeploy("t.lua", `local T = object("t", {version = 2, stepwise = true, indexes = {rows = {by_n = {"n"}}}})
function T:migrate(from, cursor) return true end`)
	if got := r.query(selecting("t", "count")); got.Code != command.CodeOverloaded {
		t.Errorf("during a migration: got %s, want overloaded", show(got))
	}
}
