//go:build linux

package memory

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// fillWithPackedTables replaces nearly all rows with the packed tables that take the most memory for their size.
// The quota must admit them without a hold. It returns the number of their batches.
func (s *memoryStress) fillWithPackedTables() (batches int64) {
	s.callWithRoom("remove", s.countRows()-rowsKept-spareRows)
	for {
		_, err := s.cl.Call(s.ctx, "hog", "add_packed", batches+1)
		if err != nil && !strings.Contains(err.Error(), "state_bytes") {
			s.T.Fatalf("got %v, want a full quota", err)
		}
		if err != nil {
			s.callWithRoom("remove", spareRows)
			return batches
		}
		batches++
	}
}

// overloadPacked overloads all holders of a cluster whose quota is full of packed tables, while those are updated.
func (s *memoryStress) overloadPacked() {
	batches := s.fillWithPackedTables()
	ctx, stop := context.WithCancel(s.ctx)
	var updates sync.WaitGroup
	updates.Go(func() {
		for i := int64(0); ctx.Err() == nil; i++ {
			s.cl.Call(ctx, "hog", "update_packed", i%batches+1)
			time.Sleep(50 * time.Millisecond)
		}
	})
	s.overloadAll(missedLogFactor)
	stop()
	updates.Wait()
	s.callWithRoom("drop_notes")
	s.fillWithRows()
}

// packedMemoryCap is the memory of the node in the phase for the commands that read a packed state.
const packedMemoryCap = 256 << 20

// A packedStress runs the commands that read or restore a whole packed state, each with the memory of its node.
type packedStress struct {
	*memoryStress
	rows, credits int
}

