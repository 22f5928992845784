//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/syncsh/syncsh/client"
)

type kind int

const (
	get kind = iota
	set
	swap
)

// input describes one operation on a register. Each register is a key of the kv object. The empty
// string represents nil, and is never written as a value.
type input struct {
	kind            kind
	mode            client.Mode // read mode, for a get
	key             string
	value, expected string
}

func (in input) String() string {
	switch in.kind {
	case get:
		return fmt.Sprintf("get(%s) %v", in.key, in.mode)
	case set:
		return fmt.Sprintf("set(%s, %q)", in.key, in.value)
	}
	return fmt.Sprintf("swap(%s, %q, %q)", in.key, in.expected, in.value)
}

// output is the result of an operation on a register. For a set, the field value holds the
// register's previous value. For a get or a swap, it holds the value after the operation.
type output struct {
	value   string
	swapped bool
	unknown bool // no response arrived, so any result is possible
}

// neverReturned is the end time recorded for a call with an unknown outcome. It is later than any
// real time, so the checker may place the call at any point after its start. If the call never took
// effect, the checker can place it last.
const neverReturned = math.MaxInt64

// registerModel is the model that the linearizability checker uses: it describes how the kv
// object's keys behave when calls run one at a time.
var registerModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(input).key
			byKey[key] = append(byKey[key], op)
		}
		var parts [][]porcupine.Operation
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(s, i, o any) (bool, any) {
		now, in, out := s.(string), i.(input), o.(output)
		switch in.kind {
		case get:
			return out.unknown || out.value == now, now
		case set:
			return out.unknown || out.value == now, in.value
		}
		swapped := now == in.expected
		if swapped {
			now = in.value
		}
		return out.unknown || (out.swapped == swapped && out.value == now), now
	},
	DescribeOperation: func(i, o any) string {
		in, out := i.(input), o.(output)
		if out.unknown {
			return in.String() + " unknown"
		}
		if in.kind == swap {
			return fmt.Sprintf("%v = %v, %q", in, out.swapped, out.value)
		}
		return fmt.Sprintf("%v = %q", in, out.value)
	},
}

// checkStale checks the results of stale reads, and returns the violations. A stale read may return
// an old value, but only one that a client had begun to write by the time the read returned.
func checkStale(staleOps, ops []porcupine.Operation) []string {
	// writeStarts maps a key and a value to the time at which the write of that value started. Each
	// value is written only once.
	writeStarts := map[[2]string]int64{}
	for _, op := range ops {
		in, out := op.Input.(input), op.Output.(output)
		if in.kind == set || (in.kind == swap && (out.unknown || out.swapped)) {
			writeStarts[[2]string{in.key, in.value}] = op.Call
		}
	}
	var violations []string
	for _, op := range staleOps {
		in, out := op.Input.(input), op.Output.(output)
		if at, written := writeStarts[[2]string{in.key, out.value}]; out.value != "" && (!written || at > op.Return) {
			violations = append(violations, fmt.Sprintf("%v = %q, which nobody had written", in, out.value))
		}
	}
	return violations
}

// checkLedger compares the final state of the ledger object with the outcomes that the clients saw,
// and returns the violations. Each element of adds is a call that added a unique id to the ledger,
// and countByID says how often the ledger contains each id. The id of an acknowledged call must
// appear once, that of a refused call never, and that of a call with an unknown outcome at most
// once. No other id may appear.
func checkLedger(adds []ledgerAdd, total int64, countByID map[string]int64) []string {
	var violations []string
	report := func(format string, args ...any) { violations = append(violations, fmt.Sprintf(format, args...)) }
	var acked, unknown, sum int64
	totals, known := map[int64]string{}, map[string]bool{}
	for _, a := range adds {
		known[a.id] = true
		got := countByID[a.id]
		sum += got
		switch a.outcome {
		case succeeded:
			acked++
			if before := totals[a.total]; before != "" {
				report("%s and %s were both told the total %d", before, a.id, a.total)
			}
			totals[a.total] = a.id
			if got != 1 {
				report("%s was acknowledged and happened %d times", a.id, got)
			}
		case resultLost:
			acked++
			if got != 1 {
				report("%s happened, it was said, and it happened %d times", a.id, got)
			}
		case refused:
			if got != 0 {
				report("nothing happened, it was said of %s, and it happened %d times", a.id, got)
			}
		case outcomeUnknown:
			unknown++
			if got > 1 {
				report("%s happened %d times", a.id, got)
			}
		}
	}
	for id := range countByID {
		if !known[id] {
			report("%s happened and nobody asked for it", id)
		}
	}
	if total < acked || total > acked+unknown || total != sum {
		report("the total is %d after %d acknowledged notes and %d of unknown outcome; the notes are %d", total, acked, unknown, sum)
	}
	return violations
}

