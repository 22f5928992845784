//go:build linux

package chaos

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const (
	// checkTimeout limits the time spent checking a history of calls for linearizability. An
	// unfinished check proves nothing, so a timeout fails the test.
	checkTimeout = 3 * time.Minute
)

// runConfig holds the settings of a run, which come from environment variables.
type runConfig struct {
	seed         uint64
	duration     time.Duration
	nodes        []int
	leases       bool
	wan          bool // simulate the round-trip times in threeRegionRoundTrips
	recordingBug recordingBug
}

// configFromEnv reads CHAOS_SEED, CHAOS_DURATION, CHAOS_NODES, CHAOS_LEASES,
// CHAOS_WAN and CHAOS_BREAK.
func configFromEnv(t *testing.T) runConfig {
	t.Helper()
	s := runConfig{seed: rand.Uint64N(1_000_000), recordingBug: recordingBug(os.Getenv("CHAOS_BREAK"))}
	s.duration = effort.Pick(12*time.Second, 12*time.Second, 40*time.Second)
	s.nodes = effort.Pick([]int{3}, []int{3}, []int{3, 5})
	var err error
	if text := os.Getenv("CHAOS_SEED"); text != "" {
		if s.seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("CHAOS_SEED=%s: want a number", text)
		}
	}
	if text := os.Getenv("CHAOS_DURATION"); text != "" {
		if s.duration, err = time.ParseDuration(text); err != nil || s.duration <= 0 {
			t.Fatalf("CHAOS_DURATION=%s: want a time as 90s or 2m", text)
		}
	}
	if text := os.Getenv("CHAOS_NODES"); text != "" {
		s.nodes = nil
		for word := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(word)
			if err != nil || n < 2 || n > 9 {
				t.Fatalf("CHAOS_NODES=%s: want numbers from 2 to 9, with commas between", text)
			}
			s.nodes = append(s.nodes, n)
		}
	}
	switch text := os.Getenv("CHAOS_LEASES"); text {
	case "":
		s.leases = s.seed%2 == 0
	case "0", "1":
		s.leases = text == "1"
	default:
		t.Fatalf("CHAOS_LEASES=%s: want 0 or 1", text)
	}
	switch text := os.Getenv("CHAOS_WAN"); text {
	case "", "0", "1":
		s.wan = text == "1"
	default:
		t.Fatalf("CHAOS_WAN=%s: want 0 or 1", text)
	}
	if !slices.Contains([]recordingBug{noBug, staleAsLinearizable, staleAsBounded, unknownAsRefused}, s.recordingBug) {
		t.Fatalf("CHAOS_BREAK=%s: want %s, %s or %s", s.recordingBug, staleAsLinearizable, staleAsBounded, unknownAsRefused)
	}
	return s
}

// TestChaos runs clients against clusters while injecting faults, and checks
// the responses that they received.
func TestChaos(t *testing.T) {
	s := configFromEnv(t)
	for _, n := range s.nodes {
		t.Run(fmt.Sprintf("%d nodes", n), func(t *testing.T) { runChaos(t, s, n) })
	}
}

func runChaos(t *testing.T, s runConfig, nodes int) {
	args, leases := []string{"--snapshot-entries", "300"}, 0
	// Lease reads remain safe when the test injects clock faults. Those faults shift only the
	// nodes' wall clocks, whereas leases are measured with the monotonic clock.
	if s.leases {
		args, leases = append(args, "--lease-reads"), 1
	}
	rerun := fmt.Sprintf("CHAOS_SEED=%d CHAOS_NODES=%d CHAOS_LEASES=%d CHAOS_DURATION=%v go test -count=1 -v -timeout 60m -run '^TestChaos$' ./internal/test/chaos",
		s.seed, nodes, leases, s.duration)
	var config clusterConfig
	if s.wan {
		config.geography = geography{roundTrips: threeRegionRoundTrips, mbit: 20}
		rerun = "CHAOS_WAN=1 " + rerun
	}
	t.Logf("the same decisions again, not the same timing: %s", rerun)
	c := newClusterWithConfig(t, config, nodes, s.seed, args...)
	c.awaitEqual()
	c.deploy()
	m := newNemesis(c)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("what happened:\n%s", strings.Join(m.eventLog, "\n"))
		}
	})
	l := c.startLoad(s.seed, s.recordingBug)
	m.run(plan(s.seed, nodes, s.duration))
	// None of the injected faults should leave a node with an alarm.
	hasAlarm := func(n client.StatusNode) bool { return len(n.Alarms) > 0 }
	c.await("the cluster to work again", func() bool {
		s := c.status()
		return s != nil && s.Health != client.Unhealthy && !slices.ContainsFunc(s.Nodes, hasAlarm)
	})
	l.stop()
	end := c.awaitEqual()
	verdict := l.check()
	m.checkFaultsInjected(s.duration >= time.Minute)
	t.Logf("\n%s", formatReport(s, m, l, verdict, end))
}

