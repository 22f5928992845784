package luafsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const hoard = `local H = object "hoard"
function H:init() self.rows = {} end
function H.replicated:put(k, n) self.rows[k] = ("x"):rep(n) emit("put", k) end
function H.replicated:delete(k) self.rows[k] = nil emit("deleted", k) end
function H.replicated:later(n) after(1, "sweep", n) end
function H.replicated:sweep(n) after(1, "sweep", n + 1) end
function H.query:size() return table.size(self.rows) end`

func (r *rig) set(name string, value float64) string {
	return show(r.apply(command.AppendSetting(nil, 0, 0, name, value))[0])
}

func overQuota(res command.Result) bool {
	return res.Code == command.CodeBudget && strings.Contains(res.Message, "state_bytes")
}

func TestQuotaRefusesOnlyGrowth(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("hoard.lua", hoard)
	empty := r.m.Usage().Bytes
	r.set("state_bytes", float64(empty+128+3*(40+12+1000)-64)) // a table that is no longer small, with three fields
	for _, k := range []string{"a", "b", "c"} {
		if res := r.call("hoard", "put", k, 1000); res.Code != command.CodeOK {
			t.Fatalf("put %s within the quota: %s", k, show(res))
		}
	}
	r.m = restored(t, r.m)
	full := r.m.Usage()
	for what, res := range map[string]command.Result{
		"one more byte": r.call("hoard", "put", "a", 1001),
		"timer":         r.call("hoard", "later", 1),
		"instance":      r.apply(command.AppendCreate(nil, 0, 0, "second", "hoard"))[0],
		"new object":    r.deploy("other.lua", `object "other"`),
		"migration":     r.deploy("hoard.lua", strings.Replace(hoard, `object "hoard"`, `object("hoard", {version = 2}) function H:migrate() self.x = 1 end`, 1)),
	} {
		if !overQuota(res) {
			t.Errorf("%s: %s", what, show(res))
		}
	}
	if got := r.m.Usage(); got != full || full.Bytes != full.Quota {
		t.Fatalf("usage %+v after refused calls, %+v before", got, full)
	}

	r.set("state_bytes", 1) // the state is now far over its quota
	r.mustDeploy("hoard.lua", hoard+"\nfunction H.replicated:clear() self.rows = {} end")
	for _, c := range [][]any{{"put", "a", 1000}, {"put", "a", 999}, {"delete", "b"}, {"clear"}} {
		if res := r.call("hoard", c[0].(string), c[1:]...); res.Code != command.CodeOK {
			t.Errorf("%v: %s", c, show(res))
		}
	}
	if got := r.m.Usage().Bytes; got != empty {
		t.Errorf("%d bytes after all was deleted, want %d", got, empty)
	}
	if res := r.apply(command.AppendDrop(nil, 0, 0, "hoard"))[0]; res.Code != command.CodeOK || r.m.Usage().Bytes != 0 {
		t.Errorf("drop: %s, %d bytes are left", show(res), r.m.Usage().Bytes)
	}
}

func TestTimerOfFullStateSetsItselfAgain(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("hoard.lua", hoard)
	// A recurring timer must be able to schedule its next run when the state is over its quota,
	// even if the new timer takes slightly more space than the old one. This timer increments its
	// argument each time it fires. The argument starts at 126 so that the timer soon grows: 128
	// takes one more byte to encode than 127.
	r.call("hoard", "later", 126)
	r.set("state_bytes", 1)
	for range 4 {
		r.clock += 2000
		r.apply(command.AppendTick(nil))
		if _, waits := r.m.NextTimer(); !waits {
			t.Fatal("the timer has ended")
		}
	}
	if res := r.call("hoard", "later", 1); !overQuota(res) {
		t.Errorf("a second timer: %s", show(res))
	}
}

func TestDefaultQuotaIsNeverBelowExistingData(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("hoard.lua", hoard)
	r.call("hoard", "put", "a", 30_000)
	for _, name := range []string{"state_bytes", command.DerivedQuota} {
		if got := r.set(name, 1); !strings.Contains(got, "no setting") {
			t.Errorf("%s in version 1: %s", name, got)
		}
	}
	r.apply(command.AppendUpgrade(nil, 2))
	r.set(command.DerivedQuota, 10_000)
	raised := r.m.Usage()
	if raised.Quota != raised.Bytes*4/3 || raised.Oversized {
		t.Fatalf("after the upgrade: %+v", raised)
	}
	r.call("hoard", "put", "b", 9000)
	r.set(command.DerivedQuota, 9000)
	if r.m.Usage().Quota != raised.Quota {
		t.Errorf("the headroom has raised the quota again: %+v", r.m.Usage())
	}
	r.call("hoard", "delete", "a")
	r.call("hoard", "delete", "b")
	if !r.m.Usage().Oversized {
		t.Errorf("without data: %+v", r.m.Usage())
	}
	r.set(command.DerivedQuota, 9000)
	for _, c := range [][2]int64{{50_000, 50_000}, {0, 9000}} {
		r.set("state_bytes", float64(c[0]))
		if r.m.Usage().Quota != c[1] {
			t.Errorf("state_bytes %d: %+v, want a quota of %d", c[0], r.m.Usage(), c[1])
		}
	}
	for _, bad := range []float64{-1, 0.5, 1e18} {
		if got := r.set("state_bytes", bad); !strings.Contains(got, "must be an integer") {
			t.Errorf("state_bytes %v: %s", bad, got)
		}
	}
}

