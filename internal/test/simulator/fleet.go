package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// membersMax is the maximum number of hosts in service at once.
const membersMax = 7

func (w *world) makeMembers() {
	for i := range w.profile.Voters + w.profile.Joiners {
		role := raft.Voter
		if i >= w.profile.Voters {
			role = pick(w.rng, raft.Learner, raft.Learner, raft.Observer)
		}
		m := w.addMachine(role, i < w.profile.Voters)
		if m.founder {
			w.founding.Members = append(w.founding.Members, raft.Member{ID: m.id, Role: raft.Voter, Name: m.host, Addr: m.host})
		}
	}
}

// addMachine adds a host with an empty disk and a new ID.
func (w *world) addMachine(role raft.Role, founder bool) *member {
	id := raft.ID(len(w.machines) + 1)
	name := fmt.Sprintf("n%d", id)
	m := &member{w: w, id: id, name: name, host: name, role: role, founder: founder,
		disk:  &disk{MemFS: persist.NewMemFS()},
		skew:  w.between(-5*time.Second, 5*time.Second),
		drift: (2*w.rng.Float64() - 1) * w.profile.Drift,
	}
	if founder && id == 1 {
		m.skew += w.profile.WrongClock
	}
	m.priority = w.rng.IntN(w.profile.Priorities)
	w.machines[id] = m
	w.members = append(w.members, m)
	return m
}

// retire shuts a host down permanently. During the fault phase, a new host may replace it.
func (m *member) retire() {
	w := m.w
	w.log("%v is switched off for good", m)
	m.gone = true
	if m.up {
		m.disk.Kill()
		m.down()
	}
	w.members = slices.DeleteFunc(w.members, func(x *member) bool { return x == m })
	if w.atRisk == m {
		w.atRisk = nil
	}
	if !w.faults {
		return
	}
	shrinks := w.rng.IntN(4) == 0 && len(w.members) > 1 && !m.broken
	if shrinks || (w.profile.Memory && m.broken) {
		return
	}
	role := pick(w.rng, raft.Learner, raft.Learner, raft.Learner, raft.Observer)
	if m.broken {
		role = raft.Learner
	}
	w.After(w.between(10*time.Millisecond, time.Second), func() {
		if w.faults && len(w.members) < membersMax {
			w.stats.Replaced++
			x := w.addMachine(role, false)
			w.log("%v takes the place of %v", x, m)
			x.start()
		}
	})
}

// breaks takes a host out of service because its disk is corrupt or lost.
func (m *member) breaks(why string) {
	w := m.w
	w.log("%v is broken: %s", m, why)
	m.broken = true
	w.atRisk = m
	if m.up {
		m.disk.Kill()
		m.down()
	}
}

// forget stops a memory-only member. Its replacement has the same name but a new ID, an
// empty log and no vote. The old ID stays in the configuration until it is removed.
func (m *member) forget(how string) {
	w := m.w
	w.stats.Forgot++
	if !w.profile.durability().Forgets() { // reached only when a mutant is active
		w.log("%v forgets everything: %s", m, how)
		m.disk = &disk{MemFS: persist.NewMemFS()}
		m.down()
		return
	}
	m.breaks("it forgets everything: " + how)
	role := raft.Learner
	if m.role == raft.Observer {
		role = raft.Observer
	}
	w.After(w.between(10*time.Millisecond, time.Second), func() {
		x := w.addMachine(role, false)
		x.host = m.host
		w.log("%v is what was %v", x, m)
		x.start()
	})
}

// settled reports whether any one voter can safely be lost: there are at least three, and
// all are up and using the committed configuration.
func (w *world) settled() bool {
	config := w.history.config()
	for _, c := range config.Members {
		if c.Role != raft.Voter {
			continue
		}
		if m := w.machines[c.ID]; !m.up || m.Process == nil || m.Configuration().String() != config.String() {
			return false
		}
	}
	return !config.Joint() && len(config.Voters()) >= 3
}

// operate performs an operator's routine tasks: it shuts down removed members, removes
// broken ones and promotes learners.
func (w *world) operate() {
	config := w.history.config()
	for _, m := range slices.Clone(w.members) {
		removed := slices.Contains(config.Removed, m.id)
		_, in := config.Member(m.id)
		if slices.Contains(config.Outgoing, m.id) {
			continue // the member's vote still counts in the joint configuration (§4.3)
		}
		dismissed := removed || (m.broken && !in)
		if dismissed && (!w.faults || m.broken || w.rng.IntN(2) == 0) {
			m.retire() // retirement is delayed to check that a removed member cannot disrupt the cluster
		}
	}
	l := w.leader()
	if l == nil {
		return
	}
	var change raft.ConfigChange
	for _, c := range l.Configuration().Members {
		m := w.machines[c.ID]
		switch {
		case w.leftToAutopilot(l.Configuration(), c):
		case m.gone || m.broken:
			change.Remove = append(change.Remove, c.ID)
		case c.Role == raft.Learner && m.up && !m.flipped:
			change.Promote = append(change.Promote, c.ID)
		}
	}
	switch {
	case len(change.Remove)+len(change.Promote) == 0:
	case len(change.Remove)+len(change.Promote) > 1 && w.rng.IntN(2) == 0:
		w.changeMembers(l, change.Promote, change.Remove) // requires a joint configuration
	case len(change.Remove) > 0:
		w.changeMembers(w.anyMember(), nil, change.Remove[:1])
	default:
		one := w.rng.IntN(len(change.Promote))
		w.changeMembers(w.anyMember(), change.Promote[one:one+1], nil)
	}
}

// changeMembers requests a membership change, as "syncsh member" does.
func (w *world) changeMembers(to *member, promote, remove []raft.ID) {
	w.clients[0].ask(&op{kind: opMember, payload: wire.AppendMemberChange(nil, promote, remove)}, to)
}

// remove removes a random member, favouring the leader. The member may be down.
func (w *world) remove() {
	l := w.leader()
	if l == nil {
		return
	}
	config := l.Configuration()
	m := config.Members[w.rng.IntN(len(config.Members))]
	if _, in := config.Member(l.id); in && w.rng.IntN(3) == 0 {
		m, _ = config.Member(l.id)
	}
	if config.Joint() || (m.Role == raft.Voter && len(config.Voters()) == 1) {
		return
	}
	if m.ID == l.id {
		w.stats.RemovedLeaders++
	} else if x := w.machines[m.ID]; !x.up {
		w.stats.RemovedDead++
	}
	w.log("operator: remove %v", m.ID)
	for _, c := range config.Members { // prefer to replace m with a learner in one step
		if x := w.machines[c.ID]; c.Role == raft.Learner && x.up && w.rng.IntN(4) != 0 {
			w.changeMembers(l, []raft.ID{c.ID}, []raft.ID{m.ID})
			return
		}
	}
	w.changeMembers(w.anyMember(), nil, []raft.ID{m.ID})
}
