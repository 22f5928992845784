package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

const whoScript = `local W = object "who"
function W.replicated:call() return (select(2, caller())) end
function W.replicated:arm() after(0, "ring") end
function W.replicated:ring() self.rang = select(2, caller()) or "nobody" end
function W.query:query() return (select(2, caller())) end`

var callWho = command.AppendCall(nil, 0, 0, "who", "call", nil)

// applyOnBehalfOf applies cmd as if the account named sender had sent it on behalf of endUser, and
// returns the formatted result. If sender is empty, the command comes from a cluster member.
func (r *rig) applyOnBehalfOf(sender, endUser string, cmd []byte) string {
	r.t.Helper()
	by := command.Sender{As: endUser}
	if sender != "" {
		by.Login = (*r.m.Users())[sender].Login()
	}
	return show(r.apply(by.Append(nil, cmd))[0])
}

func permit(name string, rights ...string) []byte {
	return command.AppendSetUser(nil, 0, 0, name, nil, nil, rights)
}

func TestActing(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("who.lua", whoScript)
	r.apply(setUser("app", 1, "call:who.call,who.arm", "as:shop:*,root"), setUser("root", 3, "admin"), setUser("ci", 5, "deploy"), setUser("idle", 7, "as:*"))
	r.m = restored(t, r.m)
	for _, c := range []struct {
		user, name string
		cmd        []byte
		want       string
	}{
		{"app", "shop:anna", callWho, "shop:anna"},
		{"app", "", callWho, "app"},
		{"app", "shop", callWho, "denied: app may not act for 'shop'"},
		{"app", "root", callWho, "root"},
		{"app", "root", removeUser("ci"), "denied: app does not have the admin permission"},
		{"ci", "anna", callWho, "denied: ci may not act for 'anna'"},
		{"idle", "anna", callWho, "denied: idle may not call who"},
		{"root", "anna", callWho, "anna"},
		{"", "anna", callWho, "anna"},
		{"", "anna", command.AppendExec(nil, "return who:call()", nil), "anna"},
		{"app", "shop:anna", command.AppendCall(nil, 0, 0, "who", "arm", nil), ""},
	} {
		if got := r.applyOnBehalfOf(c.user, c.name, c.cmd); got != c.want {
			t.Errorf("%q as %q: got %s, want %s", c.user, c.name, got, c.want)
		}
	}
	r.apply(command.AppendTick(nil))
	if got := show(r.query(command.AppendGet(nil, "who", args("rang")))); got != "nobody" {
		t.Errorf("a timer acted for %s", got)
	}
}

func TestActingInQueries(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("who.lua", whoScript)
	v := r.m.Publish()
	defer v.Release()
	rights, _ := access.ParseRights([]string{"deploy", "as:shop:*"})
	for _, query := range [][]byte{
		command.AppendQuery(nil, "who", "query", nil),
		command.AppendExplain(nil, "who", "query", nil),
		command.AppendExplain(nil, "who", "call", nil),
		command.AppendExecQuery(nil, command.ExecReadOnly, "return who:query()", nil),
		command.AppendExecQuery(nil, command.ExecDryRun, "return who:call()", nil),
	} {
		for _, c := range []struct {
			user access.User
			code command.Code
		}{
			{access.User{Acting: "shop:anna"}, command.CodeOK},
			{access.User{Name: "app", Rights: rights, Acting: "shop:anna"}, command.CodeOK},
			{access.User{Name: "app", Rights: rights, Acting: "bank:anna"}, command.CodeDenied},
		} {
			res := decodeResult(t, (&Querier{User: c.user}).Query(v, query, nil))
			if values := string(res.Values); res.Code != c.code || strings.Contains(values, "may not") || (c.code == command.CodeOK && !strings.Contains(values, "shop:anna")) {
				t.Errorf("%q by %q as %q: %v %q", query, c.user.Name, c.user.Acting, res.Err(), values)
			}
		}
	}
}

