package restore

import (
	"time"

	"github.com/syncsh/syncsh/luafsm"
)

// A backup's log clock is considered wrong if it is at least clockAheadMin in the future.
const clockAheadMin = 10 * time.Second

// builtinTimes lists the paths where the built-in scripts store values of now(). A clock
// reset must adjust them, or locks would stay held and buckets empty until the clock caught
// up.
var builtinTimes = map[string][]string{
	"barrier.lua":     {"gathering.*.expires", "ended.*.at"},
	"election.lua":    {"offices.*.expires"},
	"kv.lua":          {"epoch"},
	"lease.lua":       {"leases.*.expires"},
	"ledger.lua":      {"since", "keys.*.at"},
	"lock.lua":        {"held.*.expires", "held.*.line.*.gone"},
	"pqueue.lua":      {"taken.*.due"},
	"queue.lua":       {"taken.*.due"},
	"ratelimiter.lua": {"buckets.*.*.at"},
	"registry.lua":    {"services.*.*.expires"},
	"rwlock.lua":      {"rooms.*.holders.*.expires", "rooms.*.line.*.gone"},
	"scheduler.lua":   {"jobs.*.due", "jobs.*.last"},
	"semaphore.lua":   {"rooms.*.holders.*.expires", "rooms.*.line.*.gone"},
}

// checkClock records whether the log clock is in the future, and resets it if requested.
func (r *rebase) checkClock(m *luafsm.Machine, now time.Time) {
	ahead := time.UnixMilli(m.Clock()).Sub(now)
	if ahead < clockAheadMin {
		return
	}
	r.result.ClockAhead, r.result.ClockReset = ahead, r.ResetClock
	if r.ResetClock {
		m.ResetClock(now.UnixMilli(), builtinTimes)
	}
}