// checkGrants checks the fencing tokens of all lock acquisitions, and returns the violations. Two
// owners must never get the same token. Tokens must also never decrease: once a token has been
// acknowledged, a later request for that lock must not get a lower one.
func checkGrants(grants []grant) []string {
	var violations []string
	byName, owners := map[string][]grant{}, map[int64]grant{}
	for _, g := range grants {
		byName[g.name] = append(byName[g.name], g)
		if o, ok := owners[g.token]; ok && (o.owner != g.owner || o.name != g.name) {
			violations = append(violations, fmt.Sprintf("token %d is that of %s of %s and of %s of %s", g.token, o.name, o.owner, g.name, g.owner))
		}
		owners[g.token] = g
	}
	for _, list := range byName {
		byReturnTime := slices.Clone(list)
		slices.SortFunc(list, func(a, b grant) int { return cmp.Compare(a.call, b.call) })
		slices.SortFunc(byReturnTime, func(a, b grant) int { return cmp.Compare(a.ret, b.ret) })
		// Visit the grants in the order in which they were requested. highestAcked tracks the grant
		// with the largest token among those that were acknowledged before the current one was
		// requested.
		var highestAcked grant
		for _, g := range list {
			for len(byReturnTime) > 0 && byReturnTime[0].ret < g.call {
				if byReturnTime[0].token > highestAcked.token {
					highestAcked = byReturnTime[0]
				}
				byReturnTime = byReturnTime[1:]
			}
			if g.token < highestAcked.token {
				violations = append(violations, fmt.Sprintf("%s of %s got token %d after %s had %d", g.name, g.owner, g.token, highestAcked.owner, highestAcked.token))
			}
		}
	}
	return violations
}

func op(client int, call, ret int64, in input, out output) porcupine.Operation {
	return porcupine.Operation{ClientId: client, Input: in, Call: call, Output: out, Return: ret}
}

// TestRegisterChecker checks that the model accepts valid histories and rejects
// invalid ones.
func TestRegisterChecker(t *testing.T) {
	write := func(v string) input { return input{kind: set, key: "k", value: v} }
	read := input{kind: get, key: "k"}
	swapOp := func(expected, v string) input { return input{kind: swap, key: "k", expected: expected, value: v} }
	for _, c := range []struct {
		name string
		good bool
		ops  []porcupine.Operation
	}{
		{"one after the other", true, []porcupine.Operation{
			op(0, 0, 1, write("a"), output{}), op(1, 2, 3, read, output{value: "a"}), op(0, 4, 5, write("b"), output{value: "a"}), op(1, 6, 7, read, output{value: "b"})}},
		{"a stale read", false, []porcupine.Operation{
			op(0, 0, 1, write("a"), output{}), op(0, 2, 3, write("b"), output{value: "a"}), op(1, 4, 5, read, output{value: "a"})}},
		{"a read during a write sees either", true, []porcupine.Operation{
			op(0, 0, 9, write("a"), output{}), op(1, 1, 2, read, output{}), op(2, 3, 4, read, output{value: "a"})}},
		{"a read goes back", false, []porcupine.Operation{
			op(0, 0, 9, write("a"), output{}), op(1, 1, 2, read, output{value: "a"}), op(2, 3, 4, read, output{})}},
		{"a lost write", false, []porcupine.Operation{
			op(0, 0, 1, write("a"), output{}), op(0, 2, 3, write("b"), output{})}},
		{"a write of unknown outcome took effect late", true, []porcupine.Operation{
			op(0, 0, neverReturned, write("a"), output{unknown: true}), op(1, 1, 2, read, output{}), op(1, 3, 4, read, output{value: "a"})}},
		{"a write of unknown outcome never took effect", true, []porcupine.Operation{
			op(0, 0, neverReturned, write("a"), output{unknown: true}), op(1, 1, 2, read, output{}), op(1, 3, 4, write("b"), output{})}},
		{"a write of unknown outcome took effect twice", false, []porcupine.Operation{
			op(0, 0, neverReturned, write("a"), output{unknown: true}), op(1, 1, 2, read, output{value: "a"}), op(1, 3, 4, write("b"), output{value: "a"}), op(1, 5, 6, read, output{value: "a"})}},
		{"a write that was said not to have happened", false, []porcupine.Operation{op(1, 1, 2, read, output{value: "a"})}},
		{"swaps", true, []porcupine.Operation{
			op(0, 0, 1, swapOp("", "a"), output{swapped: true, value: "a"}), op(1, 2, 3, swapOp("", "b"), output{value: "a"}), op(1, 4, 5, swapOp("a", "b"), output{swapped: true, value: "b"})}},
		{"two swaps of one value", false, []porcupine.Operation{
			op(0, 0, 5, swapOp("", "a"), output{swapped: true, value: "a"}), op(1, 0, 5, swapOp("", "b"), output{swapped: true, value: "b"})}},
	} {
		if got := porcupine.CheckOperations(registerModel, c.ops); got != c.good {
			t.Errorf("%s: linearizable %v, want %v", c.name, got, c.good)
		}
	}
}

