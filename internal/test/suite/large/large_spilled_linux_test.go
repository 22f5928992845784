package large

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

var (
	largeSpilledMiB  = flag.Int("spilled.mib", 256, "the MiB of each node in TestLargeSpilled")
	spilledPercent   = flag.Int("spilled.percent", 200, "the size of the state in TestLargeSpilled, in percent of a node's memory")
	spilledRate      = flag.Int("spilled.rate", 2000, "the updates per second in TestLargeSpilled")
	spilledOnlyWaits = flag.Bool("spilled.waits", false, "leave out the steps of TestLargeSpilled that follow the measured waits")
)

const (
	spilledFiles     = 1000
	spilledFileBytes = 1000
	// The leader may sleep spilledSleepsMax times for each of spilledQueuedCalls calls that arrive at once.
	spilledQueuedCalls = 4000
	spilledSleepsMax   = 3.0
)

// TestLargeSpilled operates a busy cluster whose state is twice the memory of a node, without the page cache, and
// prints what each step takes. No call may be lost or refused, no node may exceed its memory, queued calls may cause
// only few sleeps, and a replaced node must catch up with one transfer. The waits of calls depend on the host, so they are
// only printed, for make bench ONLY=spilled.
func TestLargeSpilled(t *testing.T) {
	r := startLargeRun(t, *largeSpilledMiB)
	r.files = spilledFiles
	quota := int64(*largeSpilledMiB**spilledPercent/100) << 20
	r.RaiseQuota(r.admin, quota)
	r.outgrowKeptLog()
	r.fileBytes = spilledFileBytes
	for range r.files {
		nodetest.NoError(t, r.put(r.admin))
	}
	leader := r.leader()
	r.step("fill the quota", leader, r.fillQuota)
	r.snapshot(r.Nodes...)
	s := r.AwaitHealthy(3)
	fmt.Printf("on nodes of %d MiB, %d records have %d MiB of a quota of %d, and a snapshot %d\n",
		*largeSpilledMiB, r.records, s.State.Bytes>>20, s.State.Quota>>20, s.Nodes[0].SnapshotBytes>>20)
	if s.State.Bytes < quota*19/20 {
		t.Fatal("the state has not filled the quota")
	}

	stopEvicting := r.evictPageCache()
	defer stopEvicting()
	stopUpdating := r.creditAtRate()
	defer stopUpdating()
	snapshotsBefore := snapshotsWritten(leader)
	updating := r.step("update at random", leader, func() { time.Sleep(10 * time.Second) })
	var snapshotWait time.Duration
	for range 2 {
		snapshotWait = max(snapshotWait, r.step("snapshot on all nodes", leader, r.snapshotAndDrain).longest)
	}
	replaced := r.Nodes[slices.IndexFunc(r.Nodes, func(p *nodetest.Member) bool { return p != leader })]
	replacing := r.step("replace "+replaced.Name, replaced, func() {
		replaced.Kill()
		nodetest.NoError(t, os.Rename(replaced.Data, replaced.Data+"-lost"))
		replaced.MustStart(t)
		r.Await("a transfer to "+replaced.Name, func() bool { return snapshotsInstalled(replaced) > 0 })
		r.awaitTolerance()
	})
	draining := r.step("end the updates", leader, stopUpdating) // or those that are queued would count in the next step
	stopEvicting()
	fmt.Printf("longest wait: %.2f s during a snapshot, %.2f s around the replacement; the leader: %.1f s of CPU for 10 s of updates, %d snapshots\n",
		snapshotWait.Seconds(), max(replacing.longest, draining.longest).Seconds(), updating.cpu.Seconds(), snapshotsWritten(leader)-snapshotsBefore)
	if read := diskReadMiB(t, leader); read > 0 {
		fmt.Printf("these steps ran without the page cache: the leader has read %d MiB from the disk\n", read)
	} else {
		fmt.Println("these steps ran WITH the page cache, which this file system does not give up")
	}

	if !*spilledOnlyWaits {
		r.step("update in bursts", leader, func() { r.checkSleeps(leader) })
		r.step("write values of 1 KB", leader, func() { r.measureRewriting(leader) })
	}
	r.verify(replaced)
	for _, p := range r.Nodes {
		if peak := p.PeakMiB(t); peak > *largeSpilledMiB {
			t.Errorf("%s has a peak of %d MiB, want at most %d", p.Name, peak, *largeSpilledMiB)
		}
	}
}

// outgrowKeptLog writes more than the log keeps after a snapshot, so that a new node needs a transfer however short the
// run is. Later files overwrite these.
func (r *largeRun) outgrowKeptLog() {
	r.fileBytes = largeFileBytes
	for range *largeSpilledMiB << 20 / 64 / largeFileBytes {
		nodetest.NoError(r.T, r.put(r.admin))
	}
}

// fillQuota inserts records until the quota refuses more.
func (r *largeRun) fillQuota() {
	const batch = 2000
	for {
		err := r.call(r.admin, "accounts", "add", r.records+1, r.records+batch)
		if client.CodeOf(err) == client.CodeBudget {
			return
		}
		nodetest.NoError(r.T, err)
		r.records += batch
	}
}

