package luafsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

func newDeletersRig(t *testing.T, version int) *rig {
	r := rigAt(t, version)
	for _, name := range []string{"kv.lua", "dict.lua", "value.lua", "lease.lua"} {
		s, _ := scripts.Get(name)
		r.mustDeploy(s.Name, s.Source)
	}
	kv, _ := scripts.Get("kv.lua")
	r.mustDeploy("cache.lua", strings.Replace(kv.Source, `object "kv"`, `object "cache"`, 1))
	r.mustApply(command.AppendCreate(nil, 0, 0, "tenant", "kv"))
	r.mustExec(`lease.last = 99 lease:grant(60)`)
	return r
}

func TestOmittedValueDeletesNothing(t *testing.T) {
	for _, c := range []struct {
		object, method string
		before         []any // the arguments before the value
		store, read    string
	}{
		{"kv", "set", []any{"a"}, `kv:set("a", 5)`, `kv:get("a")`},
		{"kv", "swap", []any{"a", 5}, `kv:set("a", 5)`, `kv:get("a")`},
		{"tenant", "set", []any{"a"}, `tenant:set("a", 5)`, `tenant:get("a")`},
		{"cache", "set", []any{"a"}, `cache:set("a", 5)`, `cache:get("a")`},
		{"dict", "set", []any{"a"}, `dict:set("a", 5)`, `dict:get("a")`},
		{"value", "set", nil, `value:set(5)`, `value:get()`},
		{"value", "swap", []any{5}, `value:set(5)`, `value:get()`},
		{"value", "set_version", []any{1000}, `value:set(5) value.version = 1000`, `value:get()`},
		{"lease", "attach", []any{100, "a"}, `lease:attach(100, "a", 5)`, `lease:get("a")`},
	} {
		name, read := c.object+":"+c.method, fmt.Sprintf("return (%s)", c.read)
		r := newDeletersRig(t, MachineVersion)
		r.mustExec(c.store)
		r.expect(name, show(r.call(c.object, c.method, c.before...)), "bad_argument: "+name+": value is missing; to delete, pass nil, None or null")
		r.expect(name+" without a value", r.exec(read), "5")
		r.call(c.object, c.method, append(slices.Clone(c.before), nil)...)
		r.expect(name+" with nil", r.exec(read), "nil")
	}
}

// Only a client's call of a built-in method is checked, and only from machine version 16 on.
func TestWhoMayOmitAValue(t *testing.T) {
	r := newDeletersRig(t, MachineVersion)
	r.mustDeploy("own.lua", `local Own = object "own"
function Own.replicated:set(key, value) kv:set(key) end`)
	r.mustExec(`kv:set("a", 1) kv:set("b", 2) kv:set("a")`)
	r.expect("an application's method", show(r.call("own", "set", "b")), "")
	r.expect("the keys", r.exec(`return kv:len()`), "0")

	old := newDeletersRig(t, 15)
	old.call("kv", "set", "a", 5)
	old.expect("version 15", show(old.call("kv", "set", "a")), "5")
}
