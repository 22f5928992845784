//go:build unix

package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/scripts"
)

// A workerPromise is a row of the table: something that docs/WORKERS.md says of every worker.
type workerPromise struct {
	name  string
	check func(s *workerStaff)
}

// workerStories groups the rows. Those of a story run in order, on one node and the same workers.
var workerStories = map[string][]workerPromise{
	"jobs": {
		{"a job that succeeds is acknowledged", jobSucceeds},
		{"a job that raises is retried", jobFailsOnce("raise")},
		{"a job that times out is retried", jobFailsOnce("timeout")},
		{"a job whose subtask is cancelled is retried", jobFailsOnce("cancelled")},
		{"the last try leaves a dead letter", jobBecomesDeadLetter},
		{"a job can choose its delay", jobIsPostponed},
		{"a job learns that it is lost", jobIsLost},
		{"a job has its key, and learns that it is cancelled", jobIsCancelled},
		{"jobs stay reserved, up to the concurrency", jobsStayReserved},
		{"an idle consumer waits once", consumerWaitsOnce},
		{"a signal lets the running job finish", signalStopsBusyWorker},
	},
	"late timers": {
		{"a job that was kept for a dead worker needs no alarm", jobOfDeadWorkerIsTaken},
	},
	"outages": {
		{"a quick restart causes no warning", quickRestartIsQuiet},
		{"a worker outlasts an outage", workerOutlastsOutage},
		{"an idle worker warns once in the next outage too", idleWorkerWarnsOnce},
		{"a signal stops an idle worker", signalStopsIdleWorker},
	},
	"errors": {
		{"a worker may start before its cluster", workerStartsEarly},
		{"a worker runs again after an error", workerRunsAgain},
		{"a stopping worker reports a lost acknowledgement", lostAckIsReported},
	},
}

// Every way to consume keeps every promise, at a concurrency of one and of many.
//
// A worker prints "began VALUE TRIES" and "ended VALUE TRIES" around each job, and "key KEY" if it has
// one. The value says what the first try does: "raise", "timeout" and "cancelled" fail, "postpone"
// fails with a delay of an hour, "lose" lasts until the job is lost, and "hold..." until a file of that
// name exists. Later tries succeed, except those of "poison". If consuming fails, the worker prints
// "error" and consumes again. After SIGTERM it prints "stopping".
func TestWorkerPromises(t *testing.T) {
	clienttest.Require(t)
	t.Parallel()
	programs := writePromisePrograms(t)
	for story, rows := range workerStories {
		t.Run(story, func(t *testing.T) {
			s := newWorkerStaff(t, programs)
			for _, row := range rows {
				s.row = row.name
				row.check(s)
			}
		})
	}
}

