package helpers

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
)

// A record is one line logged by a driver (a client program of TestHelpers) or by the test itself.
// Its format is "TIME KIND SUBJECT N TEXT". The lists below give each KIND, followed by what its
// SUBJECT, N and TEXT hold. A "-" marks an unused field.
//
// A lease is a lock, an elected office or a job from the queue. Drivers log these records about
// leases, where TOKEN is the fencing token:
//
//	enter LEASE TOKEN    the driver starts work under the lease; for a job, TEXT is the attempt number
//	lost LEASE TOKEN     the driver was notified that it has lost the lease
//	leave LEASE TOKEN    the driver has stopped working, and is about to release the lease
//	finish LEASE TOKEN   the driver has completed a job, and is about to acknowledge it
//	fail LEASE TOKEN     the driver is about to report that a job has failed
//	snooze LEASE TOKEN   the driver is about to snooze a job
//	give-up LEASE TOKEN  the driver is about to give up a job
//	added LEASE 0 TIME   its call of add with that key, which it began at TIME, has succeeded
//	due LEASE 0 TIME     it starts a job that was added to run at TIME
//
// Drivers log these records about the data that they receive. UP and DOWN are two counters of the
// object "probe" whose sum must always be zero.
//
//	event tick N                  the Nth "tick" event has arrived
//	mirror pair UP DOWN           the driver read the counters from a mirror
//	live pair UP DOWN             the driver read the counters from the live query probe:both
//	changed pair UP               the callback of that live query was called
//	watch pair UP                 a watch of the first counter has reported a value
//	fresh HOW UP TIME             a read that must have everything acknowledged before TIME returned UP
//	pinged - N                    a new subscription has received the event that followed it
//	own-write counter N WRITTEN   counter:inc returned WRITTEN, and a mirror then showed N
//	visit USER N                  a call of probe:visit on behalf of USER returned N
//	visit-failed USER             such a call failed, but may have taken effect
//	mine USER N NAME              USER's live query probe:mine then showed N visits by the user NAME
//
// Drivers and the test log these records about the Nth call of probe:write by a WRITER:
//
//	wrote WRITER N     it has returned a result
//	refused WRITER N   it has failed, and reportedly had no effect
//	unknown WRITER N   it has failed with an unknown outcome
//
// Drivers log these records about their own progress, where WHAT names an operation:
//
//	ready               the driver has subscribed to events
//	passed gate         it has acquired the lock "gate-NAME"
//	cancelled LOCK MS   a hold of a new lock has ended after MS milliseconds, possibly by cancellation
//	took WHAT MS        a call or a wait has ended after MS milliseconds
//	outage WHAT         the operation failed with a transient error
//	error WHAT          the operation failed with any other error
//	left - N            the driver is done, and N of its threads or tasks are still running
//
// The test logs these records:
//
//	put JOB          it has added a job to the queue
//	resume JOB       it is about to resume the queue, to which it has added the job during a pause
//	dead JOB 0 TEXT  at the end, the job is a dead letter with this error
//	last-add         the drivers are to add no more keyed jobs
//	emit - N         it has emitted the Nth "tick" event
//	fault KIND MS    a fault has just ended, after MS milliseconds
//	starved cpu MS   a driver has been waiting for a CPU for MS milliseconds
//	checked WHAT     one of its own checks has passed once more
//	ran WRITER N     at the end, the cluster has this call of probe:write; these records are in log order
//	held LOCK        at the end, the lock is taken
//	exit             a driver's process has ended
//	left - N         N client connections are still open after the drivers have finished
type record struct {
	at                    time.Time
	driver, kind, subject string
	n                     int64
	text                  string
}

func parseRecord(driver, line string) record {
	f := append(strings.SplitN(line, " ", 5), "", "", "", "")
	seconds, err1 := strconv.ParseFloat(f[0], 64)
	n, err2 := strconv.ParseInt(f[3], 10, 64)
	if err1 != nil || err2 != nil {
		return record{at: time.Now(), driver: driver, kind: "error", subject: "output", text: line}
	}
	return record{time.UnixMicro(int64(seconds * 1e6)), driver, f[1], f[2], n, strings.Trim(f[4], `"`)}
}

// startTime returns the start time of a record that describes a period, such as a fault. Such a
// record is logged when the period ends, and its field n holds the duration in milliseconds.
func (r record) startTime() time.Time { return r.at.Add(-time.Duration(r.n) * time.Millisecond) }

