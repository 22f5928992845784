package main

import (
	"cmp"

	"github.com/syncsh/syncsh/internal/command"
)

// sessions models the state machine's open sessions. A session expires when the log's
// timestamps show that it has been idle for session_ttl seconds. If opening a session would
// exceed the limit, the least recently used session is evicted. Sessions of the same user
// are evicted first.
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

// oldest returns the least recently used session of a user, or of anyone if user is empty.
// It returns 0 if there is none.
func (s *sessions) oldest(user string) (oldest uint64) {
	for x, used := range s.used {
		if o, ok := s.used[oldest]; (user == "" || s.owner[x] == user) && (!ok || used < o || used == o && x < oldest) {
			oldest = x
		}
	}
	return oldest
}

// open opens a session for a user and returns the number of sessions evicted.
func (s *sessions) open(id uint64, user string, now int64) (pushed int) {
	for s.most != 0 && len(s.used) >= s.most {
		oldest := s.oldest(user)
		if oldest == 0 {
			oldest = s.oldest("")
		}
		delete(s.used, oldest)
		s.pushed[oldest] = true
		pushed++
	}
	s.floors[id], s.used[id], s.owner[id] = 0, now, user
	return pushed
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
	s.Pushed += h.sessions.open(id, user, h.clock/1000)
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