// TestLedgerChecker checks that every kind of error in a ledger is detected.
func TestLedgerChecker(t *testing.T) {
	adds := []ledgerAdd{{"a", succeeded, 1}, {"b", succeeded, 2}, {"c", outcomeUnknown, 0}, {"d", refused, 0}, {"e", resultLost, 0}}
	for _, c := range []struct {
		name       string
		violations int
		total      int64
		countByID  map[string]int64
	}{
		{"without the unknown one", 0, 3, map[string]int64{"a": 1, "b": 1, "e": 1}},
		{"with it", 0, 4, map[string]int64{"a": 1, "b": 1, "c": 1, "e": 1}},
		{"one lost", 2, 2, map[string]int64{"a": 1, "e": 1}},
		{"one twice", 1, 4, map[string]int64{"a": 2, "b": 1, "e": 1}},
		{"the unknown one twice", 2, 5, map[string]int64{"a": 1, "b": 1, "c": 2, "e": 1}},
		{"the refused one", 1, 4, map[string]int64{"a": 1, "b": 1, "d": 1, "e": 1}},
		{"a stranger", 2, 4, map[string]int64{"a": 1, "b": 1, "e": 1, "x": 1}},
		{"a total that does not fit", 1, 4, map[string]int64{"a": 1, "b": 1, "e": 1}},
	} {
		if got := checkLedger(adds, c.total, c.countByID); len(got) != c.violations {
			t.Errorf("%s: %q, want %d findings", c.name, got, c.violations)
		}
	}
	if got := checkLedger([]ledgerAdd{{"a", succeeded, 1}, {"b", succeeded, 1}}, 2, map[string]int64{"a": 1, "b": 1}); len(got) != 1 {
		t.Errorf("one total for two: %q", got)
	}
}

func TestGrantChecker(t *testing.T) {
	for _, c := range []struct {
		name       string
		violations int
		grants     []grant
	}{
		{"growing", 0, []grant{{"l", "a", 5, 0, 1}, {"l", "a", 5, 2, 3}, {"l", "b", 9, 4, 5}, {"m", "b", 7, 6, 7}}},
		{"at the same time", 0, []grant{{"l", "a", 9, 0, 5}, {"l", "b", 5, 1, 4}}},
		{"falling", 1, []grant{{"l", "a", 9, 0, 1}, {"l", "b", 5, 2, 3}}},
		{"two owners", 1, []grant{{"l", "a", 5, 0, 1}, {"l", "b", 5, 0, 1}}},
	} {
		if got := checkGrants(c.grants); len(got) != c.violations {
			t.Errorf("%s: %q, want %d findings", c.name, got, c.violations)
		}
	}
}

// TestReadChecker checks how the checkers judge reads that may return old values. A bounded read
// may return a value that is outdated by at most its time bound. A stale read may return a value of
// any age, but not one that is written only later or never.
func TestReadChecker(t *testing.T) {
	write := func(v string) input { return input{kind: set, key: "k", value: v} }
	const ms = int64(time.Millisecond)
	for _, c := range []struct {
		name  string
		mode  client.Mode
		at    int64 // time of the read; the value "a" is written at 100 ms, and "b" at 200 ms
		value string
		good  bool
	}{
		{"within the bound", client.Bounded(stalenessBound), 205 + stalenessBound.Milliseconds() - 10, "a", true},
		{"beyond the bound", client.Bounded(stalenessBound), 205 + stalenessBound.Milliseconds() + 10, "a", false},
		{"not stale at all", client.Bounded(stalenessBound), 2000, "b", true},
		{"by lease and old", client.Lease, 210, "a", false},
		{"very old", client.Stale, 9000, "a", true},
		{"from before", client.Stale, 9000, "", true},
		{"of the future", client.Stale, 150, "b", false},
		{"of nobody", client.Stale, 9000, "x", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := &load{reads: map[client.Mode]int{}}
			l.recordOperation(op(0, 100*ms, 105*ms, write("a"), output{}))
			l.recordOperation(op(0, 200*ms, 205*ms, write("b"), output{value: "a"}))
			l.recordOperation(op(1, c.at*ms, (c.at+1)*ms, input{kind: get, key: "k", mode: c.mode}, output{value: c.value}))
			good := porcupine.CheckOperations(registerModel, l.ops) && len(checkStale(l.staleOps, l.ops)) == 0
			if good != c.good || l.reads[c.mode] != 1 {
				t.Errorf("taken for good: %v", good)
			}
		})
	}
}
