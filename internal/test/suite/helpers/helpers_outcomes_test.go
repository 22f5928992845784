package helpers

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
)

// This file has the rules of TestHelpers about what reads, writes and interrupted waits may do.

// recordFinalState records which writes have run, and which locks are taken.
func (r *helperRun) recordFinalState() {
	var writes []string
	var held map[string]any
	r.readState(&writes, "probe", "writes")
	r.readState(&held, "lock", "held")
	for _, write := range writes {
		ran := record{at: time.Now(), driver: "test", kind: "ran"}
		_, err := fmt.Sscan(write, &ran.subject, &ran.n)
		r.must(err)
		r.addRecords(ran)
	}
	for lock := range held {
		r.addRecords(record{at: time.Now(), driver: "test", kind: "held", subject: lock})
	}
}

func (r *helperRun) readState(dst any, object string, path ...any) {
	r.T.Helper()
	value, err := r.directClient.Get(r.T.Context(), object, path...)
	r.must(err)
	r.must(client.Scan([]any{value}, dst))
}

func isLua(driver string) bool { return strings.HasPrefix(driver, "lua") }

// usesGoClient reports whether a writer has the guarantees of package client.
func usesGoClient(writer string) bool { return writer == "go" || isLua(writer) }

// waitsThroughOutages reports whether an operation of a driver must not fail in an outage.
func waitsThroughOutages(driver, operation string) bool {
	return operation == "worker" || (!isLua(driver) && (operation == "gate" || operation == "watch"))
}

// checkWrites compares the reported outcome of each write with the calls that have run. With the
// Go client, a call must not run after a later one that has returned a result.
func (h *history) checkWrites() {
	type write struct {
		writer string
		n      int64
	}
	runs, succeeded := map[write]int{}, map[write]bool{}
	for _, r := range h.recordsOf("wrote", "") {
		succeeded[write{r.subject, r.n}] = true
	}
	latest := map[string]int64{} // each writer's highest successful call so far
	for _, r := range h.recordsOf("ran", "") {
		w := write{r.subject, r.n}
		runs[w]++
		if w.n < latest[w.writer] && usesGoClient(w.writer) {
			h.report("order", w.writer, "write %d ran after write %d, which had succeeded", w.n, latest[w.writer])
		}
		if succeeded[w] {
			latest[w.writer] = max(latest[w.writer], w.n)
		}
	}
	for _, r := range h.records {
		n := runs[write{r.subject, r.n}]
		if (r.kind == "wrote" && n != 1) || (r.kind == "refused" && n != 0) || (r.kind == "unknown" && n > 1) {
			h.report("once", r.subject, "write %d ran %d times, but at %v it ended with: %s %s", r.n, n, r.at, r.kind, r.text)
		}
	}
}

// checkFreshness checks that linearizable reads see every tick that was acknowledged before they
// began, and that a mirror has every tick that is older than its age.
func (h *history) checkFreshness() {
	const readLatency = helperTTL / 10 // by which an age may be too low
	emits := h.recordsOf("emit", "")
	for _, r := range h.recordsOf("fresh", "") {
		seconds, err := strconv.ParseFloat(r.text, 64)
		asOf := time.UnixMicro(int64(seconds * 1e6))
		if r.subject == "mirror" {
			asOf = asOf.Add(-readLatency)
		}
		switch {
		case err != nil:
			h.report("fresh", r.driver, "%v", err)
		case r.n < int64(len(emits)) && emits[r.n].at.Before(asOf):
			h.report("fresh", r.driver, "its %s should have been current at %v, but lacked tick %d of %v", r.subject, asOf, r.n+1, emits[r.n].at)
		}
	}
}

// checkWatch checks that a driver's watch never goes back, and ends with the last tick.
func (h *history) checkWatch(driver string) {
	last := int64(0)
	for _, r := range h.recordsOf("watch", driver) {
		if r.n < last {
			h.report("watch", driver, "went back from %d to %d at %v", last, r.n, r.at)
		}
		last = r.n
	}
	if ticks := int64(len(h.recordsOf("emit", ""))); last != ticks {
		h.report("watch", driver, "ended at tick %d of %d", last, ticks)
	}
}

// checkCancelledHolds checks that a hold leaves its lock free, if it could reach the cluster.
func (h *history) checkCancelledHolds(hadFault faultFinder) {
	held := map[string]bool{}
	for _, r := range h.recordsOf("held", "") {
		held[r.subject] = true
	}
	for _, r := range h.recordsOf("cancelled", "") {
		if held[r.subject] && !hadFault(blackouts, r.driver, r.startTime(), r.at.Add(helperTTL/4)) {
			h.report("cancelled", r.driver, "%s stays taken, although its hold ended at %v", r.subject, r.at)
		}
	}
}

// checkLossAfterPause checks that a driver stops using its leases as soon as it resumes from a
// pause that has outlasted them.
func (h *history) checkLossAfterPause(tenures map[string][]*tenure) {
	const moment = 2 * time.Second // the drivers all resume at once, on a host that may be busy
	for _, pause := range h.recordsOf("fault", "") {
		if pause.subject != "pause-clients" {
			continue
		}
		for lease, list := range tenures {
			for _, t := range list {
				if t.enter.at.Before(pause.startTime()) && t.end.at.After(pause.at.Add(moment)) {
					h.report("paused", t.enter.driver, "resumed at %v, but used %s until %v", pause.at, lease, t.end.at)
				}
			}
		}
	}
}
