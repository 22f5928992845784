package helpers

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
)

// Throughout the faults, TestHelpers pauses and resumes each driver's own queue. During each pause it adds a
// job that the driver snoozes once, and one that the driver gives up. checkJob has the rules for their tries.

// snoozeDelay is longer than the drivers' delay after a failure.
const snoozeDelay = 500 * time.Millisecond

// pauseQueues does that until ctx is canceled. It leaves the queues running.
func (r *helperRun) pauseQueues(ctx context.Context) {
	if *helpersObjects != "" || *helpersClients != "" { // an earlier release may lack these methods
		return
	}
	random := rand.New(rand.NewPCG(r.seed, 3))
	pauses := map[string]int{}
	for ctx.Err() == nil {
		jobs := map[string][]string{}
		for _, driver := range r.history.drivers {
			if r.countGivenUp(driver) < pauses[driver] { // on a busy host, its backlog would grow without end
				continue
			}
			pauses[driver]++
			queue := "jobs_" + driver
			r.call(queue, "pause")
			jobs[queue] = []string{
				r.putJob(queue, map[string]any{"seconds": 0.02, "fails": false, "snooze": snoozeDelay.Seconds()}),
				r.putJob(queue, map[string]any{"seconds": 0.02, "fails": false, "hopeless": true}),
			}
		}
		time.Sleep(time.Duration(random.Int64N(int64(helperTTL / 2))))
		for queue, names := range jobs {
			for _, name := range names {
				r.addRecords(record{at: time.Now(), driver: "test", kind: "resume", subject: name})
			}
			r.call(queue, "resume")
		}
		time.Sleep(15 * pace())
	}
}

func (r *helperRun) countGivenUp(driver string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.history.recordsOf("give-up", driver))
}

// recordDeadLetters records the dead letters of the drivers' own queues.
func (r *helperRun) recordDeadLetters() {
	for _, driver := range r.history.drivers {
		var dead int
		if r.hasRecord(driver, "give-up", 0) {
			r.readState(&dead, "jobs_"+driver, "dead_count")
		}
		if dead == 0 {
			continue
		}
		var letters []struct {
			Value map[string]any `json:"value"`
			Error string         `json:"error"`
		}
		results, err := r.directClient.Query(r.T.Context(), "jobs_"+driver, "details", "dead", dead)
		r.must(err)
		r.must(client.Scan(results, &letters))
		for _, letter := range letters {
			r.addRecords(record{at: time.Now(), driver: driver, kind: "dead", subject: fmt.Sprint("job-", letter.Value["n"]), text: letter.Error})
		}
	}
}

// checkPauses checks that no job has started during the pause in which it was added.
func (h *history) checkPauses(tenures map[string][]*tenure) {
	for _, resume := range h.recordsOf("resume", "") {
		for _, run := range tenures[resume.subject] {
			if run.enter.at.Add(clockTolerance).Before(resume.at) {
				h.report("early", run.enter.driver, "started %s at %v, but its queue was paused until %v", resume.subject, run.enter.at, resume.at)
			}
		}
	}
}

// checkDeadLetters checks that each job that a driver has given up is a dead letter. Only a fault may cost its text.
func (h *history) checkDeadLetters(driver string, hadFault faultFinder) {
	if len(h.recordsOf("resume", "")) == 0 {
		return
	}
	letters := h.recordsOf("dead", driver)
	for _, r := range h.recordsOf("give-up", driver) {
		i := slices.IndexFunc(letters, func(letter record) bool { return letter.subject == r.subject })
		if i < 0 {
			h.report("dead", driver, "gave up %s at %v, but it is no dead letter", r.subject, r.at)
		} else if letters[i].text == "" && !hadFault(anyFault, driver, r.at.Add(-helperTTL), r.at.Add(helperTTL)) {
			h.report("dead", driver, "gave up %s at %v, but its error is missing although there was no fault", r.subject, r.at)
		}
	}
	explained := slices.ContainsFunc(letters, func(letter record) bool { return letter.text != "" })
	if !explained || len(h.recordsOf("snooze", driver)) == 0 {
		h.report("progress", driver, "never snoozed a job, or never gave one up with an error")
	}
}
