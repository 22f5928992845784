//go:build linux

package memory

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	spilledMemory = 256 << 20
	spilledQuota  = 2 * spilledMemory
	// The phases that delete rows stop at rowsLeft.
	rowsLeft = 5000
)

// A spilledPhase is a phase of TestMemory on three voters whose state is twice their memory.
type spilledPhase struct {
	name  string
	shape *spilledShape // fills the quota first, unless the previous phase has left it
	run   func(*spilledStress)
}

var spilledPhases = []spilledPhase{
	{"spilled_texts", spilledTexts, (*spilledStress).runLargeCalls},
	{"spilled_transfer", spilledTexts, (*spilledStress).transferUnderLoad},
	{"spilled_overload", spilledTexts, (*spilledStress).overloadHolders},
	{"spilled_pinning", spilledTexts, (*spilledStress).tradeForLongStrings},
	{"spilled_shrunken", spilledTexts, (*spilledStress).shrinkAndKeepCopies},
	{"spilled_keys", spilledLongKeys, (*spilledStress).runLargeCalls},
	{"spilled_records", spilledRecords, (*spilledStress).runLargeCalls},
	{"spilled_tables", spilledRecords, (*spilledStress).changeWholeTable},
	{"spilled_small", spilledSmallRecords, (*spilledStress).runLargeCalls},
	{"spilled_tiny", spilledTinyEntries, (*spilledStress).runLargeCalls},
	{"spilled_inner", spilledInnerValues, (*spilledStress).runLargeCalls},
	{"spilled_no_space", nil, (*spilledStress).fillScratchFiles},
}

// A spilledStress is the cluster of those phases. Any large call may be refused, but no node may die.
type spilledStress struct {
	*memoryStress
	shape *spilledShape // nil if the next phase must fill the quota again
	rows  int
}

