//go:build unix

package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/scripts"
)

// releaseBeforeTurns has the fixtures of 0.10, whose queue wakes the worker with the lowest key.
const releaseBeforeTurns = "../../release/testdata/032a9d09"

// turnRounds is how often a check of the workers' turns may be repeated. On a busy host, a worker may
// be so late that the queue wakes the others.
const turnRounds = 10

// Workers in all languages share one queue. They take turns, a job wakes only one of them, and a small
// burst is shared. They began to wait at the queue of 0.10, over which the current one is deployed.
func TestWorkersTakeTurns(t *testing.T) {
	clienttest.Require(t)
	programs := writePromisePrograms(t)
	s := &workerStaff{Cluster: nodetest.NewCluster(t, 1), programs: programs}
	node := s.Nodes[0]
	s.Syncsh("restore", releaseBeforeTurns+"/backup.snap", "--data", node.Data, "--name", node.Name, "--addr", node.Addr)
	s.startNode()
	s.admin = s.Dial(t.Context())
	t.Cleanup(func() { s.admin.Close() })
	s.check(s.admin.Drop(t.Context(), "accounts")) // its unfinished migration would keep adding log entries
	s.check(s.admin.Create(t.Context(), "shared", "queue"))
	current, _ := scripts.Get("queue.lua")

	s.row = "current clients"
	s.join("run", "arun", "typescript", "go", "lua")
	s.deploy(current)
	s.checkTurns(5) // put, reserve, wait again, ack, and look for another job
	s.checkSmallBurst()
}

// join adds workers to the queue "shared". Each has one place in its list.
func (s *workerStaff) join(ways ...string) {
	for _, way := range ways {
		w := &staffWorker{way: way, concurrency: 8, queue: "shared"}
		if way == "lua" {
			w.concurrency = 1
		}
		s.workers = append(s.workers, w)
		s.launchWorker(w)
	}
	s.awaitAllIdle()
}

func (s *workerStaff) deploy(script client.Script) {
	_, _, err := s.admin.Deploy(s.T.Context(), []client.Script{script})
	s.check(err)
}

func (s *workerStaff) awaitAllIdle() {
	s.awaitLua(fmt.Sprintf("q.count == 0 and q.idle_count == %d", len(s.workers)))
}

func (s *workerStaff) runJob(value string) {
	_, err := s.admin.Call(s.T.Context(), "shared", "put", value)
	s.check(err)
	s.awaitAllIdle()
	s.awaitBegun(value, 1)
}

// awaitBegun waits until so many jobs whose values have that prefix have begun. It returns the number for each worker.
func (s *workerStaff) awaitBegun(prefix string, total int) (shares []int) {
	s.Cluster.Await(fmt.Sprintf("%d jobs %q", total, prefix), func() bool {
		shares = nil
		sum := 0
		for _, w := range s.workers {
			share := strings.Count(w.output(), "began "+prefix)
			shares = append(shares, share)
			sum += share
		}
		return sum >= total
	})
	return shares
}

func (s *workerStaff) appliedIndex() int {
	status, err := s.admin.NodeStatus(s.T.Context())
	s.check(err)
	return int(status.Applied)
}

// awaitQuietLog waits until the log stops growing. A worker that has acknowledged a job looks for another,
// although it is already listed as idle, and would take one that is put before then. The queue doesn't
// show whether that request is still to come, so each round of a check allows more time for it.
func (s *workerStaff) awaitQuietLog(round int) {
	s.Cluster.Await("a quiet log", func() bool {
		before := s.appliedIndex()
		time.Sleep(time.Duration(round+1) * 50 * time.Millisecond)
		return s.appliedIndex() == before
	})
}

// checkTurns puts as many jobs as there are workers, one by one. Each worker must get one. If a job
// woke them all, each would add an entry to the log.
func (s *workerStaff) checkTurns(entriesPerJob int) {
	var rounds []string
	for round := range turnRounds {
		s.forgetOutput()
		before, jobs := s.appliedIndex(), len(s.workers)
		for i := range jobs {
			s.runJob(fmt.Sprint("turn", i))
			s.awaitQuietLog(round)
		}
		shares, entries := s.awaitBegun("turn", jobs), s.appliedIndex()-before
		if slices.Max(shares) == 1 && entries <= entriesPerJob*jobs {
			return
		}
		rounds = append(rounds, fmt.Sprint(shares, " in ", entries, " entries"))
	}
	s.T.Errorf("%s: the workers got %q, want one job each, in at most %d log entries each", s.row, rounds, entriesPerJob)
}

// checkSmallBurst puts as many long jobs as there are workers, in one call. Each worker must get one.
func (s *workerStaff) checkSmallBurst() {
	var rounds [][]int
	for round := range turnRounds {
		value := fmt.Sprint("hold", round)
		_, err := s.admin.ExecLua(s.T.Context(), fmt.Sprintf("for _ = 1, %d do shared:put(%q) end", len(s.workers), value))
		s.check(err)
		shares := s.awaitBegun(value, len(s.workers))
		s.touch(value)
		s.awaitAllIdle()
		s.awaitQuietLog(round)
		if slices.Max(shares) == 1 {
			return
		}
		rounds = append(rounds, shares)
	}
	s.T.Errorf("%s: of each burst the workers got %v, want one job each", s.row, rounds)
}
