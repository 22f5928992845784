package watch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Events from before machine version 16 have no prototype. A permission by prototype covers those of an object that still
// exists. If the object is gone, the subscriber is told where to resume.
func TestReplayOfEventsWithoutPrototype(t *testing.T) {
	m := luafsm.New(luafsm.Options{})
	apply := func(commands ...[]byte) {
		for _, cmd := range commands {
			var results luafsm.Results
			m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{}, cmd)}, &results)
			if r, _ := command.ParseResult(results.At(0)); r.Err() != nil {
				t.Fatal(r.Err())
			}
		}
	}
	sell := func(object string) []byte { return command.AppendCall(nil, 0, 0, object, "sell", nil) }
	resume := func(permission string, after uint64) string {
		rights, _ := access.ParseRights([]string{permission})
		user := access.User{Name: "billing", Rights: rights}
		spec := wire.Watch{Topic: "sold", Start: wire.WatchAfterNumber, After: after}
		w := &Watch{hub: &Hub{host: usersHost{users: access.Users{user.Name: user}}}, user: user, login: user.Login(), spec: spec}
		v := m.Publish()
		defer v.Release()
		r, _ := command.ParseResult(w.replay(luafsm.NewQuerier(), v))
		if r.Err() != nil {
			return fmt.Sprintf("%v: %s", r.Code, r.Message)
		}
		replay, _ := wire.DecodeReplay(r.Values)
		var objects []string
		for _, e := range replay.Events {
			objects = append(objects, e.Object)
		}
		return strings.Join(objects, " ")
	}

	const source = `for _, name in ipairs({"store", "bank"}) do object(name).replicated.sell = function() emit("sold") end end`
	apply(command.AppendUpgrade(nil, 15), command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "shops.lua", Source: source}}),
		command.AppendCreate(nil, 0, 0, "acme", "store"), command.AppendCreate(nil, 0, 0, "reused", "bank"),
		sell("reused"), sell("acme"), sell("bank"), command.AppendUpgrade(nil, luafsm.MachineVersion), sell("store"))
	if got := resume("read:@store", 0); got != "acme store" {
		t.Errorf("got %q, want the events of acme and store", got)
	}

	apply(command.AppendDrop(nil, 0, 0, "reused"), command.AppendCreate(nil, 0, 0, "reused", "store"))
	if got := resume("read:@store", 0); !strings.HasPrefix(got, "not_found") || !strings.HasSuffix(got, "the oldest valid cursor is event 1") {
		t.Errorf("after the name has passed to another prototype: got %q, want not_found with a cursor", got)
	}
	if got := resume("read:@store", 1); got != "acme store" {
		t.Errorf("from that cursor: got %q, want the events of acme and store", got)
	}
	if got := resume("read:acme", 0); got != "acme" {
		t.Errorf("with a permission by name: got %q, want the event of acme", got)
	}
}