func newSpilledStress(t *testing.T) *spilledStress {
	s := &spilledStress{memoryStress: &memoryStress{Cluster: &nodetest.Cluster{T: t, Dir: t.TempDir()}, limits: map[string]int64{}}}
	s.excess = map[string]int64{"versions": spilledMemory / 16} // call_bytes: the limit is enforced between calls
	s.ctx, s.cancel = context.WithCancelCause(t.Context())
	addrs := wiretest.Addrs(t, 3)
	for _, addr := range addrs {
		p := s.Add(addr, "--expect", "3", "--join", strings.Join(addrs, ","))
		p.LimitMemory(spilledMemory >> 20)
		s.supervise(p)
	}
	t.Cleanup(func() { nodetest.Finish(t, s.Nodes...) })
	s.Env = []string{"SYNCSH_CONNECT=" + s.Connect(), "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	s.StartAll()
	s.awaitQuota(spilledMemory / 4)
	s.cl = s.Dial(s.ctx)
	t.Cleanup(func() { s.cl.Close() })

	s.RaiseQuota(s.cl, spilledQuota)
	if err := s.cl.SetSetting(s.ctx, "state_bytes", spilledQuota+1); !strings.Contains(fmt.Sprint(err), fmt.Sprint(spilledQuota)) {
		t.Fatalf("a quota above twice the memory: got %v, want a refusal that names the limit", err)
	}
	nodetest.NoError(t, s.cl.SetSetting(s.ctx, "deploy_instructions", 1e8))
	nodetest.NoError(t, s.deploy("hog.lua", hogScript))
	nodetest.NoError(t, s.deploy("data.lua", spilledTexts.script("")))
	s.makeCalls(1, rowsKept, "add", rowBytes)
	for _, h := range s.AwaitHealthy(3).Nodes[0].Memory {
		s.limits[h.Name] = h.Limit
	}
	return s
}

func (s *spilledStress) run(p spilledPhase) {
	s.runPhase(p.name, func() {
		if p.shape != nil && p.shape != s.shape {
			s.fill(p.shape)
		}
		p.run(s)
	})
}

func (s *spilledStress) deploy(name, source string) error {
	_, _, err := s.cl.Deploy(s.ctx, []client.Script{{Name: name, Source: source}})
	return err
}

func (s *spilledStress) call(method string, args ...any) error {
	_, err := s.cl.Call(s.ctx, "data", method, args...)
	return err
}

func (s *spilledStress) exec(work string, n int) error {
	_, err := s.cl.ExecLua(s.ctx, s.shape.chunk(work), n)
	return err
}

// replaceObject drops the object "data", and deploys an empty one.
func (s *spilledStress) replaceObject(shape *spilledShape) {
	s.Syncsh("drop", "--yes", "data")
	nodetest.NoError(s.T, s.deploy("data.lua", shape.script("")))
	s.shape, s.rows = shape, 0
}

// fill adds rows until the quota refuses more.
func (s *spilledStress) fill(shape *spilledShape) {
	s.replaceObject(shape)
	for {
		err := s.call("set", s.rows+1, s.rows+shape.batch, 1)
		if strings.Contains(fmt.Sprint(err), "state quota exceeded") && !strings.Contains(err.Error(), "low on memory") {
			break
		}
		nodetest.NoError(s.T, err)
		s.rows += shape.batch
	}
	size := s.AwaitHealthy(3).State.Bytes
	s.T.Logf("%d rows have %d MiB", s.rows, size>>20)
	if exceedsHalf := size > spilledMemory/2; exceedsHalf == shape.pinned {
		s.T.Fatalf("the quota is full at %d MiB, on nodes of %d MiB", size>>20, spilledMemory>>20)
	}
	s.checkRows()
}

// checkRows compares a sample of the rows with what was stored, on each node.
func (s *spilledStress) checkRows() {
	for _, p := range s.Nodes {
		s.Syncsh("call", "data", "check", fmt.Sprint(s.rows), "-c", p.Addr)
	}
}

// harmlessErrors matches the errors of work that has ended as it intends, or has reached a limit of results or of the stack.
var harmlessErrors = regexp.MustCompile(`intended|value is too large|stack overflow`)

// expectLimit fails the test unless some work has succeeded, or was stopped by a limit.
func (s *spilledStress) expectLimit(work string, err error) {
	if err != nil && client.CodeOf(err) != client.CodeBudget && !harmlessErrors.MatchString(err.Error()) {
		s.T.Errorf("%s: got %v, want success or a limit", work, err)
	}
}

// query runs a read on a node. Unlike a client, it doesn't retry one that lacks memory or time.
func (s *spilledStress) query(addr string, read int) {
	args := codec.AppendInt(codec.AppendArrayLen(nil, 1), int64(s.rows))
	res, _ := s.dialNative(addr).request(wire.OpQuery, command.AppendQuery(nil, "data", fmt.Sprint("read", read), args))
	if res.Code == command.CodeScript {
		s.expectLimit("the query "+s.shape.reads[read], errors.New(res.Message))
	}
}

// dryRun previews some work on all rows.
func (s *spilledStress) dryRun(work string) {
	_, err := s.cl.ExecLuaDryRun(s.ctx, s.shape.chunk(work), s.rows)
	s.expectLimit("the dry run of "+work, err)
}

// runLargeCalls runs each read as a call and as a query: before a release, as two queries on each node at once. It previews
// each write, and then tries it on fewer and fewer rows, so that the last two attempts are on either side of a limit.
func (s *spilledStress) runLargeCalls() {
	for i, read := range s.shape.reads {
		var queries sync.WaitGroup
		if effort.Pick(false, false, true) {
			queries.Go(func() { s.runOnEachNode(2, func(addr string) { s.query(addr, i) }) })
		} else {
			s.query(s.Nodes[i%len(s.Nodes)].Addr, i)
		}
		s.expectLimit(read, s.exec(read, s.rows))
		queries.Wait()
	}
	divisor := effort.Pick(8, 8, 2)
	for _, write := range s.shape.writes {
		s.dryRun(write)
		err := s.exec(write, s.rows)
		isCounted := strings.Contains(write, "for i = 1, n")
		for n := s.rows / divisor; isCounted && client.CodeOf(err) == client.CodeBudget && n > 0; n /= divisor {
			err = s.exec(write, n)
		}
		s.expectLimit(write, err)
	}
}

// whileUpdating calls do, while other calls overwrite rows all over the table with the values that they have.
func (s *spilledStress) whileUpdating(do func()) {
	const rowsPerCall = 200
	ctx, stop := context.WithCancel(s.ctx)
	var updates sync.WaitGroup
	defer updates.Wait()
	defer stop()
	updates.Go(func() {
		for step := s.rows / rowsPerCall; ctx.Err() == nil; {
			if err := s.call("set", 1+rand.IntN(step), s.rows, step); err != nil {
				s.T.Errorf("an update at the full quota: %v", err)
				return
			}
		}
	})
	do()
}

// transferUnderLoad has two nodes write snapshots during updates, and the third install one after a restart.
func (s *spilledStress) transferUnderLoad() {
	lagging := s.follower()
	awaitInstall := s.expectSnapshotInstall(lagging)
	s.whileUpdating(func() {
		s.fallBehind(lagging, lagging.Kill, func() { lagging.MustStart(s.T) })
		awaitInstall()
	})
	s.checkRows()
}

// overloadHolders overloads all parts of the memory budget at once, during updates.
func (s *spilledStress) overloadHolders() {
	s.whileUpdating(func() { s.overloadAll(missedLogFactor) })
}

// shrinkAndKeepCopies deletes most rows in pages. The others are still cold, but a call pays nothing for reading them.
func (s *spilledStress) shrinkAndKeepCopies() {
	nodetest.NoError(s.T, s.exec(`data.other = {}`, 0))
	for ; s.rows > rowsLeft; s.rows -= s.shape.batch {
		nodetest.NoError(s.T, s.call("delete", s.rows-s.shape.batch+1, s.rows))
	}
	const keep = `local f for i = 1, 30000 do local g, a, b, c, d = f, t[2], t[3], t[4], t[5] f = function() return g, a, b, c, d end end`
	s.expectLimit(keep, s.exec(keep, s.rows))
	s.dryRun(keep)
	s.checkRows()
	s.shape = nil
}

// changeWholeTable moves the table under a watch, indexes it, checks it against a schema, and previews its deletion.
func (s *spilledStress) changeWholeTable() {
	const swap = `data.rows, data.other = data.other, data.rows`
	s.runOnEachNode(1, func(addr string) {
		fmt.Fprint(s.dialSocket(addr), "GET /v1/watch/data HTTP/1.1\r\nHost: localhost\r\n\r\n")
	})
	nodetest.NoError(s.T, s.exec(swap, 0))
	nodetest.NoError(s.T, s.exec(swap, 0))

	for end := s.rows * 7 / 8; s.rows > end; s.rows -= s.shape.batch { // room for an index
		nodetest.NoError(s.T, s.call("delete", s.rows-s.shape.batch+1, s.rows))
	}
	const indexes = `indexes = {rows = {by_id = {"id"}}}`
	nodetest.NoError(s.T, s.deploy("data.lua", s.shape.script(indexes)))
	const classes = "---@class Data\n---@field rows {id: integer, text: string}[]\n---@field other table\n\n"
	s.expectLimit("a schema", s.deploy("data.lua", classes+s.shape.script(indexes+`, schema = "Data"`)))
	s.dryRun(`data.rows = {}`)
	s.checkRows()
	nodetest.NoError(s.T, s.exec(`data.rows = {}`, 0))
	s.shape = nil
}

// tradeForLongStrings replaces rows with strings that can't become cold, in one call and in two. The size never
// grows, so only the limit on pinned bytes keeps the nodes alive.
func (s *spilledStress) tradeForLongStrings() {
	const add = `for i = n - 149, n do data.other[i] = ("%08d"):format(i):rep(1250) end `
	refused := 0
	for ; s.rows > rowsLeft; s.rows -= s.shape.batch {
		remove := fmt.Sprintf(`for i = n - %d, n do t[i] = nil end `, s.shape.batch-1)
		err := s.exec(remove+add, s.rows)
		if err != nil {
			refused++
			s.expectLimit("a trade", err)
			nodetest.NoError(s.T, s.exec(remove, s.rows))
			s.expectLimit("long strings", s.exec(add, s.rows))
		}
	}
	if refused == 0 {
		s.T.Error("no trade was refused")
	}
}

// fillScratchFiles restarts the nodes with a limit on the size of a file, and adds rows until that refuses more.
// Reads and deletions must still work.
func (s *spilledStress) fillScratchFiles() {
	const fileBytes = 128 << 20
	s.replaceObject(spilledTexts)
	for _, p := range s.Nodes {
		nodetest.NoError(s.T, s.snapshot(p))
		p.Kill()
		p.MustStart(s.T)
		nodetest.NoError(s.T, unix.Prlimit(p.Pid(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: fileBytes, Max: fileBytes}, nil))
		s.AwaitHealthy(3)
	}
	leader := s.dialNative(s.leader().Addr)
	set := func(from int) bool {
		args, err := client.EncodeArgs(from, from+s.shape.batch-1, 1)
		nodetest.NoError(s.T, err)
		_, ok := leader.request(wire.OpPropose, command.AppendCall(nil, 0, 0, "data", "set", args))
		return ok
	}
	for set(s.rows + 1) {
		s.rows += s.shape.batch
	}
	if size := s.rows * 2000; size < fileBytes/2 || size > 2*fileBytes {
		s.T.Errorf("with files of %d MiB, growth was refused at %d MiB", fileBytes>>20, size>>20)
	}
	for from := 1; from < s.rows; from += s.shape.batch {
		set(from) // an update warms data too, so it may be refused
	}
	s.checkRows()
	for ; s.rows > 0; s.rows -= s.shape.batch {
		nodetest.NoError(s.T, s.call("delete", s.rows-s.shape.batch+1, s.rows))
	}
	s.shape = nil
}
