package main

import (
	"cmp"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// sessions models the state machine's open sessions. A session expires when the log's
// timestamps show that it has been idle for session_ttl seconds. If opening a session would
// exceed the limit, another is evicted; see fairVictim and ownVictim.
type sessions struct {
	floors map[uint64]uint64 // acknowledged sequence number of every session ever opened
	used   map[uint64]int64  // last use of each open session
	owner  map[uint64]string // the user who opened each session, or empty for a member
	pushed map[uint64]bool   // evicted sessions
	ttl    int64             // the session_ttl setting; 0 means the default
	most   int               // the "sessions" setting; 0 means the default
}

// sessionTTLDefault is the default session_ttl in seconds. A run exceeds it only if a
// leader's clock is far behind and then jumps forward.
const sessionTTLDefault = 3600

// sessionsOpenMax is the most open sessions that the model supports. It equals luafsm's
// sessionsDropMax, the most sessions that expire at once. With more, the model could expire
// sessions that the state machine still keeps.
const sessionsOpenMax = 32

func (s *sessions) init() {
	*s = sessions{floors: map[uint64]uint64{}, used: map[uint64]int64{}, owner: map[uint64]string{}, pushed: map[uint64]bool{}}
}

// tick expires idle sessions.
func (s *sessions) tick(now int64) {
	for id, used := range s.used {
		if now-used > cmp.Or(s.ttl, sessionTTLDefault) {
			delete(s.used, id)
		}
	}
}

// oldest returns the least recently used of the sessions that match, or 0 if there is none.
func (s *sessions) oldest(matches func(id uint64) bool) (oldest uint64) {
	for x, used := range s.used {
		o, ok := s.used[oldest]
		older := !ok || used < o || (used == o && x < oldest)
		if matches(x) && older {
			oldest = x
		}
	}
	return oldest
}

const (
	// idleSeconds is the time after its last use from which a session counts as idle.
	idleSeconds = 60
)

// open opens a session for a user and returns the number of sessions evicted.
func (s *sessions) open(id uint64, user string, now int64, version int) (pushed int) {
	s.floors[id] = 0
	s.used[id] = now
	s.owner[id] = user
	for s.most != 0 && len(s.used) > s.most {
		victim := s.fairVictim(id, now)
		if version < command.FairEvictionMachineVersion {
			victim = s.ownVictim(id)
		}
		delete(s.used, victim)
		s.pushed[victim] = true
		pushed++
	}
	return pushed
}

// ownVictim returns the oldest other session of the user who has opened one, or else of anyone.
func (s *sessions) ownVictim(opened uint64) uint64 {
	user := s.owner[opened]
	own := s.oldest(func(id uint64) bool { return id != opened && user != "" && s.owner[id] == user })
	return cmp.Or(own, s.oldest(func(id uint64) bool { return id != opened }))
}

// fairVictim returns the oldest session of the owner that has the most, never the one just opened. The
// oldest of all goes first if its owner has as many, or if it is idle and its owner has more than an
// equal share.
func (s *sessions) fairVictim(opened uint64, now int64) uint64 {
	counts := map[string]int{}
	for id := range s.used {
		counts[s.owner[id]]++
	}
	largest := slices.MinFunc(slices.Collect(maps.Keys(counts)), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(loginOf(a), loginOf(b)))
	})
	oldest := s.oldest(func(id uint64) bool { return id != opened })
	count := counts[s.owner[oldest]]
	if count == counts[largest] || (now-s.used[oldest] >= idleSeconds && count > len(s.used)/len(counts)) {
		return oldest
	}
	return cmp.Or(s.oldest(func(id uint64) bool { return id != opened && s.owner[id] == largest }), oldest)
}

type setting struct {
	name  string
	value int64
}

func (s *sessions) set(x *setting) {
	if x.name == "session_ttl" {
		s.ttl = x.value
	} else {
		s.most = int(x.value)
	}
}

// unset returns a setting from the profile that has not been applied yet, or nil.
func (w *world) unset() *setting {
	p, s := &w.profile, &w.history.sessions
	switch {
	case p.SessionTTL != s.ttl:
		return &setting{"session_ttl", p.SessionTTL}
	case p.SessionsMost != int64(s.most):
		return &setting{"sessions", p.SessionsMost}
	case p.DeadAfter != w.history.deadAfter && w.history.version >= 2:
		return &setting{"dead_after", p.DeadAfter}
	}
	return nil
}

func (h *history) opened(id uint64, user string) {
	s := &h.w.stats
	s.Sessions++
	s.Pushed += h.sessions.open(id, user, h.clock/1000, h.version)
	if len(h.sessions.used) > sessionsOpenMax {
		h.w.fail(simulatorItself, "%d sessions are open, the model is good for %d", len(h.sessions.used), sessionsOpenMax)
	}
}

// inSession returns the op whose session command takes effect at the next index. It returns
// nil if the session has ended, or for a retry of a call that was already executed or
// abandoned.
func (h *history) inSession(c command.Head) *op {
	s := &h.sessions
	floor, ok := s.floors[c.Session]
	if !ok {
		h.w.fail(exactlyOnce, "a call of session %016x, which was never opened", c.Session)
	}
	if _, open := s.used[c.Session]; !open {
		h.refused[h.top()+1] = true
		if s.pushed[c.Session] {
			h.w.stats.PushedCalls++
		} else {
			h.w.stats.Expired++
		}
		return nil
	}
	s.used[c.Session] = h.clock / 1000
	o := h.calls[[2]uint64{c.Session, c.Serial}]
	floor = max(floor, c.Acked)
	s.floors[c.Session] = floor
	if _, happened := h.effects[o.id]; happened || o.denied || c.Serial <= floor {
		h.w.stats.Repeats++
		return nil
	}
	return o
}