// checkFaultsInjected verifies that the run really injected faults. It requires at least one fault
// from each lane (a group of related faults, such as disk faults). If requireEveryClass is true, it
// requires every class of fault in every lane.
func (m *nemesis) checkFaultsInjected(requireEveryClass bool) {
	for _, lane := range lanes {
		injected := 0
		for _, class := range lane.classes {
			injected += m.counts[class]
			if requireEveryClass && m.counts[class] == 0 {
				m.c.t.Errorf("no fault of class %q", class)
			}
		}
		if injected == 0 {
			m.c.t.Errorf("no fault of %s at all", lane.name)
		}
	}
}

// check verifies that the responses that the clients received are consistent with the cluster's
// guarantees.
func (l *load) check() porcupine.CheckResult {
	t := l.c.t
	total, countByID := l.c.readLedger()
	for _, violation := range slices.Concat(checkLedger(l.adds, total, countByID), checkGrants(l.grants), checkStale(l.staleOps, l.ops)) {
		t.Error(violation)
	}
	for _, mode := range readModes {
		if l.reads[mode] == 0 {
			t.Errorf("no %v read was answered", mode)
		}
	}
	if l.outcomeCounts[succeeded] == 0 || len(l.grants) == 0 {
		t.Error("nothing was done: no fault was seen")
	}
	verdict, info := porcupine.CheckOperationsVerbose(registerModel, l.ops, checkTimeout)
	if verdict != porcupine.Ok {
		t.Errorf("the registers' history is not linearizable: porcupine says %s", verdict)
		l.saveHistory(info)
	}
	return verdict
}