func TestRetryUnderAnotherName(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("who.lua", whoScript)
	call := command.AppendIn(nil, callWho, command.OpenedSession(r.apply(command.AppendOpen(nil))[0]), 1, 0)
	r.applyOnBehalfOf("", "anna", call)
	r.m = restored(t, r.m)
	for _, got := range []string{r.applyOnBehalfOf("", "ben", call), show(r.apply(call)[0])} {
		if !strings.HasPrefix(got, "mismatch") {
			t.Errorf("got %s, want a mismatch", got)
		}
	}
	if got := r.applyOnBehalfOf("", "anna", call); got != "anna" {
		t.Errorf("the retry got %s", got)
	}
}

// A user's permissions can be changed without replacing the user's cryptographic keys, and the
// user's login and sessions must then stay valid. However, a client that has cached the list of
// objects (the catalog) must get a new list, because the permissions determine which objects the
// user can see.
func TestPermissionsChangeWithoutKeys(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("who.lua", whoScript)
	r.apply(setUser("app", 1, "call:other"))
	login := (*r.m.Users())["app"].Login()
	session := command.OpenedSession(r.apply(r.wrapAsUser("app", command.AppendOpen(nil)))[0])
	catalog := func(ask command.CatalogQuery) (command.CatalogResult, error) {
		v := r.m.Publish()
		defer v.Release()
		q := Querier{User: (*r.m.Users())["app"]}
		return command.DecodeCatalogResult(decodeResult(t, q.Query(v, command.AppendCatalogQuery(nil, ask), nil)).Values)
	}
	before, _ := catalog(command.CatalogQuery{})
	since := uint64(r.m.Index())

	r.apply(permit("app", "call:who", "as:*"))
	if got := show(r.apply(command.Sender{Login: login, As: "anna"}.Append(nil, command.AppendIn(nil, callWho, session, 1, 0)))[0]); got != "anna" {
		t.Error(got)
	}
	if after, err := catalog(command.CatalogQuery{Since: since, Code: before.Code}); err != nil || after.Code == before.Code {
		t.Errorf("the catalog's code has not changed: %v", err)
	}
	if after, err := catalog(command.CatalogQuery{Since: since}); err != nil || len(after.Objects) != 1 {
		t.Errorf("the catalog has %v, %v", after.Objects, err)
	}
	if got := show(r.apply(permit("ben", "read"))[0]); got != `not_found: no user "ben"` {
		t.Error(got)
	}
	for _, bad := range []string{"as", "as:", "as:a,", "as:*@example.com", "as:a\n", "as:\xff", "as:" + strings.Repeat("a", 257)} {
		if got := show(r.apply(permit("app", bad))[0]); !strings.HasPrefix(got, "bad_argument") || r.users() != "{{app,{call:who,as:*}}}" {
			t.Errorf("%q: %s", bad, got)
		}
	}
}

// Version 4 of the state machine added acting on behalf of a user, and changing permissions without
// new keys. Under version 3 those commands must fail with the same errors as in earlier releases.
func TestActingInEarlierVersions(t *testing.T) {
	r := newRigV1(t)
	r.apply(command.AppendUpgrade(nil, 3), setUser("app", 1, "call"))
	for _, c := range [][2]string{
		{r.applyOnBehalfOf("", "anna", callWho), "bad_argument: unreadable command: command kind 10 with 4 fields"},
		{show(r.apply(setUser("app", 1, "as:*"))[0]), `bad_argument: right "as": want read, call, deploy or admin`},
		{show(r.apply(permit("app", "read"))[0]), "bad_argument: user app: keys of 0 and 0 bytes, want 32"},
		{show(r.apply(permit("ben", "read"))[0]), "bad_argument: user ben: keys of 0 and 0 bytes, want 32"},
	} {
		if !strings.HasPrefix(c[0], c[1]) {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}