func (r *largeRun) creditAtRandom() error {
	r.credits.Add(1)
	number := rand.IntN(r.records)
	return r.call(r.admin, "accounts", "credit", number, number, r.records)
}

// creditAtRate starts calls on schedule, whether or not earlier ones have ended, until the returned function is called.
func (r *largeRun) creditAtRate() (stop func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	var calls sync.WaitGroup
	calls.Go(func() {
		for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Second / time.Duration(*spilledRate)) {
			time.Sleep(time.Until(due))
			calls.Go(func() {
				if err := r.creditAtRandom(); err != nil && ctx.Err() == nil {
					r.T.Errorf("a call has failed at %v: %v", time.Now(), err)
					cancel()
				}
			})
		}
	})
	return func() {
		cancel()
		calls.Wait()
	}
}

// snapshotAndDrain has all nodes write a snapshot, and waits for the calls that queued meanwhile.
func (r *largeRun) snapshotAndDrain() {
	r.snapshot(r.Nodes...)
	nodetest.NoError(r.T, r.creditAtRandom())
}

// checkSleeps queues many calls on rows that are not in the page cache, and counts how often the leader sleeps for each.
// It takes the best of three bursts, since a snapshot may run beside one.
func (r *largeRun) checkSleeps(leader *nodetest.Member) {
	var perCall []float64
	for range 3 {
		evictOpenFiles(leader)
		before := sleepsOf(r.T, leader)
		var calls sync.WaitGroup
		for range spilledQueuedCalls {
			calls.Go(func() {
				if err := r.creditAtRandom(); err != nil {
					r.T.Errorf("a call has failed at %v: %v", time.Now(), err)
				}
			})
		}
		calls.Wait()
		perCall = append(perCall, float64(sleepsOf(r.T, leader)-before)/spilledQueuedCalls)
	}
	fmt.Printf("the leader sleeps %.2f times for each queued call\n", perCall)
	if least := slices.Min(perCall); least > spilledSleepsMax {
		r.T.Errorf("the leader sleeps %.2f times for each queued call, want at most %v", least, spilledSleepsMax)
	}
}

// measureRewriting prints how much the leader's snapshots write for each byte of calls, when the size of the log causes them.
func (r *largeRun) measureRewriting(leader *nodetest.Member) {
	const snapshots, callers = 3, 8
	ctx, stop := context.WithCancel(r.T.Context())
	var puts sync.WaitGroup
	defer puts.Wait()
	defer stop()
	for range callers {
		puts.Go(func() {
			for ctx.Err() == nil {
				if err := r.put(r.admin); err != nil {
					r.T.Errorf("a call has failed at %v: %v", time.Now(), err)
					return
				}
			}
		})
	}
	r.awaitSnapshots(leader, snapshotsWritten(leader)+1)
	before := r.puts.Load()
	r.awaitSnapshots(leader, snapshotsWritten(leader)+snapshots)
	sent := float64(r.puts.Load()-before) * spilledFileBytes / snapshots
	s := r.AwaitHealthy(3)
	fmt.Printf("a snapshot follows each %.1f MiB of values: for each of their bytes it rewrites %.0f of the state, in %.1f of its file\n",
		sent/(1<<20), float64(s.State.Bytes)/sent, float64(s.Nodes[0].SnapshotBytes)/sent)
}

// evictPageCache keeps dropping the nodes' open files from the page cache, until the returned function is called. Unlike
// a cgroup, that needs no privileges. It leaves the nodes less cache than a cgroup of their size would.
func (r *largeRun) evictPageCache() (stop func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	var evictions sync.WaitGroup
	for _, p := range r.Nodes {
		evictions.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
				evictOpenFiles(p)
			}
		})
	}
	return func() {
		cancel()
		evictions.Wait()
	}
}

// evictOpenFiles ignores errors, since a node closes files and restarts at any time. The bytes that it reads from the
// disk show the effect. The scratch file has no name, so it is opened through /proc.
func evictOpenFiles(p *nodetest.Member) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Pid()))
	for _, link := range links {
		if target, _ := os.Readlink(link); !strings.HasPrefix(target, p.Data+"/") {
			continue
		}
		if file, err := os.Open(link); err == nil {
			unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) // dirty pages are written now, and dropped next time
			file.Close()
		}
	}
}

// diskReadMiB returns what a node has read from a disk rather than from the page cache.
func diskReadMiB(t *testing.T, p *nodetest.Member) int64 {
	return procCounter(t, fmt.Sprintf("/proc/%d/io", p.Pid()), "read_bytes") >> 20
}

// sleepsOf returns how often the threads of a node have blocked.
func sleepsOf(t *testing.T, p *nodetest.Member) (sleeps int64) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p.Pid()))
	nodetest.NoError(t, err)
	for _, status := range threads {
		sleeps += procCounter(t, status, "voluntary_ctxt_switches")
	}
	return sleeps
}

// procCounter returns a field of a file in /proc.
func procCounter(t *testing.T, file, field string) int64 {
	match := regexp.MustCompile(`(?m)^` + field + `:\s+(\d+)`).FindStringSubmatch(nodetest.MustReadFile(t, file))
	count, err := strconv.ParseInt(match[1], 10, 64)
	nodetest.NoError(t, err)
	return count
}
