package helpers

import (
	"maps"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// recoveryTimeout is how long the drivers of TestHelpers may take to work again after a fault.
const recoveryTimeout = 3 * client.DefaultTimeout

// An activity is one of the things that a driver does concurrently.
type activity struct{ driver, name string }

// A sign is a kind of record, and its subject, that shows that an activity is working.
type sign struct{ kind, subject string }

// expectSigns gives every driver's worker a job and opens its gate. It returns the sign to expect
// of each of the drivers' activities.
func (r *helperRun) expectSigns() map[activity]sign {
	signs := map[activity]sign{}
	for _, driver := range r.history.drivers {
		job := r.putJob("jobs_"+driver, map[string]any{"seconds": 0.02, "fails": false})
		r.openGate(driver)
		signs[activity{driver, "worker"}] = sign{"finish", job}
		signs[activity{driver, "gate"}] = sign{"passed", "gate"}
		signs[activity{driver, "events"}] = sign{"event", "tick"}
		signs[activity{driver, "watch"}] = sign{"watch", "pair"}
		signs[activity{driver, "query"}] = sign{"fresh", "query"}
		signs[activity{driver, "write"}] = sign{"wrote", driver}
		if !isLua(driver) {
			signs[activity{driver, "ping"}] = sign{"pinged", "-"}
		}
	}
	for _, driver := range r.history.mirrorDrivers {
		signs[activity{driver, "mirror"}] = sign{"mirror", "pair"}
	}
	for _, driver := range r.history.liveQueryDrivers {
		signs[activity{driver, "live"}] = sign{"live", "pair"}
	}
	return signs
}

// awaitWorking fails the test unless every driver's workers, waits and subscriptions make progress
// within the timeout.
func (r *helperRun) awaitWorking(after string, timeout time.Duration) {
	began := time.Now()
	var tick int64
	r.readState(&tick, "probe", "pair", "up")
	signs := r.expectSigns()
	nodetest.PollUntil(timeout, func() bool {
		for _, x := range r.recordsSince(began) {
			maps.DeleteFunc(signs, func(a activity, s sign) bool { return x.shows(a.driver, s, tick) })
		}
		return len(signs) == 0
	})
	for a := range signs {
		r.T.Errorf("stuck: %s: its %s has made no progress for %v after %s, since %s", a.driver, a.name, timeout, after, began.Format(recordTime))
	}
	for _, driver := range r.history.drivers {
		r.closeGate(driver)
	}
}

// shows reports whether r is a driver's sign. A record of the ticks must have a later one than the
// given tick.
func (r record) shows(driver string, s sign, tick int64) bool {
	hasTick := r.subject == "tick" || r.subject == "pair"
	return r.driver == driver && r.kind == s.kind && r.subject == s.subject && (!hasTick || r.n > tick)
}

// recordsSince returns the records from the given time on. It skips most older ones unread.
func (r *helperRun) recordsSince(since time.Time) (recent []record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range slices.Backward(r.history.records) {
		if x.kind == "emit" && x.at.Before(since) { // the test appends these as they occur
			break
		}
		if !x.at.Before(since) {
			recent = append(recent, x)
		}
	}
	return recent
}

// closeGate takes the lock "gate-NAME", so that its driver is waiting for it when the next
// fault begins.
func (r *helperRun) closeGate(driver string) {
	r.Await("the gate of "+driver, func() bool {
		token := r.call("lock", "try_acquire", "gate-"+driver, "test", 86400)
		return len(token) > 0 && token[0] != nil
	})
}

func (r *helperRun) openGate(driver string) { r.call("lock", "release", "gate-"+driver, "test") }
