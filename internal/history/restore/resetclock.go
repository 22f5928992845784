package restore

import (
	"time"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/luafsm"
)

// A backup's log clock is considered wrong if it is at least clockAheadMin in the future.
const clockAheadMin = 10 * time.Second

// checkClock records whether the log clock is in the future, and resets it if requested.
func (r *rebase) checkClock(m *luafsm.Machine, now time.Time) {
	ahead := time.UnixMilli(m.Clock()).Sub(now)
	if ahead < clockAheadMin {
		return
	}
	r.result.ClockAhead, r.result.ClockReset = ahead, r.ResetClock
	if r.ResetClock {
		m.ResetClock(now.UnixMilli(), builtin.Times())
	}
}
