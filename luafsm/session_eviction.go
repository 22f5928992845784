package luafsm

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// This file chooses the sessions that end early, because there are too many or they are too large.
// Calls in an evicted session are rejected, so none runs twice.
//
// The choice is fair among owners. An owner is a user's public key, or noLogin.
const (
	// sectionOwned is an LRU index for each owner. It maps the owner followed by a session's
	// time key to true.
	sectionOwned = "owned"
	// sectionOwners maps countPrefix and an owner to the number of its sessions. It also ranks
	// the owners by that number; see rankKey.
	sectionOwners           = "owners"
	countPrefix, rankPrefix = "count ", "rank "
)

// noLogin owns the sessions of clients that have the cluster key, or need none.
var noLogin = strings.Repeat("\x00", userKeyBytes)

// These are the keys of counters in the "machine" section.
const (
	sessionsEvicted       = "sessions_evicted"        // for their size
	activeSessionsEvicted = "active_sessions_evicted" // for any reason, before they were idle
)

// sessionIdleSeconds is the time after its last use from which a session counts as idle.
const sessionIdleSeconds = 60

// ActiveSessionsEvicted returns the number of sessions that were evicted within a minute of their
// last use. Their clients may have lost the outcome of a call.
func (m *Machine) ActiveSessionsEvicted() uint64 {
	return uint64(numberOf(m.store.Section(sectionMachine), nil, activeSessionsEvicted))
}

// ownerOf returns the owner of a login's sessions, or "" if they are not indexed.
func (m *Machine) ownerOf(login string) string {
	switch {
	case len(login) == userKeyBytes:
		return login
	case m.limits.has(quirkOwnSessionsEvicted):
		return ""
	}
	return noLogin
}

// own adds a session to its owner's LRU index, or removes it if the last argument is LNil.
func (m *Machine) own(login, key string, is lua.LValue) {
	if owner := m.ownerOf(login); owner != "" {
		must(m.store.Section(sectionOwned).SetString(owner+key, is))
	}
}

// rankKey returns a key that sorts owners by their number of sessions, highest first.
func rankKey(owner string, count int64) string {
	return fmt.Sprintf("%s%0*d%s", rankPrefix, timeDigits, serialMax-count, owner)
}

func (m *Machine) sessionCount(owner string) int64 {
	return numberOf(m.store.Section(sectionOwners), nil, countPrefix+owner)
}

// countSessions adds n to the number of a login's sessions.
func (m *Machine) countSessions(login string, n int64) {
	if m.limits.has(quirkOwnSessionsEvicted) {
		return
	}
	owners, owner := m.store.Section(sectionOwners), m.ownerOf(login)
	was := m.sessionCount(owner)
	must(owners.SetString(rankKey(owner, was), lua.LNil))
	if was+n <= 0 {
		must(owners.SetString(countPrefix+owner, lua.LNil))
		return
	}
	must(owners.SetString(countPrefix+owner, lua.LNumber(was+n)), owners.SetString(rankKey(owner, was+n), lua.LTrue))
}

// indexOwners completes the indexes in the upgrade that ends quirkOwnSessionsEvicted.
func (m *Machine) indexOwners() {
	m.store.Section(sectionSessions).Each(nil, func(k, v lua.LValue) bool {
		id, isID := k.(lua.LNumber)
		if t, ok := state.TableOf(v); ok && isID {
			m.own(loginOf(t), timeKey(int64(sessionNumber(t, atUsed)), int64(id)), lua.LTrue)
			m.countSessions(loginOf(t), 1)
		}
		return true
	})
}

// An indexed is a session as an LRU index lists it. The zero value means none.
type indexed struct {
	key   string // its time key
	used  int64
	id    uint64
	owner string // if it comes from sectionOwned
}

// leastRecent returns the first session, other than inUse, in the LRU index of an owner or, if owner
// is empty, of all sessions. An invalid key from a malformed dump matches no session.
func (m *Machine) leastRecent(owner string, inUse uint64) indexed {
	section := m.store.Section(sectionSessions)
	if owner != "" {
		section = m.store.Section(sectionOwned)
	}
	for after := owner; ; {
		after = textAfter(section, after)
		key, owned := strings.CutPrefix(after, owner)
		used, id, ok := readTimeKey(key)
		switch {
		case !owned, !ok && owner != "":
			return indexed{}
		case inUse == 0 || uint64(id) != inUse:
			return indexed{key, used, uint64(id), owner}
		}
	}
}

// textAfter returns the string key that follows key in t, or "" if there is none.
func textAfter(t *state.Table, key string) string {
	next, _, _, _ := t.Next(nil, lua.LString(key))
	text, _ := next.(lua.LString)
	return string(text)
}