func TestMeasureAgreesWithTheMachine(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("hoard.lua", hoard)
	for i, name := range []string{"c", "a", "d", "b"} {
		r.apply(command.AppendCreate(nil, 0, 0, name, "hoard"))
		r.call(name, "put", i+1, 100_000*(i/2))
		r.call(name, "later", 1)
	}
	v := r.m.Publish()
	defer v.Release()
	var dump bytes.Buffer
	if err := v.Dump(&dump); err != nil {
		t.Fatal(err)
	}
	// Each object has two tables (itself and "rows") of 128 bytes each, two entries of 64 bytes
	// each, and the 4-byte key "rows". The string that it stores comes on top of that.
	const large = 128 + 64 + 4 + 128 + 64
	// A small "rows" counts 5 bytes, 9 for its key and 13 for the string, of which its entry includes 24.
	const small = 128 + 64 + 4 + 5 + 9 + 13 - 24
	want := []ObjectSize{{"b", large + 100_000}, {"d", large + 100_000}, {"a", small}}
	size, objects, err := Measure(bytes.NewReader(dump.Bytes()), 3)
	if err != nil || size != r.m.Usage().Bytes || !slices.Equal(objects, want) || !slices.Equal(r.m.Largest(3), want) {
		t.Errorf("measured %d bytes, %v, %v; the machine has %d, %v; want %v", size, objects, err, r.m.Usage().Bytes, r.m.Largest(3), want)
	}
	if _, _, err := Measure(bytes.NewReader(dump.Bytes()[:dump.Len()/2]), 3); err == nil {
		t.Error("half a dump was measured")
	}
}

// A hold stops the state at its size, whatever its quota. Calls may reuse what deletions free. The limits
// that derive from the quota stay as they are, and a timer that lacks room waits for the hold to end.
func TestHeldStateDoesNotGrow(t *testing.T) {
	for _, quota := range []float64{0, 1 << 32} {
		r := newRig(t)
		r.mustDeploy("hoard.lua", hoard+`
function H.replicated:put_later(k) after(1, "put", k, 5000) end`)
		r.set(command.DerivedQuota, 1<<28)
		r.set("state_bytes", quota)
		r.call("hoard", "put", "a", 1000)
		r.call("hoard", "put_later", "timed")
		before, size := r.m.Memory(), func() string { return show(r.query(command.AppendQuery(nil, "hoard", "size", nil))) }

		r.set(command.HeldQuota, 1)
		r.m = restored(t, r.m)
		if res := r.call("hoard", "put", "a", 1001); res.Code != command.CodeBudget || !strings.Contains(res.Message, "a voter is low on memory") {
			t.Errorf("growth during the hold: got %s, want an error about memory", show(res))
		}
		if after := r.m.Memory(); after.CallBytes != before.CallBytes || !slices.EqualFunc(after.Holders, before.Holders, func(a, b Holder) bool { return a.Limit == b.Limit }) {
			t.Errorf("the limits went from %+v to %+v", before, after)
		}
		r.expect("a deletion", show(r.call("hoard", "delete", "a")), "")
		r.set(command.HeldQuota, 1) // a leader may repeat its proposal
		r.expect("reusing the room", show(r.call("hoard", "put", "b", 1000)), "")
		r.fireAll()
		r.expect("rows after the timer was due", size(), "1")

		r.set(command.HeldQuota, 0)
		r.clock += roomRetryMs
		r.fireAll()
		r.expect("rows after the hold", size(), "2")
	}
}

// A cluster that is restored from a backup does not inherit a hold.
func TestRebaseEndsAHold(t *testing.T) {
	r := newRig(t)
	r.set(command.HeldQuota, 1)
	held := r.m.Usage().Held
	if err := r.m.Rebase(1000); err != nil || !held || r.m.Usage().Held {
		t.Errorf("got the error %v; held before: %v, afterwards: %v", err, held, r.m.Usage().Held)
	}
}
