package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// every calls a function repeatedly during the fault phase, at random intervals with the
// given mean. If the mean is 0, the function is never called.
func (w *world) every(mean time.Duration, run func()) {
	if mean == 0 {
		return
	}
	var again func()
	again = func() {
		if w.faults {
			run()
			w.After(w.calm*w.between(mean/4, 2*mean), again)
		}
	}
	w.After(w.between(time.Second, 2*mean+time.Second), again)
}

// nemesis schedules all faults and operator actions.
func (w *world) nemesis() {
	p := w.profile
	w.every(p.CrashEvery, w.crash)
	w.every(p.CutEvery, w.cut)
	w.every(p.PauseEvery, w.pause)
	w.every(p.JumpEvery, w.jump)
	w.every(p.DiskEvery, w.faultyDisk)
	w.every(p.TransferEvery, w.transfer)
	w.every(p.FullEvery, w.fillDisk)
	w.every(p.DamageEvery, w.damage)
	w.every(p.RollbackEvery, w.rollBack)
	w.every(p.RemoveEvery, w.remove)
	w.every(p.DeployEvery, func() { w.clients[0].ask(w.newDeploy(), w.anyMember()) })
	w.every(p.RivalEvery, w.rivals)
	w.every(p.TrapEvery, w.trapLease)
	w.every(p.DeposeEvery, w.deposePair)
	w.every(time.Second, w.operate)
	w.every(3*time.Second, func() { w.clients[0].ask(&op{kind: opSnapshot}, w.anyMember()) })
	w.every(2*time.Second, func() { w.anyMember().losePeerLater(w.anyMember().id) })
	if w.hasLoads() {
		w.scheduleLoads()
		w.scheduleHolds()
	}
	if w.hasIndexes() {
		w.scheduleIndexes()
	}
	if w.hasConversions() {
		w.scheduleConversions()
	}
	if w.hasDeadlines() {
		w.scheduleDeadlines()
	}
}

// rivals disconnects all members from the leader at about the same time, so that several of
// them campaign in the same term.
func (w *world) rivals() {
	l := w.leader()
	if l == nil {
		return
	}
	w.stats.Rivals++
	w.log("all lose their connections to %v", l)
	w.reportPeerLost(l)
}

// reportPeerLost tells every member, apart from l and those in except, that its connection to l has
// broken.
func (w *world) reportPeerLost(l *member, except ...*member) {
	for _, m := range w.members {
		if m != l && !slices.Contains(except, m) {
			m.losePeerLater(l.id)
		}
	}
}

func (w *world) crash() {
	switch w.rng.IntN(12) {
	case 0:
		w.stats.AllCrashed++
		for _, m := range w.members {
			m.powerFailure("with all others")
		}
		return
	case 1, 2:
		w.stats.SomeCrashed++
		l := w.leader()
		for _, m := range w.members {
			if m == l || w.rng.IntN(2) == 0 {
				m.powerFailure("with others")
			}
		}
		return
	}
	m := w.anyMember()
	if l := w.leader(); l != nil && w.rng.IntN(3) == 0 {
		m = l
	}
	switch w.rng.IntN(4) {
	case 0:
		m.kill()
	case 1:
		m.powerFailure("between two events")
	default:
		if w.profile.Memory {
			m.powerFailure("between two events")
		} else if m.mayLosePower() {
			m.disk.powerGoesAfter(w.rng.IntN(60))
		}
	}
}

// leader returns the running member that considers itself leader in the highest term, or
// nil.
func (w *world) leader() (l *member) {
	for _, m := range w.members {
		if m.up && m.state == raft.Leader && (l == nil || m.term > l.term) {
			l = m
		}
	}
	return l
}

func (w *world) cut() {
	a, b := w.anyMember(), w.anyMember()
	if l := w.leader(); l != nil && w.rng.IntN(2) == 0 {
		a = l
	}
	switch x := w.rng.IntN(7); {
	case x < 2 && a != b:
		w.net.cutLink(a, b, x == 1)
		w.log("network: cut from %v to %v, both ways: %v", a, b, x == 1)
	case x == 2:
		w.net.isolate([]*member{a})
		w.log("network: %v is alone", a)
		if w.rng.IntN(2) == 0 { // the others notice immediately, while the leader may still hold a lease
			w.reportPeerLost(a)
		}
	case x == 3:
		var group []*member
		for _, m := range w.members {
			if w.rng.IntN(2) == 0 {
				group = append(group, m)
			}
		}
		w.net.isolate(group)
		w.log("network: %v are cut off", group)
	case x == 4:
		w.net.deafen(a)
		w.log("network: %v hears nobody", a)
	case x == 5:
		w.net.silence(a)
		w.log("network: nobody hears %v", a)
	}
	w.After(w.between(100*time.Millisecond, 4*time.Second), func() {
		w.log("network: whole again")
		w.net.heal()
	})
}