// leastRecentOwn is leastRecent for the running command's login.
func (m *Machine) leastRecentOwn(inUse uint64) indexed {
	if owner := m.ownerOf(string(m.current.login)); owner != "" {
		return m.leastRecent(owner, inUse)
	}
	return indexed{}
}

func (m *Machine) isIdle(s indexed) bool { return m.seconds()-s.used >= sessionIdleSeconds }

func (m *Machine) sessionTable(id uint64) (*state.Table, bool) {
	return state.TableOf(m.store.Section(sectionSessions).Get(nil, lua.LNumber(id)))
}

// fairVictim returns the session to evict, other than inUse: the least recently used one of the
// owner that has the most. The least recently used of all goes first if it is idle, and its owner has
// more than an equal share. An owner within its share thus never loses a session to a larger one.
func (m *Machine) fairVictim(inUse uint64) indexed {
	oldest, owners := m.leastRecent("", inUse), m.store.Section(sectionOwners)
	t, ok := m.sessionTable(oldest.id)
	rank := textAfter(owners, rankPrefix)
	if !ok || len(rank) < userKeyBytes {
		return oldest
	}
	largest, count := rank[len(rank)-userKeyBytes:], m.sessionCount(m.ownerOf(loginOf(t)))
	share := m.store.Section(sectionSessions).Count(nil) / owners.Count(nil) // both have two entries for each
	if count >= m.sessionCount(largest) || (m.isIdle(oldest) && count > int64(share)) {
		return oldest
	}
	if s := m.leastRecent(largest, inUse); s.key != "" {
		return s
	}
	return oldest
}

// evict ends a session, within a transaction.
func (m *Machine) evict(s indexed) {
	m.dropSession(s.key, s.id)
	if s.owner != "" { // unindex it even if the session itself is missing, as in a malformed dump
		m.own(s.owner, s.key, lua.LNil)
	}
	if !m.isIdle(s) && !m.limits.has(quirkOwnSessionsEvicted) {
		m.increment(activeSessionsEvicted)
	}
}

func (m *Machine) increment(counter string) {
	machine := m.store.Section(sectionMachine)
	must(machine.SetString(counter, lua.LNumber(numberOf(machine, nil, counter)+1)))
}

// evictSurplusSessions enforces the setting "sessions" after a session has been opened. It evicts only
// a few, so that a lowered limit takes effect gradually.
func (m *Machine) evictSurplusSessions(opened uint64) {
	for range sessionsDropMax {
		if m.store.Section(sectionSessions).Count(nil)/2 <= m.limits.sessions {
			return
		}
		m.evict(m.fairVictim(opened))
	}
}

// evictOwnSessions replaces evictSurplusSessions under quirkOwnSessionsEvicted. It runs before the
// session is opened.
func (m *Machine) evictOwnSessions() {
	for range sessionsDropMax {
		if m.store.Section(sectionSessions).Count(nil)/2 < m.limits.sessions {
			return
		}
		s := m.leastRecentOwn(0)
		if s.key == "" {
			s = m.leastRecent("", 0)
		}
		m.dropSession(s.key, s.id)
	}
}

func (m *Machine) sessionsSize() int64 { return m.sizeOf(sectionSessions, sectionOwned, sectionOwners) }

// trimSessions evicts sessions, other than inUse (0 for none), until their total size is within
// the limit.
func (m *Machine) trimSessions(inUse uint64) {
	for !m.limits.has(quirkFixedBounds) && m.sessionsSize() > int64(m.limits.sessionsBytes()) {
		s := m.victimForSize(inUse)
		if s.key == "" {
			return
		}
		m.begin()
		m.evict(s)
		m.increment(sessionsEvicted)
		m.commit()
	}
}

// victimForSize is like fairVictim, which only counts sessions. So that a few large sessions can't
// displace many small ones, a large one makes room at the expense of its own login first, if that has
// a session that was not used in this second.
func (m *Machine) victimForSize(inUse uint64) indexed {
	unfair := m.limits.has(quirkOwnSessionsEvicted)
	own := m.leastRecentOwn(0)
	hasIdleOther := inUse != 0 && own.key != "" && own.used < m.seconds() && own.id != inUse
	if hasIdleOther && (unfair || m.isLarge(inUse)) {
		return own
	}
	if unfair {
		return m.leastRecent("", inUse)
	}
	return m.fairVictim(inUse)
}

// isLarge reports whether a session takes more than twice the average memory.
func (m *Machine) isLarge(id uint64) bool {
	t, ok := m.sessionTable(id)
	sessions := m.store.Section(sectionSessions)
	return ok && t.Size()*int64(sessions.Count(nil)/2) > 2*sessions.Size()
}
