package node

import (
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
)

// These bound the time that a call's charges can account for, at about ten times the norm.
const (
	callTimeMax = 100 * time.Microsecond
	stepTimeMax = 200 * time.Nanosecond
	byteTimeMax = 10 * time.Nanosecond
)

// A stopwatch times calls for admission control. It excludes time that their charges can't
// account for: on a busy host the applier is descheduled in the middle of cheap calls,
// which would then be queued with the expensive ones.
type stopwatch struct {
	at      time.Duration // time of the last reading
	charged luafsm.Charges
}

func (n *Node) newStopwatch() replica.Stopwatch {
	var s stopwatch
	return func(calls int, charged luafsm.Charges) int64 {
		return int64(s.lap(time.Since(n.started), calls, charged))
	}
}

// lap returns how long the calls since the last reading took.
func (s *stopwatch) lap(now time.Duration, calls int, charged luafsm.Charges) time.Duration {
	explained := time.Duration(calls)*callTimeMax +
		time.Duration(charged.Steps-s.charged.Steps)*stepTimeMax + time.Duration(charged.Bytes-s.charged.Bytes)*byteTimeMax
	took := min(now-s.at, explained)
	s.at, s.charged = now, charged
	return took
}