type history struct {
	drivers          []string
	mirrorDrivers    []string // the client programs (drivers) that read mirrors
	liveQueryDrivers []string // the drivers that use live queries and call on behalf of users
	records          []record // the records of all drivers; each driver's are in the order it logged them
	// checkAttemptNumbers enables the check that a job's attempt number rises by exactly one each
	// time the job runs. It is false when the test deploys an older version of the queue, which may
	// count an attempt for a job that was released without being run.
	checkAttemptNumbers bool

	violations []violation
}

type violation struct{ rule, driver, text string }

func (h *history) report(rule, driver, format string, args ...any) {
	for i, a := range args {
		if t, ok := a.(time.Time); ok {
			args[i] = t.Format(recordTime)
		}
	}
	h.violations = append(h.violations, violation{rule, driver, fmt.Sprintf(format, args...)})
}

const recordTime = "15:04:05.000"

// recordsOf returns the records of the given kind. If driver is not empty, it returns only
// the records that the client program of that name logged.
func (h *history) recordsOf(kind, driver string) (out []record) {
	for _, r := range h.records {
		if r.kind == kind && (driver == "" || r.driver == driver) {
			out = append(out, r)
		}
	}
	return out
}

// A tenure is the period during which one client held a lease with one fencing token. A lease is a
// lock, the leadership won in an election, or a job reserved from the queue.
type tenure struct {
	enter record
	// end is the first record that shows that the client no longer holds the lease. Its kind is
	// "lost", "leave", "finish", "fail", "snooze" or "give-up". It is the zero value if there is none.
	end record
}

// tenures returns the periods in which each lease was held, ordered by fencing token. The map's key
// is the name of the lease, which is a lock, an election or a job.
func (h *history) tenures() map[string][]*tenure {
	type key struct {
		driver, lease string
		token         int64
	}
	all, open := map[string][]*tenure{}, map[key]*tenure{}
	for _, r := range h.records {
		k := (key{r.driver, r.subject, r.n})
		switch r.kind {
		case "enter":
			open[k] = &tenure{enter: r}
			all[r.subject] = append(all[r.subject], open[k])
		case "lost", "leave", "finish", "fail", "snooze", "give-up":
			if t := open[k]; t != nil {
				t.end = r
				delete(open, k)
			}
		}
	}
	for _, list := range all {
		slices.SortFunc(list, func(x, y *tenure) int {
			return cmp.Or(cmp.Compare(x.enter.n, y.enter.n), x.enter.at.Compare(y.enter.at))
		})
	}
	return all
}

func (h *history) check() []violation {
	h.violations = nil
	faults := slices.Concat(h.recordsOf("fault", ""), h.recordsOf("starved", ""))
	hadFault := func(kinds []string, driver string, from, to time.Time) bool {
		return slices.ContainsFunc(faults, func(f record) bool {
			return (kinds == nil || slices.Contains(kinds, f.subject)) && (f.driver == "test" || f.driver == driver) && f.startTime().Before(to) && f.at.After(from)
		})
	}
	tenures := h.tenures()
	for _, lease := range slices.Sorted(maps.Keys(tenures)) {
		h.checkHolders(lease, tenures[lease], hadFault)
	}
	for _, put := range h.recordsOf("put", "") {
		h.checkJob(put, tenures[put.subject], hadFault)
	}
	for _, driver := range h.drivers {
		h.checkKeyedJobs(driver, tenures)
		h.checkDeadLetters(driver, hadFault)
		h.checkEvents(driver)
		h.checkWatch(driver)
		h.checkProgress(driver, hadFault)
	}
	h.checkPauses(tenures)
	h.checkWrites()
	h.checkFreshness()
	h.checkCancelledHolds(hadFault)
	h.checkLossAfterPause(tenures)
	for _, driver := range h.mirrorDrivers {
		h.checkMirrors(driver, hadFault)
	}
	for _, driver := range h.liveQueryDrivers {
		h.checkCounterPair("live", driver, hadFault)
		h.checkCallbacks(driver)
		h.checkVisits(driver, driver+"-a")
		h.checkVisits(driver, driver+"-b")
	}
	for _, r := range h.recordsOf("left", "") {
		if r.n > 0 {
			h.report("leak", r.driver, "%d left: %s", r.n, r.text)
		}
	}
	return h.violations
}

// A faultFinder reports whether a fault of one of the given kinds affected a driver (a client
// program) during a period.
type faultFinder func(kinds []string, driver string, from, to time.Time) bool