// pause suspends a process and its disk for a while, like SIGSTOP.
func (w *world) pause() {
	m := w.anyMember()
	if l := w.leader(); l != nil && w.rng.IntN(2) == 0 {
		m = l // pause the leader, so that it may resume after being deposed
	}
	if m.up {
		d := w.between(20*time.Millisecond, 3*time.Second)
		m.PausedTo = w.Now + d
		w.stats.Pauses++
		w.log("%v stands still for %s", m, d)
	}
}

func (w *world) jump() {
	m := w.anyMember()
	by := w.between(-20*time.Second, 20*time.Second)
	m.skew += by
	w.stats.Jumps++
	w.log("%v's clock jumps by %v", m, by)
}

// faultyDisk makes a random disk fail intermittently for a while.
func (w *world) faultyDisk() {
	m := w.anyMember()
	w.stats.FaultyDisks++
	w.log("%v's disk fails now and then", m)
	life := m.life
	m.failWhen(func(int) bool { return w.rng.Float64() < w.profile.DiskErrors })
	w.After(w.between(50*time.Millisecond, 2*time.Second), func() {
		if m.life == life {
			m.disk.SetFault(nil)
		}
	})
}

// maybeFailOnce makes one of the next few disk operations fail, with probability p.
func (m *member) maybeFailOnce(p float64) {
	if m.w.chance(p) {
		nth := 1 + m.w.rng.IntN(8)
		m.failWhen(func(n int) bool { return n == nth })
	}
}

// failWhen makes the n-th disk operation from now fail if fails(n) is true.
func (m *member) failWhen(fails func(n int) bool) {
	w := m.w
	m.disk.SetFault(func(n int, o persist.Op, path string) (int, error) {
		if !fails(n) {
			return 0, nil
		}
		w.stats.DiskErrors++
		w.log("%v: %s of %s fails", m, o, path)
		return w.rng.IntN(600), errDisk
	})
}

func (w *world) transfer() {
	to := w.anyMember().id
	if w.rng.IntN(3) == 0 {
		to = 0
	}
	w.clients[0].ask(&op{kind: opTransfer, payload: wire.AppendTransfer(nil, to)}, w.anyMember())
}

const (
	// leaderTime is the time allowed after the last fault to elect a leader that a majority
	// follows. It is ten times the longest election timeout.
	leaderTime = 12 * time.Second
	// effectsMin and faultsMin are the minimum numbers of applied calls and injected faults
	// for a seed to be meaningful.
	effectsMin = 20
	faultsMin  = 5
	// One seed of a run may have fewer than effectsMin, and one more in every starvedEvery.
	starvedEvery = 100
)

// heal ends all faults and checks that the cluster recovers: it must elect a leader and
// converge in bounded time, and every member must serve requests.
func (w *world) heal() {
	w.log("all faults end")
	ended := w.Now
	w.faults = false
	w.net.heal()
	for _, m := range w.members {
		m.disk.SetFault(nil)
		m.disk.SetSpace(-1)
		m.disk.arm = false
		if m.up {
			m.PausedTo = 0
		}
		m.start()
	}
	w.leaderAgain()
	w.converge()
	w.stats.Healed += w.Now - ended
	w.runUntil(w.Now + 4*time.Second) // let long-delayed messages arrive
	w.converge()
	w.placed()
	w.converge()
	if !w.history.deployed { // faults prevented the first deploy
		w.clients[0].ask(w.newDeploy(), w.members[0])
		w.runUntil(w.Now + 3*time.Second)
	}
	for _, m := range w.members {
		w.serves(m)
	}
	if w.profile.wide() {
		effects := w.stats.Effects
		w.underLoad()
		w.stats.Effects = effects // calls made after the fault phase do not count towards effectsMin
	}
	w.abortLoad()
	w.releaseGuest()
	w.runUntil(w.Now + 5*time.Second) // let the last deadlines expire
	w.backupsCatchUp()
	w.oldFilesExpire()
	w.converge()
	w.timersRang()
	w.guestRang()
	w.alarmsRang()
	w.history.finish()
	w.history.linear()
	w.enough()
}

// serves checks that a member serves reads and writes.
func (w *world) serves(m *member) {
	c := &client{w: w}
	calls := []*op{{kind: opInc}, {kind: opAdd}, {kind: opCounter}, {kind: opLedger}, {kind: opRevision}}
	for _, o := range calls {
		c.ask(o, m)
	}
	for end := w.Now + 3*time.Second; c.open > 0 && w.Now < end; {
		w.runUntil(w.Now + 10*time.Millisecond)
	}
	for _, o := range calls {
		if o.outcome != happened {
			w.fail(agreesAfterHeal, "%v at %v has outcome %d, though all is well again", o, m, o.outcome)
		}
	}
}