// newPackedStress starts a node, and deploys the accounts from the returned file. The caller must call stop.
func newPackedStress(t *testing.T) (s *packedStress, node *nodetest.Member, script string) {
	s = &packedStress{memoryStress: &memoryStress{Cluster: &nodetest.Cluster{T: t, Dir: t.TempDir()}}}
	s.ctx, s.cancel = context.WithCancelCause(t.Context())
	s.CLI = s.limitedBinary(packedMemoryCap)
	node = s.Add(wiretest.Addrs(t, 1)[0], "--expect", "1", "--history", "1GB")
	node.Binary = s.CLI
	s.Env = []string{"SYNCSH_CONNECT=" + node.Addr, "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	s.supervise(node)
	node.MustStart(t)
	s.awaitQuota(packedMemoryCap / 4)
	s.cl = s.Dial(s.ctx)
	script = filepath.Join(s.Dir, "accounts.lua")
	if err := os.WriteFile(script, []byte(nodetest.AccountsScript), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Syncsh("deploy", script)
	return s, node, script
}

func (s *packedStress) stop(node *nodetest.Member) {
	s.cl.Close()
	node.Kill()
	s.cancel(nil)
}

// runPackedPhase fills a node of its own with records, far beyond what its memory would hold unpacked.
func runPackedPhase(t *testing.T) {
	s, node, script := newPackedStress(t)
	defer s.stop(node)
	s.fillTo(60)
	if lines, complaint := s.exportDuringUpdates(100_000); lines != s.rows {
		t.Errorf("at 60 %% of the quota, the export has %d of %d rows: %s", lines, s.rows, complaint)
	}
	s.fillTo(100)
	if lines, complaint := s.exportDuringUpdates(100_000); lines == s.rows || !strings.Contains(complaint, "then 'syncsh restore' on a spare node") {
		t.Errorf("at a full quota, the export has %d of %d rows: %s", lines, s.rows, complaint)
	}
	s.raiseCallBytes()
	backup := filepath.Join(s.Dir, "full.snap")
	s.whileUpdating(func() {
		s.Syncsh("snapshot")
		s.Syncsh("backup", backup)
	})
	s.exportFromCopy(backup)
	s.readHistory(node, script)

	s.Syncsh("exec", "accounts.rows = {}")
	s.Syncsh("settings", "state_bytes", fmt.Sprint(packedMemoryCap/4+1<<20)) // for the load's own bookkeeping
	s.Syncsh("load", backup, "accounts", "--replace")
	node.Kill()
	node.MustStart(t)
	if got := s.Syncsh("call", "accounts", "size"); got != fmt.Sprint(s.rows) {
		t.Errorf("after a load and a restart, there are %s of %d rows", got, s.rows)
	}
}

// fillTo adds records until they take the given percentage of the quota, or the quota refuses more.
func (s *packedStress) fillTo(percent int64) {
	const batch = 2500
	for percent == 100 || s.AwaitHealthy(1).State.Bytes < packedMemoryCap/4*percent/100 {
		_, err := s.cl.Call(s.ctx, "accounts", "add", s.rows+1, s.rows+batch)
		if client.CodeOf(err) == client.CodeBudget && percent == 100 {
			return
		}
		if err != nil {
			s.T.Fatal(err)
		}
		s.rows += batch
	}
}

// raiseCallBytes follows the advice of the record limit as far as the setting goes. The node must survive the largest calls.
func (s *packedStress) raiseCallBytes() {
	refuse := func(statement, advice string) {
		out, _ := s.Command("exec", "local n = 0 for key, row in pairs(accounts.rows) do n = n + 1 "+statement+" end").CombinedOutput()
		if !strings.Contains(string(out), advice) {
			s.T.Fatalf("%q for each row: got %s, want the advice to %s", statement, out, advice)
		}
	}
	refuse("row.cents = 0", "raise the setting call_bytes")
	s.Syncsh("settings", "call_bytes", fmt.Sprint(packedMemoryCap/4))
	for _, statement := range []string{"row.cents = 0", "accounts.rows[key] = nil if n == 208000 then break end", "local _ = row.cents"} {
		refuse(statement, "give the voters more memory")
	}
	s.Syncsh("settings", "call_bytes", fmt.Sprint(packedMemoryCap/16))
}

// credit updates a thousand scattered records.
func (s *packedStress) credit() {
	if _, err := s.cl.Call(s.ctx, "accounts", "credit", s.credits+1, s.credits+1000, s.rows); err != nil {
		s.T.Error(err)
	}
	s.credits += 1000
}

func (s *packedStress) whileUpdating(do func()) {
	ctx, stop := context.WithCancel(s.ctx)
	var updates sync.WaitGroup
	defer updates.Wait()
	defer stop()
	updates.Go(func() {
		for ctx.Err() == nil {
			s.credit()
		}
	})
	do()
}

// exportDuringUpdates makes an export wait for its reader during the updates. It returns its lines and its error output.
func (s *packedStress) exportDuringUpdates(updates int) (lines int, complaint string) {
	export := s.Command("export", "accounts.rows")
	var stderr bytes.Buffer
	export.Stderr = &stderr
	stdout, err := export.StdoutPipe()
	if err == nil {
		err = export.Start()
	}
	out := bufio.NewReader(stdout)
	if err == nil {
		_, err = out.Peek(1)
	}
	if err != nil {
		s.T.Fatal(err)
	}
	for range updates / 1000 {
		s.credit()
	}
	all, _ := io.ReadAll(out)
	export.Wait()
	return bytes.Count(all, []byte("\n")), stderr.String()
}

// exportFromCopy follows the advice of a failed export.
func (s *packedStress) exportFromCopy(backup string) {
	spare := &nodetest.Cluster{T: s.T, Dir: s.T.TempDir(), CLI: s.CLI}
	node := spare.Add(wiretest.Addrs(s.T, 1)[0])
	node.Binary = s.CLI
	spare.Syncsh("restore", backup, "--data", node.Data, "--name", node.Name, "--addr", node.Addr)
	node.MustStart(s.T)
	defer node.Kill()
	spare.AwaitHealthy(1)
	if lines := strings.Count(spare.Syncsh("export", "accounts.rows", "-c", node.Addr), "\n") + 1; lines != s.rows {
		s.T.Errorf("the export of the copy has %d of %d rows", lines, s.rows)
	}
}

// readHistory runs the commands that replay a node's log.
func (s *packedStress) readHistory(node *nodetest.Member, script string) {
	s.Syncsh("snapshot")
	mistake := s.Syncsh("exec", "accounts.rows.acct7.owner = 'nobody' return index()")
	s.credit()
	if got := s.Syncsh("at", mistake, "accounts.rows.acct7.owner", "--data", node.Data); !strings.Contains(got, "nobody") {
		s.T.Errorf("at printed %s", got)
	}
	if got := s.Syncsh("blame", "accounts.rows.acct7.owner", "-n", "1", "--data", node.Data); !strings.HasPrefix(got, mistake) {
		s.T.Errorf("blame printed %s, want the index %s", got, mistake)
	}
	s.Syncsh("rehearse", script, "--from", mistake, "--data", node.Data)
	// undo keeps two states and a reserve. It gets what a node of the advised size, at least 512 MiB, leaves free.
	limited := s.CLI
	s.CLI = nodetest.LimitedBinary(s.T, 512-node.PeakMiB(s.T))
	s.Syncsh("undo", mistake, "--yes", "--data", node.Data)
	s.CLI = limited
	if got := s.Syncsh("eval", "accounts.rows.acct7.owner"); !strings.Contains(got, "user7") {
		s.T.Errorf("after the undo, the owner is %s", got)
	}
}
