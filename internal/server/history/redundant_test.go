package history

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// cartsScript takes a version, the fields of a new cart, and the bodies of put and migrate.
const cartsScript = `local C = object("carts", {version = %d})
function C:init() self.rows, self.orders, self.opened = {}, {}, 0 end
function C.replicated:open(id) self.opened = self.opened + 1 local n = self.opened self.rows[id] = {n = n, %s} end
function C.replicated:put(id) local c = self.rows[id] %s end
function C:migrate() for _, c in pairs(self.rows) do %s end end`

// Version 2 drops the field "old", and records a time wherever version 1 wrote that field. That loses
// data only if nothing else tells those rows from the others.
func TestNewTimeBesideDroppedField(t *testing.T) {
	for name, c := range map[string]struct {
		fields, put      string // of both versions; %s stands for the write that differs
		initial, written string // the values of the dropped field
		loses            bool
	}{
		"the length of a list":  {`items = {}`, `table.insert(c.items, "I" .. id) %s`, `0`, `#c.items`, false},
		"an empty set":          {`items = {}`, `c.items["I" .. id] = true %s`, `true`, `false`, false},
		"a full list":           {`items = {}`, `table.insert(c.items, "I" .. id) if #c.items > 1 then %s end`, `false`, `true`, false},
		"a zero":                {`due = 100 + n`, `c.due = 0 %s`, `false`, `true`, false},
		"an empty string":       {`note = ""`, `c.note = "N" .. id %s`, `false`, `true`, false},
		"two equal numbers":     {`total = 100 + n * 7 % 24, paid = 99 + n * 7 % 24`, `c.paid = c.total %s`, `false`, `true`, false},
		"one of several states": {`state = n % 2 == 0 and "new" or "seen"`, `c.state = "done" %s`, `false`, `true`, false},
		"rows of another table": {``, `table.insert(self.orders, {cart = id}) %s`, `0`, `c.old + 1`, false},

		"the only flag":           {``, `%s`, `false`, `true`, true},
		"a flag as a number":      {``, `%s`, `0`, `1`, true},
		"the only reason":         {``, `%s`, `nil`, `"R" .. id`, true},
		"beside unrelated fields": {`age = 30 + n % 5, tags = n % 2 == 0 and {n} or {}, vip = n % 3 == 0`, `%s`, `false`, `true`, true},
		"beside a constant":       {`limit = 8`, `%s`, `false`, `true`, true},
	} {
		script := func(version int, fields, write string) command.Script {
			return command.Script{Name: "carts.lua", Source: fmt.Sprintf(cartsScript, version, fields, fmt.Sprintf(c.put, write), "c.old = nil")}
		}
		fs := persist.NewMemFS()
		w := newFakeNode(t, "n1", fs)
		w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
		w.deploy(script(1, "old = "+c.initial+", "+c.fields, "c.old = "+c.written))
		first := func(count int, method string) uint64 {
			var calls [][]byte
			for i := range count {
				calls = append(calls, call("carts", method, fmt.Sprint("c", i)))
			}
			return w.commit(calls...)
		}
		first(24, "open")
		first(8, "put")
		last := first(4, "put")
		r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{script(2, c.fields, "c.updated = now()")}, 0, last)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		g := r.Migration
		if (len(g.Losses) > 0) != c.loses {
			t.Errorf("%s: got the losses %+v, want a loss: %v", name, g.Losses, c.loses)
		}
		if !strings.Contains(fmt.Sprint(g.Changes), "[*].old") || !strings.Contains(fmt.Sprint(g.Differences), "[*].updated") {
			t.Errorf("%s: got the changes %q and the differences %q, want them to name the old and the new field", name, g.Changes, g.Differences)
		}
	}
}
