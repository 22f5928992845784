//go:build linux

package memory

import (
	"context"
	"errors"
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
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var (
	sweepRows   = flag.String("sweep", "", "run the rows of TestSweep that match this expression, instead of the tier's")
	sweepSample = flag.Int("sweep.sample", 10, "run at most so many rows, besides the worst")
	sweepMiB    = flag.Int("sweep.mib", 256, "the memory of each node")
	sweepVoters = flag.Int("sweep.voters", 1, "the number of nodes; several have a key, other clients and backups")
)

// TestSweep looks for calls that kill a node. Each row fills a new cluster, and tries its operation on fewer and fewer
// records, until the limits accept it. So the last two attempts are at the edge of those limits.
func TestSweep(t *testing.T) {
	pattern := regexp.MustCompile(*sweepRows)
	matching := slices.DeleteFunc(allSweepRows(), func(r sweepRow) bool { return !pattern.MatchString(r.String()) })
	rand.New(rand.NewPCG(uint64(effort.FirstSeed()), 0)).Shuffle(len(matching), func(i, j int) { matching[i], matching[j] = matching[j], matching[i] })
	var rows []sweepRow
	if *sweepRows == "" {
		rows = append(worstSweepRows(t), matching[:min(len(matching), effort.Pick(0, 0, *sweepSample))]...)
	} else {
		rows = matching[:min(len(matching), *sweepSample)]
	}
	if len(rows) == 0 {
		t.Fatalf("-sweep %s selects no row", *sweepRows)
	}
	for _, row := range rows {
		t.Run(row.String(), func(t *testing.T) { newSweep(t, row).run() })
	}
}

// worstSweepRows returns the tier's share of sweepWorst.
func worstSweepRows(t *testing.T) []sweepRow {
	names := effort.Sample(sweepWorst, 5, 5)
	rows := slices.DeleteFunc(allSweepRows(), func(r sweepRow) bool { return !slices.Contains(names, r.String()) })
	if len(rows) < len(names) {
		t.Fatalf("of %v, only %v exist", names, rows)
	}
	return rows
}

// A sweep runs one row.
type sweep struct {
	*memoryStress
	sweepRow
	limits    quota.Limits
	callBytes int64
	records   int
	peak      atomic.Int64 // MiB
}

func newSweep(t *testing.T, row sweepRow) *sweep {
	c := nodetest.NewCluster(t, *sweepVoters, "--history", "1GB")
	s := &sweep{memoryStress: &memoryStress{Cluster: c}, sweepRow: row}
	s.limits.Derived = int64(*sweepMiB) << 20 / 4
	s.ctx, s.cancel = context.WithCancelCause(t.Context())
	s.Env = []string{"SYNCSH_CONNECT=" + s.Connect(), "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	if len(s.Nodes) > 1 {
		s.Key = filepath.Join(s.Dir, "cluster.key")
		s.Syncsh("keygen", s.Key)
	}
	for _, p := range s.Nodes {
		p.LimitMemory(*sweepMiB)
		p.Env = []string{"SYNCSH_KEY_FILE=" + s.Key}
		s.supervise(p)
	}
	s.StartAll()
	go s.samplePeak()
	s.awaitQuota(s.limits.Derived)
	s.cl = s.Dial(s.ctx)
	t.Cleanup(func() { s.cl.Close() })
	return s
}

func (s *sweep) run() {
	s.setBudget()
	s.Syncsh("deploy", "counter", s.writeScript(1, 0))
	s.fillState()
	s.prepareWay()
	if len(s.Nodes) > 1 {
		defer s.startOtherClients()()
	}
	n := s.records
	err := s.attempt(n)
	for s.mayFitWithFewer(err) && n > 1000 {
		n = n * 4 / 5
		err = s.attempt(n)
	}
	nodetest.NoError(s.T, s.exec("return"))
	if err != nil && !s.accepted().MatchString(err.Error()) {
		s.T.Errorf("got %v, want success or an error like %s", err, s.accepted())
	}
	s.T.Logf("%s: peak %d of %d MiB, %d of %d records: %.100s", s.sweepRow, s.peak.Load(), *sweepMiB, n, s.records, fmt.Sprint(err))
}

// accepted matches the errors with which the row may end.
func (s *sweep) accepted() *regexp.Regexp {
	switch {
	case s.operation == "indexes":
		return regexp.MustCompile(`^$`)
	case s.way == "trace":
		return regexp.MustCompile(`budget|overloaded|timeout`)
	case s.operation == "halt":
		return regexp.MustCompile(`xxx`)
	case s.hasInstances() && s.way != "steps":
		return regexp.MustCompile(`quota|migrate in steps`)
	case s.hasInstances():
		return regexp.MustCompile(`quota`)
	}
	return regexp.MustCompile(`quota|limit.* reached|intended|memory for this dry run|does not fit in one transaction`)
}

var scalingLimit = regexp.MustCompile(`limit.* reached|takes at most|too many timers`)

func (s *sweep) mayFitWithFewer(err error) bool {
	isFixed := s.way == "undo" || s.operation == "copies" || (s.hasInstances() && s.way != "load")
	return err != nil && !isFixed && scalingLimit.MatchString(err.Error())
}

func (s *sweep) setBudget() {
	s.callBytes = min(s.limits.Derived/4, 64<<20)
	if s.budget == "large" {
		s.callBytes = int64(s.limits.ReachMax())
		s.set("call_bytes", s.callBytes)
	}
	if s.budget != "default" {
		s.set("instructions", 1e9)
		s.set("deploy_instructions", 1e9)
	}
}

func (s *sweep) set(name string, value int64) {
	nodetest.NoError(s.T, s.cl.SetSetting(s.ctx, name, float64(value)))
}

func (s *sweep) exec(source string) error {
	_, err := s.cl.ExecLua(s.ctx, source)
	return err
}

// try runs a command, and returns its error output if it fails. It gives up if a node dies.
func (s *sweep) try(args ...string) error {
	cmd := s.Command(args...)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	nodetest.NoError(s.T, cmd.Start())
	defer context.AfterFunc(s.ctx, func() { cmd.Process.Kill() })()
	if cmd.Wait() != nil {
		return errors.New(strings.TrimSpace(complaint.String()))
	}
	return nil
}

func (s *sweep) writeScript(version, n int) string {
	file := filepath.Join(s.Dir, "data.lua")
	nodetest.NoError(s.T, os.WriteFile(file, []byte(s.script(version, n, s.callBytes)), 0o600))
	return file
}

func (s *sweep) usage() *client.Usage {
	status, err := s.cl.NodeStatus(s.ctx)
	nodetest.NoError(s.T, err)
	return status.State
}

const sweepBatch = 1000

func (s *sweep) fillState() {
	if s.fill == "full" {
		for s.addBatch() {
		}
		return
	}
	// The write limit stops falling when the unpacked state reaches the quota. Packing begins 6 % later.
	for s.addBatch() && s.usage().WriteLimit > s.limits.WriteLimit(quota.Max) {
	}
	for range s.records / 25 / sweepBatch {
		s.addBatch()
	}
	if s.fill == "low" {
		s.set("state_bytes", min(s.usage().Bytes*5/4, s.limits.Derived))
	}
}

// addBatch reports whether the quota had room for more records or instances.
func (s *sweep) addBatch() bool {
	errs := make([]error, sweepBatch)
	if s.hasInstances() {
		var creations sync.WaitGroup
		for i := range errs {
			creations.Go(func() { errs[i] = s.cl.Create(s.ctx, fmt.Sprintf("t%d_%d", s.records/sweepBatch, i), "data") })
		}
		creations.Wait()
	} else {
		_, errs[0] = s.cl.Call(s.ctx, "data", "add", s.records+1, s.records+sweepBatch)
	}
	err := errors.Join(errs...)
	if err != nil && strings.Contains(err.Error(), "quota") {
		return false
	}
	nodetest.NoError(s.T, err)
	s.records += sweepBatch
	return true
}

// firstInstances returns the patterns for about n instances.
func firstInstances(n int) (patterns []string) {
	for batch := range max(n/sweepBatch, 1) {
		patterns = append(patterns, fmt.Sprintf("t%d_*", batch))
	}
	return patterns
}

func (s *sweep) backupFile() string { return filepath.Join(s.Dir, "full.snap") }

// prepareWay does what precedes the first attempt.
func (s *sweep) prepareWay() {
	switch s.way {
	case "mirror":
		mirror, err := s.cl.Mirror(s.ctx, client.MirrorOptions{Object: "data"})
		nodetest.NoError(s.T, err)
		s.T.Cleanup(func() { mirror.Close() })
	case "build": // it must leave a sixteenth of the quota free
		for range s.records/12/sweepBatch + 1 {
			nodetest.NoError(s.T, s.exec(fmt.Sprintf("local rows, n = data.rows, %d %s", sweepBatch, sweepOperations["delete"])))
		}
	case "load":
		// The load's own bookkeeping needs room. Instances are pinned, so no higher quota makes that for them.
		if s.hasInstances() {
			for range 4 {
				s.records -= sweepBatch
				nodetest.NoError(s.T, s.try("drop", "--yes", fmt.Sprintf("t%d_*", s.records/sweepBatch)))
			}
		} else {
			s.set("state_bytes", s.limits.Derived+1<<20)
		}
		s.Syncsh("backup", s.backupFile())
		if s.hasInstances() {
			for patterns := range slices.Chunk(firstInstances(s.records), command.ObjectsMax/sweepBatch) {
				nodetest.NoError(s.T, s.try(append([]string{"drop", "--yes"}, patterns...)...))
			}
		} else {
			nodetest.NoError(s.T, s.exec("data.rows = {}"))
		}
	}
}

// attempt runs the operation on n records.
func (s *sweep) attempt(n int) (err error) {
	call := fmt.Sprintf("data:run(%d)", n)
	switch s.way {
	case "call":
		_, err = s.cl.Call(s.ctx, "data", "run", n)
	case "exec", "mirror":
		err = s.exec(call)
	case "error":
		err = s.exec(call + ` error("intended")`)
	case "timer":
		err = s.runTimer(n)
	case "dry":
		_, err = s.cl.ExecLuaDryRun(s.ctx, call)
	case "trace":
		// A trace that lacks query memory is retried until its timeout.
		out, _ := s.Command("eval", "--timeout", "20s", ".trace "+call).CombinedOutput()
		if failure := regexp.MustCompile(`(budget|overloaded|syncsh): .*`).Find(out); failure != nil {
			err = errors.New(string(failure))
		}
	case "both":
		var preview sync.WaitGroup
		preview.Go(func() { s.cl.ExecLuaDryRun(s.ctx, call) })
		time.Sleep(150 * time.Millisecond) // a head start, so that the call finds the memory in use
		err = s.exec(call)
		preview.Wait()
	case "snapshot":
		err = s.besideSnapshot(func() error { return s.exec(call) })
	case "build":
		err = s.besideSnapshot(s.rebuildIndexes)
	case "drop":
		err = s.besideSnapshot(s.dropAndRefill)
	case "migrate", "steps":
		err = s.try("deploy", s.writeScript(2, n))
	case "plan":
		_, err = s.cl.Check(s.ctx, []client.Script{{Name: "data.lua", Source: s.script(2, n, s.callBytes)}})
	case "load":
		err = s.load(n)
	case "undo":
		err = s.undo(n)
	}
	return err
}

// besideSnapshot calls do while each node writes a snapshot, which keeps whatever do replaces.
func (s *sweep) besideSnapshot(do func() error) error {
	var snapshots sync.WaitGroup
	defer snapshots.Wait()
	for _, p := range s.Nodes {
		snapshots.Go(func() {
			if err := s.try("snapshot", "-c", p.Addr); err != nil {
				s.T.Errorf("a snapshot failed: %v", err)
			}
		})
	}
	time.Sleep(150 * time.Millisecond) // a head start
	return do()
}

// rebuildIndexes deploys the script without its indexes, and then with them.
func (s *sweep) rebuildIndexes() error {
	plain := strings.Replace(s.script(1, 0, s.callBytes), sweepShapes[s.shape].options, "", 1)
	if _, _, err := s.cl.Deploy(s.ctx, []client.Script{{Name: "data.lua", Source: plain}}); err != nil {
		return err
	}
	return s.try("deploy", s.writeScript(1, 0))
}

// dropAndRefill drops the object, and fills the quota again, which must hold as many records as before.
func (s *sweep) dropAndRefill() error {
	if err := s.try("drop", "--yes", "data"); err != nil {
		return err
	}
	s.Syncsh("deploy", s.writeScript(1, 0))
	before := s.records
	s.records = 0
	s.fillState()
	if s.records != before {
		return fmt.Errorf("%d records fit after the drop, and %d before it", s.records, before)
	}
	return nil
}

func (s *sweep) runTimer(n int) error {
	if _, err := s.cl.Call(s.ctx, "data", "later", n); err != nil {
		return err
	}
	s.Await("the timer", func() bool {
		pending, _, err := s.cl.PendingTimers(s.ctx, "data", "", 2)
		nodetest.NoError(s.T, err)
		return len(pending) != 1
	})
	list, err := s.cl.Timers(s.ctx)
	nodetest.NoError(s.T, err)
	if len(list.Timers) == 0 {
		return nil
	}
	_, err = s.cl.DiscardTimers(s.ctx, list.Timers[0].ID)
	nodetest.NoError(s.T, err)
	return errors.New(list.Timers[0].Error)
}

// load loads the backup with a migration. Its dry run must agree about the write limit.
func (s *sweep) load(n int) error {
	nodetest.NoError(s.T, s.try("deploy", s.writeScript(2, n)))
	args := []string{"load", s.backupFile(), "--replace", "data"}
	if s.hasInstances() {
		args = append(args, firstInstances(n)...)
	}
	predicted := s.try(append(args, "--dry-run")...)
	err := s.try(args...)
	if strings.Contains(fmt.Sprint(predicted), "write limit") != strings.Contains(fmt.Sprint(err), "write limit") {
		s.T.Errorf("the dry run ends with %v, but the load with %v", predicted, err)
	}
	return err
}

// undo takes back the largest operation that the limits accept.
func (s *sweep) undo(n int) error {
	for ; ; n = n * 4 / 5 {
		values, err := s.cl.ExecLua(s.ctx, "data:run(...) return tostring(index())", n)
		switch {
		case err == nil:
			if s.budget == "large" { // call_bytes is at its maximum already
				s.set("message_bytes", 64<<20)
			}
			return s.try("undo", fmt.Sprint(values[0]), "--yes", "--data", s.Nodes[0].Data)
		case !scalingLimit.MatchString(err.Error()):
			return err
		}
	}
}

// startOtherClients increments a counter and takes backups until stop is called. No increment may be lost.
func (s *sweep) startOtherClients() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var clients sync.WaitGroup
	for range 4 {
		cl := s.Dial(s.ctx)
		clients.Go(func() {
			defer cl.Close()
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				if _, err := cl.Call(s.ctx, "counter", "inc"); err != nil {
					s.T.Errorf("another client got %v", err)
					return
				}
				s.acked.Add(1)
			}
		})
	}
	clients.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if err := s.try("backup", filepath.Join(s.Dir, fmt.Sprint(i, ".snap"))); err != nil {
				s.T.Errorf("a backup failed: %v", err)
				return
			}
		}
	})
	return func() {
		cancel()
		clients.Wait()
		if s.T.Failed() {
			return
		}
		s.AwaitEqual(len(s.Nodes))
		if got := s.Counter(); got != s.acked.Load() {
			s.T.Errorf("the counter is %d after %d increments", got, s.acked.Load())
		}
	}
}

// samplePeak follows the memory that ulimit -d limits.
func (s *sweep) samplePeak() {
	data := regexp.MustCompile(`VmData:\s+(\d+)`)
	for ; s.ctx.Err() == nil; time.Sleep(30 * time.Millisecond) {
		for _, p := range s.Nodes {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid())) // supervise reports a dead node
			if match := data.FindSubmatch(status); match != nil {
				kib, _ := strconv.ParseInt(string(match[1]), 10, 64)
				s.peak.Store(max(s.peak.Load(), kib>>10))
			}
		}
	}
}
