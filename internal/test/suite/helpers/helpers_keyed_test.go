package helpers

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// While the file "adding" exists, each driver of TestHelpers adds jobs with keys and due times to its own
// queue. Three consecutive calls share a key, so some merge with a job that waits, and some follow one that
// runs. The key also names the job's lease, so checkHolders finds runs of one key that overlap.

// clockTolerance allows for the drivers whose records have whole milliseconds.
const clockTolerance = 5 * time.Millisecond

// startKeyedJobs has the drivers add keyed jobs. stop ends that, and waits until they are done.
func (r *helperRun) startKeyedJobs() (stop func()) {
	if *helpersObjects != "" { // an earlier queue may have no keys
		return func() {}
	}
	file := filepath.Join(r.workDir, "adding")
	r.must(os.WriteFile(file, nil, 0o600))
	return func() {
		r.must(os.Remove(file))
		r.addRecords(record{at: time.Now(), driver: "test", kind: "last-add"})
		r.awaitDrained("the drivers' own queues", r.ownJobs)
	}
}

// awaitDrained waits until no job is left. A driver that lacks CPU may have a long backlog, so the wait lasts
// for as long as the backlog shrinks.
func (r *helperRun) awaitDrained(queues string, jobs func() int) {
	for left := jobs(); left > 0; left = jobs() {
		if !nodetest.PollUntil(recoveryTimeout, func() bool { return jobs() < left }) {
			r.T.Errorf("jobs: %d remain in %s, and none has ended for %v", left, queues, recoveryTimeout)
			return
		}
	}
}

// ownJobs returns the number of jobs in the drivers' own queues.
func (r *helperRun) ownJobs() (total int) {
	for _, driver := range r.history.drivers {
		var count int
		r.readState(&count, "jobs_"+driver, "count")
		total += count
	}
	return total
}

// timeInText returns the Unix time that is the text of a record.
func (r record) timeInText() time.Time {
	seconds, _ := strconv.ParseFloat(r.text, 64)
	return time.UnixMicro(int64(seconds * 1e6))
}

// checkKeyedJobs checks that no job has started before its time, and that each call of add was followed by a
// complete run for its key.
func (h *history) checkKeyedJobs(driver string, tenures map[string][]*tenure) {
	lastAdd := h.recordsOf("last-add", "")
	if len(lastAdd) == 0 {
		return
	}
	for _, r := range h.recordsOf("due", driver) {
		if due := r.timeInText(); r.at.Add(clockTolerance).Before(due) {
			h.report("early", driver, "started %s at %v, which was due at %v", r.subject, r.at, due)
		}
	}
	added := h.recordsOf("added", driver)
	for _, r := range added {
		began := r.timeInText()
		covers := func(t *tenure) bool { return t.end.kind == "finish" && !t.enter.at.Before(began) }
		if r.at.Before(lastAdd[0].at) && !slices.ContainsFunc(tenures[r.subject], covers) {
			h.report("keyed", driver, "added %s at %v, but no later run has finished it", r.subject, began)
		}
	}
	if len(added) == 0 || len(h.recordsOf("due", driver)) == 0 {
		h.report("progress", driver, "never added a keyed job, or never started one")
	}
}