// Kinds of faults, for a faultFinder.
var (
	anyFault   []string
	pauses     = []string{"stall", "pause-clients"} // the driver did not run
	revocation = []string{"permissions"}
	// blackouts can keep a driver from making a call for longer than its timeout.
	blackouts = []string{"outage", "freeze-all", "pause-clients", "permissions"}
)

func (h *history) checkHolders(lease string, tenures []*tenure, hadFault faultFinder) {
	for i, t := range tenures {
		if i+1 < len(tenures) {
			next := tenures[i+1].enter
			if t.end.kind == "" || (t.end.at.After(next.at) && !hadFault(pauses, t.enter.driver, next.at.Add(-helperTTL/10), t.end.at)) {
				h.report("overlap", t.enter.driver, "held %s with token %d from %v to %v, but %s entered with %d at %v", lease, t.enter.n, t.enter.at, t.end.at, next.driver, next.n, next.at)
			}
		}
		// A client may lose a lease only because of a fault, such as a killed node. Look for a
		// fault that was active while the client held the lease, and no more than one TTL before
		// the client lost it.
		since := slices.MaxFunc([]time.Time{t.enter.at, t.end.at.Add(-helperTTL)}, time.Time.Compare)
		if t.end.kind == "lost" && !hadFault(anyFault, t.enter.driver, since, t.end.at) {
			h.report("healthy", t.enter.driver, "lost %s at %v, although there was no fault since %v", lease, t.end.at, since)
		}
	}
}

func (h *history) checkJob(put record, runs []*tenure, hadFault faultFinder) {
	isFinal := func(t *tenure) bool { return t.end.kind == "finish" || t.end.kind == "give-up" }
	if !slices.ContainsFunc(runs, isFinal) {
		h.report("jobs", "all", "%s was never finished", put.subject)
	}
	last, tries := &tenure{enter: put, end: record{kind: "fail"}}, 0
	for _, run := range runs {
		try, _ := strconv.Atoi(run.enter.text)
		expired := run.enter.at.Sub(last.enter.at) > helperTTL/3 && hadFault(anyFault, last.enter.driver, last.enter.at, run.enter.at)
		switch {
		case isFinal(last) && !expired:
			h.report("jobs", last.enter.driver, "finished %s at %v, and it ran again at %v although no reservation can have been lost", put.subject, last.end.at, run.enter.at)
		case last.end.kind == "snooze" && run.enter.at.Sub(last.end.at) < snoozeDelay/2 && !expired: // the log clock may lag
			h.report("early", last.enter.driver, "snoozed %s at %v, and it ran again at %v", put.subject, last.end.at, run.enter.at)
		case h.checkAttemptNumbers && try != tries+1 && !expired:
			h.report("jobs", "all", "%s has try %d after try %d at %v, although no reservation can have been lost", put.subject, try, tries, run.enter.at)
		}
		last, tries = run, try
		if run.end.kind == "snooze" {
			tries--
		}
	}
}

func (h *history) checkEvents(driver string) {
	events := h.recordsOf("event", driver)
	for i, e := range events {
		if e.n != int64(i+1) {
			h.report("events", driver, "got event %d at %v, want %d", e.n, e.at, i+1)
			return
		}
	}
	if want := len(h.recordsOf("emit", "")); len(events) != want {
		h.report("events", driver, "got %d events of %d", len(events), want)
	}
}

// checkCounterPair checks the values that a driver (a client program) read from the two counters of
// the object "probe". The counters must add up to zero. No read may return an older state than the
// previous read, or exceed the staleness limit. The parameter "kind" is "mirror" or "live",
// depending on whether the driver read a mirror or a live query.
func (h *history) checkCounterPair(kind, driver string, hadFault faultFinder) {
	// A value that a driver logs may be at most this old. The limit is the clients' staleness limit
	// of half a TTL, plus a margin for the time that logging takes.
	const maxAge = helperTTL/2 + helperTTL/10
	emits, last := h.recordsOf("emit", ""), int64(0)
	for _, r := range h.recordsOf(kind, driver) {
		switch since := r.at.Add(-maxAge); {
		case r.text != fmt.Sprint(-r.n):
			h.report(kind, driver, "saw half a call at %v: %d and %s", r.at, r.n, r.text)
		case r.n < last:
			h.report(kind, driver, "went back from %d to %d at %v", last, r.n, r.at)
		case r.n < int64(len(emits)) && emits[r.n].at.Before(since) && !hadFault(pauses, driver, since, r.at):
			h.report(kind, driver, "was not stale at %v, but lacked tick %d of %v", r.at, r.n+1, emits[r.n].at)
		}
		last = r.n
	}
	if last != int64(len(emits)) {
		h.report(kind, driver, "ended at tick %d of %d", last, len(emits))
	}
}

