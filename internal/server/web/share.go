package web

import (
	"fmt"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
)

// A resource is something that all visitors of a gateway draw on.
type resource int

const (
	openRequests   resource = iota // including streams
	openItems                      // on shared streams
	openCalls                      // they may outlast their request
	recentSessions                 // opened or used in the current sessionsPeriod
	bodyBytes
	backlogBytes // of updates that wait for a slow client
	resourceCount
)

// shareLimits says how much of each resource one visitor may use. docs/LIMITS.md lists them.
var shareLimits = [resourceCount]struct {
	most int64
	unit string
}{
	openRequests:   {256, "open requests"},
	openItems:      {500, "subscriptions"},
	openCalls:      {256, "calls in flight"},
	recentSessions: {100, "sessions per minute"},
	bodyBytes:      {16 << 20, "bytes of requests in flight"},
	backlogBytes:   {16 << 20, "bytes of unread updates"},
}

const (
	// A gateway can't know how many sessions a visitor has. But a cluster evicts the least recently
	// used, so it is enough to limit how many they use within each sessionsPeriod.
	sessionsPeriod = time.Minute
	// shareLines limits the lines in flight of a visitor's batch, so that a long one fits in their share.
	shareLines = 64
	// shareBytes is the memory of a share that has all its sessions.
	shareBytes = 4 << 10
)

// A share counts what one visitor of a gateway uses. A nil share, which all other requests have, has
// no limits.
type share struct {
	mu      sync.Mutex
	used    [resourceCount]int64
	counted map[uint64]bool // the ids of the sessions in used, as far as they are known
}

// take adds n of a resource, unless that would exceed its limit.
func (sh *share) take(r resource, n int64) error {
	if sh == nil {
		return nil
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if limit := shareLimits[r]; sh.used[r]+n > limit.most {
		return &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("this visitor has reached the limit of %d %s", limit.most, limit.unit)}
	}
	sh.used[r] += n
	return nil
}

// add adds n of a resource regardless of its limit. A negative n releases it.
func (sh *share) add(r resource, n int64) {
	if sh == nil {
		return
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.used[r] = max(sh.used[r]+n, 0) // a session may be released after its period
}

func (sh *share) isFull(r resource) bool {
	if sh == nil {
		return false
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.used[r] >= shareLimits[r].most
}

func (sh *share) isIdle() bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.used == [resourceCount]int64{}
}

// useSession counts a session, unless it has been counted in this period.
func (sh *share) useSession(id uint64) error {
	if sh == nil {
		return nil
	}
	sh.mu.Lock()
	counted := sh.counted[id]
	sh.mu.Unlock()
	if counted {
		return nil
	}
	if err := sh.take(recentSessions, 1); err != nil {
		return err
	}
	sh.noteSession(id)
	return nil
}

// noteSession records the id of a session that has been counted.
func (sh *share) noteSession(id uint64) {
	if sh == nil {
		return
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.counted == nil {
		sh.counted = map[uint64]bool{}
	}
	sh.counted[id] = true
}

func (sh *share) forgetSessions() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.used[recentSessions] = 0
	sh.counted = nil
}
