package replica

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

var userKey = bytes.Repeat([]byte{1}, 32)

func setUser(name string, rights ...string) []byte {
	return command.AppendSetUser(nil, 0, 0, name, userKey, userKey, rights)
}

// reportedUsers returns the names of the users that the replica last reported through
// Effects.Users.
func (m *member) reportedUsers() string {
	return fmt.Sprint(slices.Sorted(maps.Keys(m.users[len(m.users)-1])))
}

// A replica passes the cluster's list of users to the node that hosts it, through Effects.Users. It
// must do so at startup and whenever a log entry or an installed snapshot changes the list, and at
// no other time.
func TestHostIsNotifiedOfUsers(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.member(3)
	wantNotified := func(situation, users string, notifications int) {
		t.Helper()
		if m.reportedUsers() != users || len(m.users) != notifications {
			t.Fatalf("%s: told of %s, %d times; want %s, %d times", situation, m.reportedUsers(), len(m.users), users, notifications)
		}
	}
	wantNotified("at the start", "[]", 1)
	c.mustRequest(1, wire.OpPropose, setUser("anna", "call"))
	c.inc(1)
	wantNotified("added", "[anna]", 2)
	c.mustRequest(1, wire.OpCheck, setUser("ben", "call"))
	c.inc(1)
	wantNotified("tried out", "[anna]", 2)

	m.down = true
	c.mustRequest(1, wire.OpPropose, setUser("ben", "call"))
	for range 5 {
		c.inc(1)
	}
	c.request(1, wire.Request{Op: wire.OpSnapshot})
	c.tickN(5)
	m.down = false
	c.tickUntil("the snapshot", func() bool { return len(m.replaced) > 0 })
	wantNotified("installed", "[anna ben]", 3)
	c.tickUntil("the rest", func() bool { return m.r.Applied() == c.leader().r.Applied() })
	c.request(3, wire.Request{Op: wire.OpSnapshot})
	c.tickN(1)
	m.start(raft.Configuration{})
	wantNotified("started again", "[anna ben]", 4)
}

// TestCommandsHaveTheirUser sends calls and deploys both through the leader and through a follower.
// The log must record which user sent each command. The state machine must reject a command if that
// user lacks the permission for it.
func TestCommandsHaveTheirUser(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	scripts := []command.Script{{Name: "who.lua", Source: `local Who = object "who"
function Who:init() local _, user = caller() self.by = user end
function Who.replicated:am_i() local _, user = caller() return user end`}}
	c.mustRequest(1, wire.OpPropose, setUser("anna", "call:who", "deploy"))
	c.mustRequest(1, wire.OpPropose, setUser("ben", "call:who"))
	ask := func(through raft.ID, user string, op wire.Op, cmd []byte) string {
		t.Helper()
		login := ""
		if user != "" {
			login = access.User{Name: user, Public: userKey}.Login()
		}
		res, ok := c.request(through, wire.Request{Op: op, Login: login, Payload: cmd})
		if !ok {
			t.Fatal("not answered")
		}
		if res.Code != command.CodeOK {
			return res.Message
		}
		return fmt.Sprintf("%q", res.Values)
	}
	amI := command.AppendCall(nil, 0, 0, "who", "am_i", nil)
	deploy := command.AppendDeploy(nil, 0, 0, scripts)
	for _, through := range []raft.ID{1, 2} {
		for _, step := range []struct {
			user string
			op   wire.Op
			cmd  []byte
			want string
		}{
			{"ben", wire.OpDeploy, deploy, "ben may not deploy"},
			{"anna", wire.OpDeploy, deploy, `"\x91\xbdwho: new, version 1 (who.lua)"`},
			{"anna", wire.OpPropose, amI, `"\x91\xa4anna"`},
			{"ben", wire.OpPropose, amI, `"\x91\xa3ben"`},
			{"", wire.OpPropose, amI, `"\x91\xc0"`},
			{"ben", wire.OpPropose, inc(), "ben may not call counter"},
			{"carl", wire.OpPropose, amI, "there is no user carl any more"},
			{"anna", wire.OpPropose, command.AppendBy(nil, "ben", amI), "unreadable command: command kind 10 with 3 fields: unexpected type"},
			{"anna", wire.OpPropose, command.AppendDrop(nil, 0, 0, "who"), `"\x90"`},
		} {
			if got := ask(through, step.user, step.op, step.cmd); got != step.want {
				t.Errorf("%q through %d: %s, want %s", step.user, through, got, step.want)
			}
		}
	}
	c.tickN(1)
	c.wantEqualStates()
}