func (h *history) checkMirrors(driver string, hadFault faultFinder) {
	h.checkCounterPair("mirror", driver, hadFault)
	reads := h.recordsOf("own-write", driver)
	for _, r := range reads {
		if written, err := strconv.ParseInt(r.text, 10, 64); err != nil || r.n < written {
			h.report("mirror", driver, "read %d at %v after writing %s", r.n, r.at, r.text)
		}
	}
	if len(reads) == 0 {
		h.report("progress", driver, "never read its own write")
	}
}

// checkCallbacks checks that a live query's callback is called only with results newer than the
// previous one, and that it receives the final result.
func (h *history) checkCallbacks(driver string) {
	last := int64(0)
	for _, r := range h.recordsOf("changed", driver) {
		if r.n <= last {
			h.report("live", driver, "had a callback for tick %d at %v, after one for tick %d", r.n, r.at, last)
		}
		last = r.n
	}
	if ticks := int64(len(h.recordsOf("emit", ""))); last != ticks {
		h.report("live", driver, "had its last callback for tick %d of %d", last, ticks)
	}
}

// checkVisits checks that each call made on behalf of a user ran exactly once and under that user's
// name, and that the user's live query then showed the call's effect.
func (h *history) checkVisits(driver, user string) {
	var visits, unknown, reads int64
	for _, r := range h.records {
		if r.driver != driver || r.subject != user {
			continue
		}
		switch r.kind {
		case "visit-failed":
			unknown++
		case "visit":
			if r.n <= visits || r.n > visits+unknown+1 {
				h.report("acting", driver, "made visit %d of %s at %v, after visit %d and %d failed calls", r.n, user, r.at, visits, unknown)
			} else {
				unknown -= r.n - visits - 1
			}
			visits = r.n
		case "mine":
			reads++
			if r.text != user {
				h.report("acting", driver, "read the result of %s instead of %s at %v", r.text, user, r.at)
			} else if r.n < visits {
				h.report("live", driver, "read %d visits of %s at %v after making visit %d", r.n, user, r.at, visits)
			}
		}
	}
	if reads == 0 {
		h.report("progress", driver, "never read the visits of %s", user)
	}
}

func (h *history) checkProgress(driver string, hadFault faultFinder) {
	const slack = 2 * time.Second // extra time allowed beyond each deadline, for a busy host
	deadlines := map[string]time.Duration{"call": client.DefaultTimeout, "migrating": client.DefaultTimeout, "wait": time.Second + client.DefaultTimeout + helperTTL}
	usual := map[string]time.Duration{"call": 0, "migrating": client.DefaultTimeout, "wait": time.Second}
	for _, r := range h.recordsOf("took", driver) {
		if took := r.at.Sub(r.startTime()); took > deadlines[r.subject]+slack && !hadFault(pauses, driver, r.startTime(), r.at) {
			h.report("deadline", driver, "a %s took %v until %v", r.subject, took, r.at)
		} else if took > usual[r.subject]+slack && !hadFault(anyFault, driver, r.startTime(), r.at) {
			h.report("healthy", driver, "a %s took %v until %v, although there was no fault", r.subject, took, r.at)
		}
	}
	for _, r := range h.recordsOf("outage", driver) {
		if waitsThroughOutages(driver, r.subject) {
			h.report("outlast", driver, "its %s gave up at %v: %s", r.subject, r.at, r.text)
		}
		if !hadFault(anyFault, driver, r.at.Add(-deadlines["wait"]), r.at) {
			h.report("healthy", driver, "%s failed at %v, although there was no fault: %s", r.subject, r.at, r.text)
		}
	}
	for _, r := range h.recordsOf("error", driver) {
		if !hadFault(revocation, driver, r.at.Add(-client.DefaultTimeout), r.at) {
			h.report("error", driver, "%s failed at %v: %s", r.subject, r.at, r.text)
		}
	}
	if len(h.recordsOf("left", driver)) == 0 {
		h.report("deadline", driver, "did not stop")
	} else if len(h.recordsOf("exit", driver)) == 0 {
		h.report("leak", driver, "something keeps the process alive")
	}
	if len(h.recordsOf("finish", driver)) == 0 || !slices.ContainsFunc(h.recordsOf("enter", driver), func(r record) bool { return r.subject == "shared" }) {
		h.report("progress", driver, "never finished a job, or never got the shared lock")
	}
}

