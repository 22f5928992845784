package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	lua "github.com/yuin/gopher-lua"
)

// A crowd is a rig in which several users open sessions. The user "" has no login.
type crowd struct {
	*rig
	opened map[string][]uint64
}

func newCrowd(r *rig) *crowd {
	r.cmd(setUser("anna", 1, "call"))
	r.cmd(setUser("ben", 3, "call"))
	return &crowd{r, map[string][]uint64{}}
}

func (c *crowd) as(user string, cmd []byte) string {
	if user == "" {
		return show(c.apply(cmd)[0])
	}
	return c.applyAsUser(user, cmd)
}

// open opens n sessions, one each second.
func (c *crowd) open(user string, n int) {
	c.t.Helper()
	for range n {
		c.clock += 1000
		c.openNow(user)
	}
}

func (c *crowd) openNow(user string) (id uint64) {
	c.t.Helper()
	if user == "" {
		id = c.openSession()
	} else if _, err := fmt.Sscanf(c.applyAsUser(user, command.AppendOpen(nil)), "%d", &id); err != nil {
		c.t.Fatal(err)
	}
	c.opened[user] = append(c.opened[user], id)
	return id
}

// left returns a character for each session that a user has opened: "+" if it exists, and else "-".
func (c *crowd) left(user string) (marks string) {
	for _, id := range c.opened[user] {
		if c.m.store.Section(sectionSessions).Get(nil, lua.LNumber(id)) == lua.LNil {
			marks += "-"
		} else {
			marks += "+"
		}
	}
	return marks
}

// A site has filled the table, and a worker then needs a few sessions at once. They replace the site's,
// even if those are from before the upgrade. Version 4 let the worker have only one.
func TestLargestOwnerLosesSessions(t *testing.T) {
	for _, site := range []string{"anna", ""} {
		for _, c := range []struct {
			before, after int
			site, worker  string
			evicted       uint64
		}{
			{MachineVersion, MachineVersion, "---+++++", "+++", 3},
			{4, MachineVersion, "---+++++", "+++", 3},
			{4, 4, "-+++++++", "--+", 0},
		} {
			r := newCrowd(rigAt(t, c.before))
			r.set("sessions", 8)
			r.open(site, 8)
			r.apply(command.AppendUpgrade(nil, c.after))
			r.m = restored(t, r.m)
			r.open("ben", 3)
			if r.left(site) != c.site || r.left("ben") != c.worker || r.m.ActiveSessionsEvicted() != c.evicted {
				t.Errorf("site %q, %+v: got %s and %s, and %d evicted", site, c, r.left(site), r.left("ben"), r.m.ActiveSessionsEvicted())
			}
		}
	}
}

// Idle sessions go before those of the largest owner, but only down to their owner's equal share. Their
// eviction is not counted.
func TestIdleSessionsGoFirst(t *testing.T) {
	r := newCrowd(newRig(t))
	r.set("sessions", 20)
	r.open("ben", 9)
	r.clock += 1000 * sessionIdleSeconds
	r.open("", 1)
	r.open("anna", 10+2)
	r.expect("the idle owner", r.left("ben"), "--+++++++")
	r.expect("active sessions evicted", fmt.Sprint(r.m.ActiveSessionsEvicted()), "0")
	r.open("anna", 3)
	r.expect("the idle owner, at its share", r.left("ben"), "--+++++++")
	r.expect("the largest owner", r.left("anna"), "---++++++++++++")
	r.expect("active sessions evicted", fmt.Sprint(r.m.ActiveSessionsEvicted()), "3")

	r.clock += 3601 * 1000
	r.apply(command.AppendTick(nil))
	r.expect("bytes after all have expired", fmt.Sprint(r.m.sessions.size()), "0")
}

// With little memory, the table is full before it has as many sessions as the setting allows. The same
// rule then applies, except that a login's large sessions displace each other.
func TestEvictionForSizeIsFair(t *testing.T) {
	r := newCrowd(smallRig(t))
	r.open("", 1)
	for r.m.ActiveSessionsEvicted() == 0 {
		r.openNow("anna")
	}
	for range 5 {
		r.open("ben", 1)
		id := r.opened["ben"][len(r.opened["ben"])-1]
		r.as("ben", sessionCall(id, 1, 0, "flood", "count"))
	}
	r.expect("small sessions", r.left("")+r.left("ben"), "++++++")

	for range 100 { // together, these would take all the memory
		r.clock += 1000
		r.as("", sessionCall(r.openNow(""), command.SessionWindow, 0, "flood", "count"))
	}
	r.checkPoolAtLimit("sessions")
	if left := r.left("anna"); strings.Count(left, "+") < len(left)*9/10 {
		t.Errorf("%d of %d small sessions are left", strings.Count(left, "+"), len(left))
	}
}