// writePromisePrograms returns a directory with the workers of all languages but Go.
func writePromisePrograms(t *testing.T) string {
	dir, _ := clienttest.WriteClients((&nodetest.Cluster{T: t}), "promises", "../../../../scripts/queue.lua")
	nodetest.CopyFile(t, "../testdata/clients/promises.lua", dir+"/promises.lua")
	// Compile the client once rather than in each process.
	if out, err := exec.Command("python3", "-m", "compileall", "-q", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

func jobSucceeds(s *workerStaff) {
	s.startWorkers()
	s.lua("q:put('succeed')")
	s.awaitOutput("ended succeed 1")
	s.awaitLua("q.count == 0 and q.dead_count == 0")
}

func jobFailsOnce(kind string) func(*workerStaff) {
	return func(s *workerStaff) {
		s.lua(fmt.Sprintf("q:put(%q)", kind))
		s.awaitOutput("ended " + kind + " 2")
		s.awaitLua("q.count == 0 and q.dead_count == 0")
		s.forbidOutput("\nerror ")
	}
}

func jobBecomesDeadLetter(s *workerStaff) {
	s.lua("q:configure({tries = 5, backoff = 0}) q:put('poison')")
	s.awaitLua("q.count == 0 and q.dead_count == 1 and q:dead_letters()[1].tries == 5")
	s.await("the printed exception", func(w *staffWorker) bool {
		return w.way == "go" || w.way == "lua" || strings.Contains(w.output(), "out of paper")
	})
}

func jobIsPostponed(s *workerStaff) {
	s.lua("q:put('postpone')")
	s.awaitLua("q.retries_count == 1 and q:list('reserved')[1].due > " + fmt.Sprint(time.Now().Unix()+3000))
	s.lua("q:purge('reserved')")
}

func jobIsLost(s *workerStaff) {
	s.lua("q:put('lose')")
	s.awaitOutput("began lose 1")
	s.lua("q:fail((next(q.taken)))")
	s.awaitOutput("ended lose 1")
	s.awaitOutput("ended lose 2")
	s.awaitLua("q.count == 0")
}

func jobIsCancelled(s *workerStaff) {
	s.await("the warning about the lost job, which follows its end", func(w *staffWorker) bool {
		return w.way == "lua" || strings.Contains(w.output(), "delivered again")
	})
	s.forgetOutput()
	s.lua("q:add('lose', {key = 'export-7', delay = 0.1})")
	s.awaitOutput("\nkey export-7\n")
	s.lua("assert(q:cancel('export-7').state == 'reserved')")
	s.awaitOutput("ended lose 1")
	s.await("the warning", func(w *staffWorker) bool {
		return w.way == "lua" || strings.Contains(w.output(), "the job was cancelled") // Lua has it in worker.problem
	})
	s.awaitLua("q.count == 0")
	s.forbidOutput("delivered again")
	s.forbidOutput("began lose 2")
}

func jobsStayReserved(s *workerStaff) {
	s.lua("for _ = 1, concurrency + 2 do q:put('hold_many') end")
	s.await("full slots", func(w *staffWorker) bool { return strings.Count(w.output(), "began hold_many") == w.concurrency })
	time.Sleep(staffTTL)
	s.awaitLua("q.ready_count == 2")
	s.touch("hold_many")
	s.awaitLua("q.count == 0")
	s.forbidOutput("began hold_many 2")
}

func consumerWaitsOnce(s *workerStaff) {
	s.awaitLua("q.idle_count == waits")
	time.Sleep(500 * time.Millisecond) // the other slots would have joined by then
	s.awaitLua("q.idle_count == waits")
}

func signalStopsBusyWorker(s *workerStaff) {
	s.lua("q:put('hold_last')")
	s.awaitOutput("began hold_last 1")
	s.terminate()
	s.lua("q:put('late')")
	s.touch("hold_last")
	s.awaitExit()
	s.awaitLua("q.count == 1 and q:peek() == 'late' and select(2, next(q.ready)).tries == 0")
	s.forbidOutput("began late")
}

// The queue keeps the second of two jobs for a dead worker, and turns the live one away. Its alarm takes
// an hour here, so the worker must find the job when it checks its place.
// TestJobOfADeadWorkerNeedsNoAlarm in scripts has Go and Lua.
func jobOfDeadWorkerIsTaken(s *workerStaff) {
	s.workers = slices.DeleteFunc(s.workers, func(w *staffWorker) bool {
		return w.concurrency != 1 || w.way == "go" || w.way == "lua"
	})
	queue, _ := scripts.Get("queue.lua")
	file := filepath.Join(s.T.TempDir(), queue.Name)
	s.check(os.WriteFile(file, []byte(queue.Source), 0o600))
	rewrite(s.T, file, file, "self.alarm = after(seconds,", "self.alarm = after(3600,",
		"now() < claim_ends", "not idle.has(self, key)") // however slow the worker is, it is turned away once
	s.Syncsh("deploy", file, "-c", s.Connect())

	s.startWorkers()
	s.lua("q:reserve_or_wait('dead') q:put('first') q:put('second')")
	s.awaitOutput("ended second 1")
}

const outageWarning = "still waiting for the cluster"

func quickRestartIsQuiet(s *workerStaff) {
	s.startWorkers()
	// A listed worker may not have its first response yet, and until then it reports an outage as an error.
	s.lua("q:put('first')")
	s.awaitOutput("ended first")
	s.awaitLua("q.count == 0 and (q.idle_count or 0) >= waits")
	s.forgetOutput()
	killed := time.Now()
	s.Nodes[0].Kill()
	s.startNode()
	s.lua("q:put('restarted')")
	s.awaitOutput("ended restarted")
	s.awaitLua("q.count == 0 and (q.idle_count or 0) >= waits")
	if time.Since(killed) < 5*time.Second { // on a busy host, no restart is quick
		s.forbidOutput(outageWarning)
	}
}

func idleWorkerWarnsOnce(s *workerStaff) {
	s.awaitLua("(q.idle_count or 0) >= waits")
	s.forgetOutput()
	s.Nodes[0].Kill()
	s.awaitOutput(outageWarning)
	time.Sleep(staffTimeout) // another request fails
	s.startNode()
	s.lua("q:put('again')")
	s.awaitOutput("ended again")
	s.await("a single warning", func(w *staffWorker) bool { return strings.Count(w.output(), outageWarning) == 1 })
}

// The outage outlasts the retries of an acknowledgement, and then those of the next request for a job.
func workerOutlastsOutage(s *workerStaff) {
	s.lua("q:put('hold')")
	s.awaitOutput("began hold 1")
	s.Nodes[0].Kill()
	s.touch("hold")
	time.Sleep(staffTTL + 2*staffTimeout)
	s.startNode()
	s.lua("q:put('succeed')")
	s.awaitOutput("ended succeed")
	s.awaitLua("q.count == 0")
	s.forbidOutput("\nerror ")
}

func signalStopsIdleWorker(s *workerStaff) {
	s.awaitLua("q.idle ~= nil")
	s.terminate()
	s.awaitExit()
}

func workerStartsEarly(s *workerStaff) {
	s.lua("q:put('early')")
	s.Nodes[0].Kill()
	s.launchWorkers()
	s.awaitOutput("\nerror ")
	s.startNode()
	s.awaitOutput("ended early")
	s.awaitLua("q.count == 0")
}

func workerRunsAgain(s *workerStaff) {
	for _, w := range s.workers {
		s.check(s.admin.Drop(s.T.Context(), w.queue))
	}
	s.awaitOutput("not_found")
	s.createQueues()
	s.lua("q:put('again')")
	s.awaitOutput("ended again")
	s.awaitLua("q.count == 0")
}

func lostAckIsReported(s *workerStaff) {
	s.lua("q:put('hold')")
	s.awaitOutput("began hold 1")
	s.forgetOutput()
	s.Nodes[0].Kill()
	s.terminate()
	s.touch("hold")
	s.awaitExit()
	s.awaitOutput("the job may be delivered again")
}
