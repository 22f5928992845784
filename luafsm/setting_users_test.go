package luafsm

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// setUser returns a command that creates or updates a user with the given permissions. The user's
// cryptographic keys are derived from the one-byte secret, so different secrets give different
// keys.
func setUser(name string, secret byte, permissions ...string) []byte {
	public, node := bytes.Repeat([]byte{secret}, userKeyBytes), bytes.Repeat([]byte{secret + 1}, userKeyBytes)
	return command.AppendSetUser(nil, 0, 0, name, public, node, permissions)
}

func removeUser(name string) []byte { return command.AppendSetUser(nil, 0, 0, name, nil, nil, nil) }

// wrapAsUser marks cmd as having been sent by the given user, authenticated with that user's
// current secret.
func (r *rig) wrapAsUser(user string, cmd []byte) []byte {
	u := (*r.m.Users())[user]
	u.Name = user // sets the name even if the user does not exist
	return command.AppendBy(nil, u.Login(), cmd)
}

// applyAsUser applies one command as the given user.
func (r *rig) applyAsUser(user string, cmd []byte) string {
	r.t.Helper()
	return show(r.apply(r.wrapAsUser(user, cmd))[0])
}

func (r *rig) users() string {
	r.t.Helper()
	return show(r.query(command.AppendUsers(nil)))
}

func TestUsers(t *testing.T) {
	r := newRig(t)
	many := make([]string, 100)
	for i := range many {
		many[i] = "read"
	}
	for _, c := range []struct {
		name                  string
		cmd                   []byte
		wantPrefix, wantUsers string // the start of the result, and the list of users afterwards
	}{
		{"add", setUser("anna", 1, "read", "call:counter,kv*"), "", "{{anna,{read,call:counter,kv*}}}"},
		{"add another", setUser("Al", 3, "admin"), "", "{{Al,{admin}},{anna,{read,call:counter,kv*}}}"},
		{"replace", setUser("anna", 5, "deploy"), "", "{{Al,{admin}},{anna,{deploy}}}"},
		{"remove", removeUser("Al"), "", "{{anna,{deploy}}}"},
		{"remove nobody", removeUser("Al"), "not_found: no user \"Al\"", "{{anna,{deploy}}}"},
		{"bad name", setUser("a b", 1, "read"), "bad_argument: invalid user name \"a b\"", "{{anna,{deploy}}}"},
		{"bad right", setUser("anna", 1, "write"), "bad_argument: unknown permission \"write\"", "{{anna,{deploy}}}"},
		{"colon", setUser("anna", 1, "call:t:inc"), "bad_argument: invalid permission", "{{anna,{deploy}}}"},
		{"no rights", setUser("anna", 1), "bad_argument: got 0 permissions", "{{anna,{deploy}}}"},
		{"too many rights", setUser("anna", 1, many...), "bad_argument: got 100 permissions", "{{anna,{deploy}}}"},
		{"short key", command.AppendSetUser(nil, 0, 0, "anna", []byte("x"), make([]byte, 32), []string{"read"}), "bad_argument: user anna: keys of 1 and 32 bytes", "{{anna,{deploy}}}"},
		{"one key", command.AppendSetUser(nil, 0, 0, "anna", make([]byte, 32), nil, []string{"read"}), "bad_argument: ", "{{anna,{deploy}}}"},
		{"bytes behind it", append(removeUser("anna"), 0), "bad_argument: unreadable", "{{anna,{deploy}}}"},
	} {
		had := r.m.Users()
		was := maps.Clone(*had)
		tried := r.m.Digest()
		res := decodeResult(t, r.m.DryRun(c.cmd, r.clock, nil))
		if r.m.Users() != had || r.m.Digest() != tried {
			t.Errorf("%s: the dry run (%s) has changed the users", c.name, show(res))
		}
		got := show(r.apply(c.cmd)[0])
		if !strings.HasPrefix(got, c.wantPrefix) || (c.wantPrefix == "" && got != "") {
			t.Errorf("%s: %s, want %s", c.name, got, c.wantPrefix)
		}
		if (r.m.Users() != had) != (c.wantPrefix == "") || fmt.Sprint(*had) != fmt.Sprint(was) {
			t.Errorf("%s: a snapshot of the users was changed, or none was made", c.name)
		}
		if wantUsers := r.users(); wantUsers != c.wantUsers {
			t.Errorf("%s: %s, want %s", c.name, wantUsers, c.wantUsers)
		}
		if again := restored(t, r.m).Users(); fmt.Sprint(*again) != fmt.Sprint(*r.m.Users()) {
			t.Errorf("%s: restored %v, want %v", c.name, *again, *r.m.Users())
		}
	}
	// The stored users must not depend on the commands that led to them. Create the one remaining
	// user directly on a new state machine, and compare the two.
	other := newRig(t)
	other.apply(setUser("anna", 5, "deploy"))
	a, b := r.m.store.Section(sectionUsers), other.m.store.Section(sectionUsers)
	if showSection(t, r.m, a) != showSection(t, other.m, b) {
		t.Error("equal users, and another state")
	}
}