func (h *history) summary() string {
	text := fmt.Sprintf("%d jobs, %d events, %d periods with faults", len(h.recordsOf("put", "")), len(h.recordsOf("emit", "")), len(h.recordsOf("fault", "")))
	for _, d := range h.drivers {
		text += fmt.Sprintf("\n%-8s %4d leases, %3d keyed jobs added, %3d jobs finished, %2d snoozed, %2d given up, %3d notifications of loss, %3d periods without CPU",
			d, len(h.recordsOf("enter", d)), len(h.recordsOf("added", d)), len(h.recordsOf("finish", d)),
			len(h.recordsOf("snooze", d)), len(h.recordsOf("give-up", d)), len(h.recordsOf("lost", d)), len(h.recordsOf("starved", d)))
	}
	return text
}

// save writes the history to a file that is kept after the test, and returns the file's path.
func (h *history) save(t *testing.T) string {
	f, err := os.CreateTemp("", "syncsh-helpers-*.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, r := range slices.SortedStableFunc(slices.Values(h.records), func(x, y record) int { return x.at.Compare(y.at) }) {
		fmt.Fprintln(f, r.at.Format(recordTime), r.driver, r.kind, r.subject, r.n, r.text)
	}
	return f.Name()
}

// Each rule of the history checker must detect a violation that is inserted into an otherwise
// correct history.
func TestHelperChecks(t *testing.T) {
	const correct = `a 1 enter shared 1
a 2 leave shared 1
b 3 enter shared 2
test 5 fault drop 1000
b 6 lost shared 2
test 3 put job-1 0
a 3.5 enter job-1 1 1
a 4.5 finish job-1 1
a 8 enter job-1 2 2
a 9 finish job-1 2
a 10.1 added job-a-1 0 10
a 11 due job-a-1 0 10.5
a 11 enter job-a-1 3 1
a 12 finish job-a-1 3
test 12 put job-5 0
test 13 resume job-5 0
a 13.1 enter job-5 4 1
a 13.2 snooze job-5 4
a 13.8 enter job-5 5 1
a 13.9 give-up job-5 5
a 30 dead job-5 0 hopeless
test 19 last-add - 0
test 1 emit - 1
test 2 emit - 2
a 1 event tick 1
a 2 event tick 2
a 1.5 mirror pair 1 -1
a 2.5 mirror pair 2 -2
a 3 own-write counter 7 7
a 1.6 live pair 1 -1
a 2.6 live pair 2 -2
a 1.1 changed pair 1
a 2.1 changed pair 2
a 3 visit a-a 1
a 3 mine a-a 1 a-a
a 3 visit-failed a-b 0
a 4 visit a-b 2
a 4 mine a-b 2 a-b
a 1.2 watch pair 1
a 2.2 watch pair 2
a 2.4 fresh query 1 1.9
a 3 wrote a 1
a 4 unknown a 2
a 5 refused a 3
a 6 wrote a 4
test 30 ran a 1
test 30 ran a 4
a 10 cancelled new 50
a 20 took call 10
a 21 left - 0
a 22 exit - 0`
	for _, c := range []struct{ rule, right, wrong string }{
		{"", "", ""},
		{"overlap", "a 2 leave", "a 3.5 leave"},
		{"overlap", "b 3 enter shared 2", "b 0.5 enter shared 2"},
		{"healthy", "b 6 lost", "b 9.5 lost"},
		{"", "b 6 lost", "b 9 starved cpu 500\nb 9.5 lost"},
		{"healthy", "b 6 lost", "a 9 starved cpu 500\nb 9.5 lost"},
		{"overlap", "a 2 leave", "a 3.4 starved cpu 2000\na 3.5 leave"},
		{"healthy", "b 3 enter", "b 5.5 enter"},
		{"healthy", "call 10", "call 3000"},
		{"healthy", "20 took call 10", "30 outage call 0"},
		{"jobs", "a 8 enter", "a 4.6 enter"},
		{"jobs", "job-1 1 1", "job-1 1 2"},
		{"jobs", "test 3 put job-1 0", "test 3 put job-2 0"},
		{"early", "job-a-1 0 10.5", "job-a-1 0 11.1"},
		{"keyed", "a 12 finish job-a-1 3", "a 11.6 added job-a-1 0 11.5\na 12 finish job-a-1 3"},
		{"keyed", "a 12 finish job-a-1", "a 12 fail job-a-1"},
		{"", "test 19 last-add - 0", "test 19 last-add - 0\na 19.1 added job-a-2 0 18.9"},
		{"progress", "a 10.1 added job-a-1 0 10\n", ""},
		{"early", "test 13 resume", "test 13.5 resume"},
		{"early", "a 13.8 enter", "a 13.3 enter"},
		{"jobs", "job-5 5 1", "job-5 5 2"},
		{"jobs", "give-up job-5 5", "give-up job-5 5\na 14 enter job-5 6 2"},
		{"dead", "dead job-5", "dead job-6"},
		{"dead progress", " hopeless", ""},
		{"events", "tick 2", "tick 1"},
		{"events", "a 2 event tick 2\n", ""},
		{"mirror", "pair 1 -1", "pair 1 0"},
		{"mirror", "a 1.5 mirror pair 1 -1", "a 1.4 mirror pair 1 -1\na 1.5 mirror pair 0 0"},
		{"mirror", "a 1.5 mirror", "a 5 mirror"},
		{"mirror", "a 2.5 mirror pair 2 -2\n", ""},
		{"mirror", "counter 7 7", "counter 6 7"},
		{"live", "live pair 1 -1", "live pair 1 0"},
		{"live", "a 1.6 live", "a 5 live"},
		{"live", "changed pair 1", "changed pair 2"},
		{"live", "a 2.1 changed pair 2\n", ""},
		{"live", "mine a-a 1", "mine a-a 0"},
		{"acting", "1 a-a", "1 a-b"},
		{"acting", "a 3 visit-failed a-b 0\n", ""},
		{"acting", "a 3 visit a-a 1", "a 2 visit a-a 1\na 3 visit a-a 1"},
		{"progress", "a 4 mine a-b 2 a-b\n", ""},
		{"deadline", "call 10", "call 19000"},
		{"deadline", "a 21 left - 0\n", ""},
		{"error", "took call 10", "error consume 0"},
		{"", "a 20 took call 10", "test 19 fault permissions 1000\na 20 error consume 0"},
		{"watch", "a 1.2 watch pair 1", "a 1.1 watch pair 2\na 1.2 watch pair 1"},
		{"watch", "a 2.2 watch pair 2\n", ""},
		{"fresh", "query 1 1.9", "query 1 2.1"},
		{"once", "test 30 ran a 1\n", ""},
		{"once", "ran a 1", "ran a 1\ntest 30 ran a 1"},
		{"once", "ran a 1", "ran a 1\ntest 30 ran a 3"},
		{"", "ran a 1", "ran a 1\ntest 30 ran a 2"},
		{"order", "a 3 wrote a 1", "go 3 unknown go 1\ngo 4 wrote go 2\ntest 30 ran go 2\ntest 30 ran go 1\na 3 wrote a 1"},
		{"cancelled", "cancelled new 50", "cancelled new 50\ntest 30 held new 0"},
		{"", "cancelled new 50", "cancelled new 50\ntest 30 held new 0\ntest 15 fault outage 5000"},
		{"outlast", "a 20 took call 10", "a 5 outage worker 0"},
		{"paused", "b 6 lost", "test 15 fault pause-clients 11000\nb 18 lost"},
		{"", "b 6 lost", "test 15 fault pause-clients 11000\nb 15.1 lost"},
		{"leak", "left - 0", "left - 1"},
		{"leak", "\na 22 exit - 0", ""},
	} {
		h := history{drivers: []string{"a"}, mirrorDrivers: []string{"a"}, liveQueryDrivers: []string{"a"}, checkAttemptNumbers: true}
		for line := range strings.SplitSeq(strings.Replace(correct, c.right, c.wrong, 1), "\n") {
			driver, rest, _ := strings.Cut(line, " ")
			h.records = append(h.records, parseRecord(driver, rest))
		}
		var rules []string
		for _, v := range h.check() {
			rules = append(rules, v.rule)
		}
		if got := strings.Join(slices.Compact(rules), " "); got != c.rule {
			t.Errorf("with %q for %q: got %v, want %q", c.wrong, c.right, h.violations, c.rule)
		}
	}
}