// timersRang checks that every due timer has fired exactly once. Timers follow the log's
// timestamps, so some may not be due yet if a leader's clock was slow.
func (w *world) timersRang() {
	l := w.leader()
	next, later := l.Applier.State().NextTimer, w.history.states[w.history.top()].later
	if now, _ := l.stamped.after(l); next != 0 && next+1000 < now {
		w.fail(exactlyOnce, "a timer was due at %d and has not rung at %d", next, now)
	}
	rings := &op{kind: opRings}
	w.clients[0].ask(rings, l)
	w.runUntil(w.Now + time.Second)
	if rings.outcome != happened || rings.value > later || (next == 0 && rings.value != later) {
		w.fail(exactlyOnce, "%d timers were set and rang %d times, the next is due at %d", later, rings.value, next)
	}
}

// leaderAgain waits for a leader that a majority follows.
func (w *world) leaderAgain() {
	limit := w.profile.patience(leaderTime)
	for end := w.Now + limit; w.Now < end; {
		w.runUntil(w.Now + 50*time.Millisecond)
		l := w.leader()
		if l == nil {
			continue
		}
		followed := raft.Configuration{}
		for _, c := range l.Configuration().Members {
			if m := w.machines[c.ID]; m.up && m.Leader() == l.id {
				followed.Members = append(followed.Members, c)
			}
		}
		if 2*len(followed.Voters()) > len(l.Configuration().Voters()) {
			return
		}
	}
	w.fail(agreesAfterHeal, "no leader %s after the last fault", limit)
}

// enough checks that the seed had enough faults to be meaningful. Too few calls are only counted:
// harsh faults may starve a cluster that is not stuck, as its healing has shown.
func (w *world) enough() {
	s := &w.stats
	if s.Effects < effectsMin {
		s.Starved++
	}
	if n := s.faults(); n < faultsMin {
		w.fail(enoughHappens, "%d faults were injected, at least %d should", n, faultsMin)
	}
}

// enoughCalls checks that enough calls took effect in a run, whose totals are s.
func (s *stats) enoughCalls() error {
	switch {
	case s.Effects < effectsMin:
		return &failure{enoughHappens, fmt.Errorf("%d calls took effect, at least %d should", s.Effects, effectsMin)}
	case s.Starved > 1+s.Seeds/starvedEvery:
		return &failure{enoughHappens, fmt.Errorf("fewer than %d calls took effect in %d of %d seeds", effectsMin, s.Starved, s.Seeds)}
	}
	return nil
}

func (w *world) converge() {
	why, limit := "", healTime
	if !w.profile.wide() { // a local world reorders snapshot chunks, and each time the transfer stalls for an election timeout
		limit = w.profile.patience(healTime)
	}
	for end := w.Now + limit; w.Now < end; {
		w.runUntil(w.Now + 50*time.Millisecond)
		if w.Now/(500*time.Millisecond) != (w.Now-50*time.Millisecond)/(500*time.Millisecond) {
			w.operate()
		}
		if why = w.disagreement(); why == "" {
			w.log("all agree at index %d", w.history.top())
			return
		}
	}
	for _, m := range w.members {
		if m.up {
			st := m.Status()
			w.log("%v: %v term %d leader %d commit %d applied %d last %d {%v} %+v", m, st.State, st.Term, st.Leader, st.Commit,
				m.Applier.State().Index, st.LastIndex, st.Config, st.Followers)
		}
	}
	w.fail(agreesAfterHeal, "no agreement %s after the last fault: %s", limit, why)
}

// disagreement returns the reason why the members have not converged, or "" if they have.
func (w *world) disagreement() string {
	l := w.leader()
	if l == nil {
		return "no leader"
	}
	want := l.Applier.State()
	if st := l.Status(); st.Commit != want.Index || st.LastIndex != want.Index || want.Index < w.history.top() {
		return fmt.Sprintf("the leader's log ends at %d, commit is %d, applied %d, somebody has applied %d", st.LastIndex, st.Commit, want.Index, w.history.top())
	}
	if l.Configuration().Joint() {
		return "the configuration is joint"
	}
	for _, c := range l.Configuration().Members {
		if !slices.Contains(w.members, w.machines[c.ID]) {
			return fmt.Sprintf("%v is still in the configuration", c.ID)
		}
		if c.Role == raft.Learner {
			return fmt.Sprintf("%v is still a learner", c.ID)
		}
	}
	for _, m := range w.members {
		if !m.up {
			return m.name + " is down"
		}
		if _, in := l.Configuration().Member(m.id); !in {
			return m.name + " is in no configuration"
		}
		if got := m.Applier.State(); got.Index != want.Index || got.Digest != want.Digest {
			return fmt.Sprintf("%v is at index %d with digest %x, the leader %v at %d with %x", m, got.Index, got.Digest, l, want.Index, want.Digest)
		}
		if m.Leader() != l.id {
			return m.name + " follows another leader"
		}
	}
	return ""
}