// saveHistory saves a history that failed the check, for inspection.
func (l *load) saveHistory(info porcupine.LinearizationInfo) {
	t := l.c.t
	dir, err := os.MkdirTemp("", "syncsh-chaos-failed-")
	if err != nil {
		t.Error(err)
		return
	}
	slices.SortFunc(l.ops, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
	var text bytes.Buffer
	for _, op := range l.ops {
		end := "open"
		if op.Return != neverReturned {
			end = fmt.Sprintf("%.6f", time.Duration(op.Return).Seconds())
		}
		fmt.Fprintf(&text, "%.6f %s client %d: %s\n", time.Duration(op.Call).Seconds(), end, op.ClientId, registerModel.DescribeOperation(op.Input, op.Output))
	}
	if err := os.WriteFile(filepath.Join(dir, "history.txt"), text.Bytes(), 0o644); err != nil {
		t.Error(err)
	}
	if err := porcupine.VisualizePath(registerModel, info, filepath.Join(dir, "history.html")); err != nil {
		t.Error(err)
	}
	t.Logf("the history: %s, history.txt and history.html", dir)
}

// readLedger reads the state of the ledger object: its total, and how many times each id was added.
func (c *cluster) readLedger() (total int64, countByID map[string]int64) {
	c.t.Helper()
	cl := c.dial(0, client.Config{Timeout: patience})
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v, err := cl.Get(ctx, "ledger")
	if err != nil {
		c.t.Fatal(err)
	}
	state := v.(map[string]any)
	countByID = map[string]int64{}
	for id, n := range state["times"].(map[string]any) {
		countByID[id] = n.(int64)
	}
	return state["total"].(int64), countByID
}

// formatReport formats the results of a run as a table.
func formatReport(s runConfig, m *nemesis, l *load, verdict porcupine.CheckResult, end *client.Status) string {
	var b strings.Builder
	keys, unanswered := map[string]bool{}, 0
	for _, op := range l.ops {
		keys[op.Input.(input).key] = true
		if op.Output.(output).unknown {
			unanswered++
		}
	}
	lives := 0
	for _, n := range l.c.nodes {
		lives += n.Starts()
	}
	row := func(what, format string, args ...any) {
		fmt.Fprintf(&b, "| %s | %s |\n", what, fmt.Sprintf(format, args...))
	}
	row(fmt.Sprintf("%d nodes, seed %d, %v of faults", len(l.c.nodes), s.seed, s.duration), "")
	row("---", "---")
	for _, lane := range lanes {
		var counts []string
		classes := slices.Clone(lane.classes)
		slices.Sort(classes)
		for _, class := range slices.Compact(classes) {
			counts = append(counts, fmt.Sprintf("%s %d", class, m.counts[class]))
		}
		row("faults: "+lane.name, "%s", strings.Join(counts, ", "))
	}
	row("starts of a node", "%d", lives)
	row("calls", "%d acknowledged, %d refused, %d of unknown outcome, %d that happened and whose result was lost",
		l.outcomeCounts[succeeded], l.outcomeCounts[refused], l.outcomeCounts[outcomeUnknown], l.outcomeCounts[resultLost])
	row("registers", "%d calls on %d keys, %d open to the end: porcupine says %s", len(l.ops), len(keys), unanswered, verdict)
	leases := "on"
	if !s.leases {
		leases = "off, so that a round stands for them"
	}
	row("reads of registers", "%d linearizable, %d by lease (leases %s), %d bounded by %v, %d stale", l.reads[client.Linearizable], l.reads[client.Lease], leases,
		l.reads[client.Bounded(stalenessBound)], stalenessBound, l.reads[client.Stale])
	row("notes in the ledger", "%d calls", len(l.adds))
	row("locks", "%d grants", len(l.grants))
	row("at the end", "leader %s in term %d, index %d, one digest", end.Leader, end.Term, end.Index.Applied)
	return b.String()
}

// TestStaleReadsAreSeen proves that the linearizability checker can fail. It isolates a node,
// writes a new value to the others, and reads the old value from the isolated node. It records that
// stale read as if it were linearizable, so the checker must reject the history.
func TestStaleReadsAreSeen(t *testing.T) {
	c := newCluster(t, 3, 1)
	s := c.awaitEqual()
	c.deploy()
	isolated := slices.IndexFunc(c.nodes, func(n *node) bool { return n.Name != s.Leader })
	majorityClient := c.dial((isolated+1)%3, client.Config{Timeout: patience})
	defer majorityClient.Close()
	l := &load{c: c, began: time.Now()}
	var ops []porcupine.Operation
	// runAndRecord performs an operation and adds it to the history for the linearizability
	// checker. It deliberately records a stale read as if it were a linearizable one.
	runAndRecord := func(cl *client.Client, in input) error {
		w := &worker{load: l, cl: cl}
		call := l.now()
		out, err := w.sendRegisterOp(in)
		if err == nil {
			ops = append(ops, op(len(ops), call, l.now(), in, out))
		}
		return err
	}
	if err := runAndRecord(majorityClient, input{kind: set, key: "k", value: "a"}); err != nil {
		t.Fatal(err)
	}
	c.awaitEqual()
	m := newNemesis(c)
	undo := m.injectNetworkFault(step{class: "isolate"}, isolated)
	if err := runAndRecord(majorityClient, input{kind: set, key: "k", value: "b"}); err != nil {
		t.Fatal(err)
	}
	isolatedClient := c.dialWithConfig(client.Config{Addrs: []string{c.links.proxies[isolated].addr.String()}, Timeout: patience})
	defer isolatedClient.Close()
	if err := runAndRecord(isolatedClient, input{kind: get, key: "k", mode: client.Stale}); err != nil {
		t.Fatal(err)
	}
	if porcupine.CheckOperations(registerModel, ops) {
		t.Errorf("a stale read was taken for linearizable: %v", ops)
	}
	undo()
	c.awaitEqual()
}
