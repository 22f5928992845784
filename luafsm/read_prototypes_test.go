package luafsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// The two prototypes have methods of the same names.
const storeAndVault = `for _, name in ipairs({"store", "vault"}) do
  local P = object(name)
  function P:init() self.n = 0 end
  function P.replicated:sell() self.n = self.n + 1 emit("sold") return name end
  function P.replicated:wipe() end
  function P.query:kind() return name end
end`

func newTenantsRig(t testing.TB) *rig {
	r := newRig(t)
	r.mustDeploy("tenants.lua", storeAndVault)
	r.apply(command.AppendCreate(nil, 0, 0, "acme", "store"), command.AppendCreate(nil, 0, 0, "safe", "vault"))
	return r
}

// queryWith runs a query for a user with the given permissions.
func (r *rig) queryWith(query []byte, permissions ...string) string {
	r.t.Helper()
	rights, err := access.ParseRights(permissions)
	if err != nil {
		r.t.Fatal(err)
	}
	v := r.m.Publish()
	defer v.Release()
	q := NewQuerier()
	q.User = access.User{Name: "app", Rights: rights}
	res, _ := command.ParseResult(q.Query(v, query, nil))
	return show(res)
}

// A name passes to another prototype and back within one entry. Each call, change and event has the prototype of
// its own index.
func TestPermissionByPrototypeFollowsNoName(t *testing.T) {
	r := newTenantsRig(t)
	r.cmd(setUser("app", 1, "call:@store.sell"))
	r.m.WatchPlace("acme", nil)
	sell := command.AppendCall(nil, 0, 0, "acme", "sell", nil)
	asApp, drop := r.wrapAsUser("app", sell), command.AppendDrop(nil, 0, 0, "acme")
	results := r.apply(asApp, drop, asApp, command.AppendCreate(nil, 0, 0, "acme", "vault"), asApp, sell,
		drop, command.AppendCreate(nil, 0, 0, "acme", "store"), asApp)

	const denied = "denied: app may not call acme: no permitted prototype has such an instance"
	r.expect("an instance", show(results[0]), "store")
	r.expect("a missing object", show(results[2]), denied)
	r.expect("an instance of another prototype", show(results[4]), denied)
	r.expect("a later instance", show(results[8]), "store")

	var changes, events []string
	for _, c := range r.m.Changes() {
		changes = append(changes, c.Prototype)
	}
	r.expect("the changes", fmt.Sprintf("%q", slices.Compact(changes)), `["store" "" "vault" "" "store"]`)
	v := r.m.Publish()
	defer v.Release()
	kept, _ := v.EventsAfter(0, 10)
	for _, e := range kept {
		events = append(events, e.Prototype)
	}
	r.expect("the events", fmt.Sprint(events), "[store vault store]")
	r.expect("another method", r.applyAsUser("app", command.AppendCall(nil, 0, 0, "acme", "wipe", nil)), "denied: app may not call acme:wipe")
}

func TestUnreadableInstances(t *testing.T) {
	r := newTenantsRig(t)
	for permission, want := range map[string]string{
		"read":             "false",
		"read:@store":      "false",
		"read:store,ac*":   "false",
		"read:store":       "true",
		"read:acme":        "true",
		"read:@store.kind": "true",
		"read:@vault":      "true",
	} {
		r.expect(permission, r.queryWith(command.AppendUnreadable(nil, "store"), permission), want)
	}
}

func TestCallable(t *testing.T) {
	r := newTenantsRig(t)
	for permission, want := range map[string]string{
		"call":             "true",
		"call:acme.wipe":   "true",
		"call:@store":      "true",
		"call:@store.wipe": "true",
		"call:@store.kind": "false",
		"call:@vault.wipe": "false",
		"read:@store":      "false",
	} {
		r.expect(permission, r.queryWith(command.AppendCallable(nil, "acme", "wipe"), permission), want)
	}
}

// A user from before machine version 4 may have a pattern with @. Up to version 15, that is the name of an object.
func TestOldPatternWithAtSign(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("tenants.lua", storeAndVault)
	r.cmd(setUser("app", 1, "call:@store"))
	r.cmd(command.AppendUpgrade(nil, 15))
	r.expect("the prototype", r.applyAsUser("app", command.AppendCall(nil, 0, 0, "store", "sell", nil)), "denied: app may not call store")
	r.expect("the name", r.applyAsUser("app", command.AppendCall(nil, 0, 0, "@store", "sell", nil)), `not_found: no object "@store"`)
}