func showSection(t *testing.T, m *Machine, section *state.Table) string {
	v := m.store.Publish()
	defer v.Release()
	b, err := state.AppendValue(nil, v, section, state.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestUsersAreBounded(t *testing.T) {
	r := newRig(t)
	users := access.Users{}
	for i := range access.UsersMax {
		users[fmt.Sprint(i)] = access.User{}
	}
	r.m.users = &users
	if got := show(r.apply(setUser("anna", 1, "read"))[0]); !strings.HasPrefix(got, "budget: ") {
		t.Error(got)
	}
	if got := show(r.apply(setUser("7", 1, "read"))[0]); got != "" {
		t.Error(got)
	}
}

func TestUsersAreBoundedInBytes(t *testing.T) {
	rights := slices.Repeat([]string{"read:" + strings.Repeat(strings.Repeat("o", 127)+",", 63) + "o"}, 16)
	r := rigAt(t, 2)
	r.set(command.DerivedQuota, quota.ShareBaseMin)
	add := func(name string, rights ...string) string { return show(r.apply(setUser(name, 1, rights...))[0]) }
	// Version 2 of the state machine does not limit the memory that users take. Add enough users to
	// exceed the limit that will apply after the upgrade.
	for i := range 50 {
		if got := add(fmt.Sprint("u", i), rights...); got != "" {
			t.Fatal(got)
		}
	}
	r.apply(command.AppendUpgrade(nil, MachineVersion))
	if got := add("anna", "read"); !strings.HasPrefix(got, "budget: users take") {
		t.Errorf("a new user: %s", got)
	}
	if got := add("u0", rights...) + add("u1", "read") + add("u2", "read") + add("u3", "read") + add("anna", "read"); got != "" {
		t.Errorf("replacing users, and adding one when there is room: %s", got)
	}
}

// A snapshot with undecodable users is rejected, because it would be unclear who has access.
func TestRestoreRejectsMalformedUsers(t *testing.T) {
	key := strings.Repeat("k", userKeyBytes)
	for name, parts := range map[string][]lua.LValue{
		"nothing":     {},
		"no keys":     {lua.LNumber(1), lua.LTrue, lua.LString("read")},
		"no right":    {lua.LString(key), lua.LString(key)},
		"a bad right": {lua.LString(key), lua.LString(key), lua.LString("all")},
	} {
		r := newRig(t)
		r.m.begin()
		u := r.m.store.NewTable(0, 0)
		for i, p := range parts {
			must(u.SetIndex(i+1, p))
		}
		must(r.m.store.Section(sectionUsers).SetString("anna", u))
		r.m.commit()
		v := r.m.Publish()
		var b bytes.Buffer
		if err := v.Dump(&b); err != nil {
			t.Fatal(err)
		}
		if _, err := Restore(&b, Options{}); err == nil {
			t.Errorf("%s: restored", name)
		}
	}
}

// A node checks a user's permissions when it receives a command, but they may be revoked before the
// command is applied. The state machine must therefore check them again.
func TestPermissionsAreCheckedOnApply(t *testing.T) {
	r, _ := sessionRig(t)
	r.apply(setUser("anna", 1, "read", "call:t"), setUser("dan", 3, "deploy"), setUser("root", 5, "admin"), setUser("rita", 7, "read"))
	inc := command.AppendCall(nil, 0, 0, "t", "inc", nil)
	for _, c := range []struct {
		user string
		cmd  []byte
		want string
	}{
		{"anna", inc, "1"},
		{"anna", command.AppendCall(nil, 0, 0, "u", "inc", nil), "denied: anna may not call u"},
		{"anna", command.AppendCreate(nil, 0, 0, "u", "t"), "denied: anna may not deploy"},
		{"anna", command.AppendSetting(nil, 0, 0, "events", 7), "denied: anna does not have the admin permission"},
		{"anna", setUser("anna", 1, "admin"), "denied: anna does not have the admin permission"},
		{"rita", inc, "denied: rita may not call t"},
		{"rita", command.AppendOpen(nil), "denied: rita may not call anything"},
		{"dan", command.AppendCreate(nil, 0, 0, "u", "t"), ""},
		{"dan", command.AppendDrop(nil, 0, 0, "u"), ""},
		{"dan", removeUser("anna"), "denied: dan does not have the admin permission"},
		{"root", command.AppendSetting(nil, 0, 0, "events", 7), ""},
		{"root", command.AppendTick(nil), "denied: root may not do this: it is reserved for cluster members"},
		{"root", command.AppendUpgrade(nil, MachineVersion+1), "bad_argument: unreadable command"},
		{"root", command.AppendBy(nil, "dan", inc), "bad_argument: unreadable command"},
		{"root", command.AppendBy(nil, "", inc), "bad_argument: unreadable command"},
		{"nobody", inc, "denied: there is no user nobody any more"},
		{"root", removeUser("anna"), ""},
		{"anna", inc, "denied: there is no user anna any more"},
	} {
		was := r.counterValue()
		got := r.applyAsUser(c.user, c.cmd)
		if !strings.HasPrefix(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s: % x: %q, want %q", c.user, c.cmd, got, c.want)
		}
		if strings.Contains(got, ": ") && r.counterValue() != was {
			t.Errorf("%s: % x: %q, and it had an effect", c.user, c.cmd, got)
		}
	}
	if r.m.Err() != nil {
		t.Error(r.m.Err())
	}
}

// A session can be used only by the user who opened it, and only while that user's secret is
// unchanged.
func TestSessionsHaveOwners(t *testing.T) {
	r, memberSession := sessionRig(t)
	r.apply(setUser("anna", 1, "call"), setUser("ben", 3, "call"))
	res := r.apply(r.wrapAsUser("anna", command.AppendOpen(nil)))[0]
	annaSession := command.OpenedSession(res)
	serial := uint64(0)
	expectCall := func(user string, session uint64, want string) {
		t.Helper()
		serial++
		cmd := sessionCall(session, serial, 0, "t", "who")
		if user != "" {
			cmd = r.wrapAsUser(user, cmd)
		}
		twin := restored(t, r.m)
		got := show(r.apply(cmd)[0])
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q in the session %d: %s, want %s", user, session, got, want)
		}
		other := &rig{t: t, m: twin, clock: r.clock, seed: r.seed}
		if again := show(other.apply(cmd)[0]); again != got || twin.Digest() != r.m.Digest() {
			t.Errorf("%q in the session %d: %s, on a restored machine %s", user, session, got, again)
		}
	}
	const denied = "denied: session "
	expectCall("anna", annaSession, fmt.Sprintf("%016x anna", annaSession))
	expectCall("ben", annaSession, denied)
	expectCall("", annaSession, denied)
	expectCall("", memberSession, fmt.Sprintf("%016x nil", memberSession))
	expectCall("anna", memberSession, denied)
	r.apply(setUser("anna", 5, "call"))
	expectCall("anna", annaSession, denied) // anna's secret has changed since she opened the session
	r.apply(setUser("anna", 1, "call"))
	expectCall("anna", annaSession, fmt.Sprintf("%016x anna", annaSession))

	// A retry gets the original result even if the permission has since been revoked. A deleted user
	// gets no result.
	call := r.wrapAsUser("anna", sessionCall(annaSession, 100, 0, "t", "inc"))
	if got := show(r.apply(call)[0]); got != "1" {
		t.Fatal(got)
	}
	r.apply(setUser("anna", 1, "call:other"))
	if got := show(r.apply(call)[0]); got != "1" {
		t.Error(got)
	}
	// A lagging node may still accept a user's old secret. Give anna a new secret and the admin
	// permission. A command that was authenticated with her old secret must now be denied, instead
	// of running with her new permissions.
	r.apply(setUser("anna", 7, "admin"))
	if got := show(r.apply(call)[0]); got != "denied: user anna has another secret by now" {
		t.Error(got)
	}
	r.apply(removeUser("anna"))
	if got := show(r.apply(call)[0]); got != "denied: there is no user anna any more" {
		t.Error(got)
	}
}

func TestCaller(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
function T:init() self.by_name = select(2, caller()) or "none" end
function T.replicated:who() return caller() end
function T.replicated:later() after(0, "fire") end
function T.replicated:fire() local s, u = caller() self.by_name = "timer " .. tostring(u) end
function T.query:name() return self.by_name end
function T.query:ask() return caller() end`)
	r.apply(setUser("anna", 1, "admin"))
	name := func() string { return show(r.query(command.AppendQuery(nil, "t", "name", nil))) }
	who := command.AppendCall(nil, 0, 0, "t", "who", nil)
	for _, c := range []struct{ what, got, want string }{
		{"a member", show(r.apply(who)[0]), "nil nil"},
		{"a user", r.applyAsUser("anna", who), "nil anna"},
		{"a member behind a user", show(r.apply(who)[0]), "nil nil"},
		{"a query", show(r.query(command.AppendQuery(nil, "t", "ask", nil))), "nil nil"},
		{"init", r.applyAsUser("anna", command.AppendCreate(nil, 0, 0, "u", "t")) + show(r.query(command.AppendQuery(nil, "u", "name", nil))), "anna"},
		{"init of a member", name(), "none"},
		{"a timer", r.applyAsUser("anna", command.AppendCall(nil, 0, 0, "t", "later", nil)) + show(r.apply(command.AppendTick(nil))[0]) + name(), "1timer nil"},
	} {
		if c.got != c.want {
			t.Errorf("%s: %q, want %q", c.what, c.got, c.want)
		}
	}
}

// A dry run does not reject an unknown user. The reason is that a new leader may dry-run a user's
// deploy before it has applied the entry that added the user. If the user really does not exist,
// the deploy is rejected when it is applied.
func TestDryRunOfUnknownUser(t *testing.T) {
	r, _ := sessionRig(t)
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "u.lua", Source: `local U = object "u"`}})
	for _, cmd := range [][]byte{deploy, command.AppendIn(nil, deploy, 1<<40, 1, 0)} {
		cmd = r.wrapAsUser("anna", cmd)
		if got := show(decodeResult(t, r.m.DryRun(cmd, r.clock, nil))); got != "u: new, version 1 (u.lua)" {
			t.Error(got)
		}
		if got := show(r.apply(cmd)[0]); got != "denied: there is no user anna any more" {
			t.Error(got)
		}
	}
}

// When a user opens more sessions than the limit allows, that user's own oldest sessions must be
// evicted. The sessions of other users must be kept.
func TestSessionsOfAUser(t *testing.T) {
	r, a := sessionRig(t)
	r.cmd(command.AppendSetting(nil, 0, 0, "sessions", 6))
	r.cmd(setUser("anna", 1, "call"))
	r.cmd(setUser("ben", 3, "call"))
	open := func(user string) (id uint64) {
		t.Helper()
		r.clock += 2000
		if _, err := fmt.Sscanf(r.applyAsUser(user, command.AppendOpen(nil)), "%d", &id); err != nil {
			t.Fatal(err)
		}
		return id
	}
	alive := func(user string, id, serial uint64) bool {
		cmd := command.AppendIn(nil, command.AppendCall(nil, 0, 0, "t", "inc", nil), id, serial, 0)
		if user == "" {
			return !strings.HasPrefix(show(r.apply(cmd)[0]), "session:")
		}
		return !strings.HasPrefix(r.applyAsUser(user, cmd), "session:")
	}
	bens, first := open("ben"), open("anna")
	for range 20 {
		open("anna")
	}
	if alive("anna", first, 1) {
		t.Error("anna's oldest session is there still")
	}
	if !alive("ben", bens, 1) || !alive("", a, 1) {
		t.Error("sessions of others are gone")
	}
	r.clock += 3601 * 1000
	r.apply(command.AppendTick(nil))
	if n := r.m.store.Section(sectionOwned).Count(nil); n != 0 {
		t.Errorf("%d entries of ended sessions are left", n)
	}
}

// Old logs must replay unchanged, so earlier versions of the state machine keep their own rules for
// users. They return their original error messages, and accept a permission that matches no valid
// object name. A user with such a permission must survive a restore from a snapshot.
func TestUsersOfEarlierVersions(t *testing.T) {
	r := newRigV1(t)
	for _, c := range []struct {
		cmd  []byte
		want string
	}{
		{setUser("anna", 1, "call:t:inc"), ""},
		{setUser("a b", 1, "read"), `bad_argument: user "a b": want 1 to 64 letters, digits and any of . _ -`},
		{setUser("ben", 1), "bad_argument: 0 rights given, want 1 to 16"},
		{setUser("ben", 1, "write"), `bad_argument: right "write": want read, call, deploy or admin`},
		{setUser("ben", 1, "admin:t"), `bad_argument: right "admin:t": admin is for all objects`},
		{setUser("ben", 1, "read:*t"), `bad_argument: right "read:*t": want names of objects with commas between them; * may stand at the end of one`},
	} {
		if got := show(r.apply(c.cmd)[0]); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
	if got := r.applyAsUser("anna", removeUser("anna")); got != "denied: anna is no administrator" {
		t.Error(got)
	}
	if _, known := (*restored(t, r.m).Users())["anna"]; !known {
		t.Error("the user was not restored")
	}
}
