// Package queue is the only Go code that knows the fields of the built-in queue and pqueue, which scripts/lib/jobs*.lua
// maintain. It reads the states of every release.
package queue

import (
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/stored"
	"github.com/syncsh/syncsh/internal/command"
)

// The states of a job, as the methods name them.
const (
	Ready    = "ready"
	Reserved = "reserved"
	Delayed  = "delayed"
	Dead     = "dead"
)

// The tables that have jobs under their places. A failed job that waits for its retry is in RetriesTable, and counts as
// reserved. If it has a key, it is in DelayedTable instead, and its place ends with RetryMark.
const (
	ReadyTable    = "ready"
	ReservedTable = "taken"
	DelayedTable  = "later"
	RetriesTable  = "retries"
	RetryMark     = "r"
)

// The fields of a job.
const (
	JobID    = "id"
	JobValue = "value"
)

var (
	// Names has the names of the built-in queues.
	Names = []string{"queue", "pqueue"}
	// States has the state of the jobs in each table.
	States = map[string]string{ReadyTable: Ready, DelayedTable: Delayed, ReservedTable: Reserved, RetriesTable: Reserved, "dead": Dead}
	// Counters and Times are those of builtin.Object.
	Counters = []string{"last_id", "last_receipt"}
	Times    = []string{"taken.*.due", "epoch", "ready.*.joined", "taken.*.joined", "retries.*.joined", "later.*.joined"}
)

// IsScript reports whether a file has the name of a built-in queue's script.
func IsScript(file string) bool {
	name, isLua := strings.CutSuffix(file, ".lua")
	return isLua && slices.Contains(Names, name)
}

// IsCountable tells a queue of any release from a project's own object with one of the Names.
func IsCountable(hasMethod func(string) bool) bool {
	lacks := func(method string) bool { return !hasMethod(method) }
	return !slices.ContainsFunc([]string{"ack", "dead_letters", "put", "qsize", "reserve", "revive"}, lacks)
}

// IsListable reports whether an object that can be consumed, under any name, also shows its jobs as a queue does.
func IsListable(hasMethod func(string) bool) bool {
	return hasMethod("qsize") && hasMethod("dead_letters")
}

// WaitsForRetry reads the place of a job, which is "" if it is a number, such as a receipt.
func WaitsForRetry(state, place string) bool {
	return (state == Reserved && place != "") || (state == Delayed && strings.HasSuffix(place, RetryMark))
}

// Count counts the jobs of a queue in this process. A job that waits for its retry counts as delayed.
func Count(name string, q stored.Value, nowMs int64) command.QueueCounts {
	c := command.QueueCounts{Object: name, Ready: count(q.At("ready_count")), Dead: count(q.At("dead_count"))}
	c.Delayed = count(q.At("later_count")) + count(q.At("retries_count"))
	c.Running = count(q.At("count")) - c.Ready - c.Delayed
	c.Paused = q.At("halted").Scalar == lua.LTrue
	if c.Ready > 0 {
		c.OldestSeconds = oldestSeconds(q.At(ReadyTable), nowMs/1000)
	}
	return c
}

// count returns 0 for anything but a safe, positive integer, since a chunk may have set any value.
func count(v stored.Value) int64 {
	if n, _ := v.Scalar.(lua.LNumber); n > 0 && n <= 1<<53 && math.Trunc(float64(n)) == float64(n) {
		return int64(n)
	}
	return 0
}

// These limit the priorities that oldestSeconds compares, and the retries that it looks past.
const (
	prioritiesMax = 32
	retriesMax    = 32
)

// oldestSeconds returns the highest age among the first jobs of each priority, or -1 if none has an age. A retry
// returns to the front with a new age, so the jobs after it count too.
func oldestSeconds(jobs stored.Value, now int64) int64 {
	oldest := int64(-1)
	ready, ok := jobs.Table.(stored.Local)
	from, retries := lua.LNil, 0
	for i := 0; ok && i < prioritiesMax; i++ {
		next := ready.From(from)
		place, job := next()
		if job.Table == nil {
			break
		}
		for ; job.Table != nil; _, job = next() {
			if joined := count(job.At("joined")); joined > 0 {
				oldest = max(oldest, now-joined, 0)
			}
			if retries == retriesMax || count(job.At("tries")) == 0 {
				break
			}
			retries++
		}
		priority, _, hasPriority := strings.Cut(place.String(), " ")
		if !hasPriority {
			break
		}
		from = lua.LString(priority + "!") // after all places of this priority
	}
	return oldest
}
