package luafsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const peopleScript = `local P = object "people"
function P:init() self.rows = {} end
function P.replicated:add(from, count)
  for i = from, from + count - 1 do
    self.rows["user:" .. i] = {name = "name " .. i, email = i .. "@example.com", cents = i, visits = 0, active = true}
  end
end`

// newRigWithPeople returns a rig at the given machine version with 100 records, and the size of each.
func newRigWithPeople(t *testing.T, version int) (r *rig, recordBytes int64) {
	r = newRigV1(t)
	r.m.upgrade(nil, version)
	r.mustDeploy("people.lua", peopleScript)
	empty := r.m.Usage().Bytes
	r.expect("adding records", show(r.call("people", "add", 900_000, 100)), "")
	return r, (r.m.Usage().Bytes - empty) / 100
}

// A million records must stay below the alarm of a node with 2 GiB, which allows 429 bytes for each.
// A snapshot counts by the rules of its own version, whether it is restored or only measured.
func TestRecordsCountByTheMachineVersion(t *testing.T) {
	for version, want := range map[int]int64{1: 578, 6: 578, 7: 421, 9: 421, 10: 147} {
		r, got := newRigWithPeople(t, version)
		if got != want {
			t.Errorf("version %d: a record counts %d bytes, want %d", version, got, want)
		}
		if again := restored(t, r.m); again.Usage() != r.m.Usage() || again.Size() != r.m.Size() {
			t.Errorf("version %d: a restore has changed the usage from %+v to %+v", version, r.m.Usage(), again.Usage())
		}
		var dump bytes.Buffer
		v := r.m.Publish()
		must(v.Dump(&dump))
		v.Release()
		size, objects, err := Measure(&dump, 1)
		if err != nil || size != r.m.Usage().Bytes || !slices.Equal(objects, r.m.Largest(1)) {
			t.Errorf("version %d: measured %d bytes, %v, %v; want %d, %v", version, size, objects, err, r.m.Usage().Bytes, r.m.Largest(1))
		}
	}
}

// The upgrade makes room under a fixed quota. It makes none under a limit that was fitted to the data.
// Replicas agree on that, whether they have restarted before the upgrade, after it or not at all.
func TestUpgradeRecountsTheState(t *testing.T) {
	for _, c := range []struct {
		setting string
		value   float64
		gain    int64
	}{
		{settingQuota, 60_000, 15_700},
		{command.DerivedQuota, 100_000, 15_700},
		{command.DerivedQuota, 1000, 0},
		{command.HeldQuota, 1, 0},
	} {
		r, _ := newRigWithPeople(t, 6)
		r.set(c.setting, c.value)
		room := r.m.meter.room()
		restarted := *r
		restarted.m = restored(t, r.m)
		r.apply(command.AppendUpgrade(nil, 7))
		restarted.apply(command.AppendUpgrade(nil, 7))
		const metaBytesMax = 300 // the object's entry in "meta" is a record too
		if gain := r.m.meter.room() - room; gain < c.gain || gain > c.gain+metaBytesMax {
			t.Errorf("%s = %v: the upgrade has made room for %d bytes, want about %d", c.setting, c.value, gain, c.gain)
		}
		for _, other := range []*Machine{restarted.m, restored(t, r.m)} {
			if other.Digest() != r.m.Digest() || other.Size() != r.m.Size() || other.Usage() != r.m.Usage() {
				t.Errorf("%s = %v: the replicas differ; their usages are %+v and %+v", c.setting, c.value, r.m.Usage(), other.Usage())
			}
		}
	}
}

const shelvesScript = `local S = object "shelves"
function S:init() self.rows, self.text, self.texts, self.ticks = {}, ("x"):rep(20), {}, 0 end
function S.replicated:add(rows, fields)
  for _ = 1, rows do
    local row = {}
    for j = 1, fields do row[("%06d%06d"):format(#self.rows, j)] = false end
    table.insert(self.rows, row)
  end
end
local function fill(row, v) for k in pairs(row) do row[k] = v end end
function S.replicated:number(i) fill(self.rows[i], 1) end
function S.replicated:flag(i) fill(self.rows[i], false) end
function S.replicated:blank(i) fill(self.rows[i], "") end
function S.replicated:replace(i) self.rows[i] = copy(self.rows[i]) fill(self.rows[i], 1) end
function S.replicated:move(i, j)
  local k, v = next(self.rows[i])
  if k then self.rows[i][k] = nil self.rows[j][k] = v end
end
function S.replicated:grow(i) fill(self.rows[i], "") self.text = self.text .. "x" end
function S.replicated:all(v, bytes)
  for _, row in ipairs(self.rows) do fill(row, v) end
  if bytes > 0 then table.insert(self.texts, ("x"):rep(bytes - 64)) end -- an entry counts 64 bytes
end
function S.replicated:tick()
  fill(self.rows[1], self.ticks > 0 and 1)
  self.ticks = self.ticks + 1
  if self.ticks < 3 then after(1, "tick") end
end`

// None of these calls trades a discount for data, so both versions must admit the same ones.
func TestFullQuotaAdmitsWhatVersion6Did(t *testing.T) {
	effort.Long(t)
	methods := []string{"number", "flag", "blank", "replace", "move", "move", "grow"}
	for seed, setting := range []string{settingQuota, command.HeldQuota} {
		full := func(version int) *rig {
			r := newRigV1(t)
			r.apply(command.AppendUpgrade(nil, version))
			r.mustDeploy("shelves.lua", shelvesScript)
			for _, fields := range []int{20, 20, 6, 6, 1} {
				r.call("shelves", "add", 1, fields)
			}
			r.call("shelves", "tick")
			r.set(setting, 1)
			return r
		}
		old, r, restarted := full(6), full(7), full(7)
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		for step := range 60 {
			method, i, j := methods[random.IntN(len(methods))], 1+random.IntN(5), 1+random.IntN(5)
			want := old.call("shelves", method, i, j)
			explained := decodeResult(t, r.explain("shelves", method, i, j).Result)
			got := r.call("shelves", method, i, j)
			if got.Code != want.Code || explained.Code != want.Code || (got.Code == command.CodeOK) == (method == "grow") {
				t.Fatalf("%s, step %d: %s(%d, %d) = %q, explained as %q; want %q", setting, step, method, i, j, show(got), show(explained), show(want))
			}
			restarted.m = restored(t, restarted.m)
			restarted.m.store.NoFastPaths = true
			restarted.call("shelves", method, i, j)
			if restarted.m.Digest() != r.m.Digest() {
				t.Fatalf("%s, step %d: the replicas differ", setting, step)
			}
		}
		for _, r := range []*rig{full(6), full(7)} {
			r.fireAll()
			r.fireAll()
			r.expect("runs of a timer that sets itself again", show(r.query(command.AppendGet(nil, "shelves", args("ticks")))), "3")
		}
	}
}

func TestExcusedGrowthIsBoundedAndLeavesTheOverdraft(t *testing.T) {
	const rows, discounts = 700, 700 * 20 * 20 // more than the overdraft

	r := newQueueRig(t, 9, "queue", 1) // later, these records are small; see TestLostSavingsAreExcusedWithinBounds
	r.mustDeploy("shelves.lua", shelvesScript)
	for range rows / 100 {
		r.expect("add", show(r.call("shelves", "add", 100, 20)), "")
	}
	r.set(command.DerivedQuota, 1<<30)
	r.set(settingQuota, 1)
	base := r.m.Usage().Bytes
	r.expect("losing the discounts", show(r.call("shelves", "all", "", 0)), "")
	r.expect("ack", show(r.call("queue", "ack", r.reserve("queue", "first"))), "true")
	r.expect("regaining them", show(r.call("shelves", "all", false, 0)), "")
	if excused := r.m.excused(); excused != 0 {
		t.Errorf("%d bytes are still excused", excused)
	}
	for !overQuota(r.call("shelves", "all", "", 0)) && !t.Failed() {
		r.expect("trading them for data", show(r.call("shelves", "all", false, discounts)), "")
		if used := r.m.Usage().Bytes; used > base*5/3+quota.Overdraft {
			t.Errorf("the state has grown from %d to %d bytes", base, used)
		}
	}
}

// The default quota is what the voters' memory can hold, so trading discounts for data must end soon above it.
func TestExcusedGrowthStaysNearTheDefaultQuota(t *testing.T) {
	effort.Long(t)
	const rows, discounts = 700, 700 * 20 * 20
	const limit = 8 << 20
	for _, held := range []float64{0, 1} {
		r := newRigV1(t)
		r.apply(command.AppendUpgrade(nil, 9))
		r.mustDeploy("shelves.lua", shelvesScript)
		r.set(command.DerivedQuota, limit)
		for range rows / 100 {
			r.expect("add", show(r.call("shelves", "add", 100, 20)), "")
		}
		for r.m.meter.room() > discounts && !t.Failed() {
			r.expect("filling the quota", show(r.call("shelves", "all", false, discounts)), "")
		}
		r.set(command.HeldQuota, held)
		for r.call("shelves", "all", "", 0).Code == command.CodeOK && !t.Failed() {
			r.expect("trading discounts for data", show(r.call("shelves", "all", false, discounts)), "")
		}
		if used := r.m.Usage().Bytes; used <= limit || used > limit+limit/16+quota.Overdraft {
			t.Errorf("held = %v: the state has grown to %d bytes, with a quota of %d", held, used, limit)
		}
	}
}

// The usage falls below the quota and rises above it again, within one entry or in two.
func TestExcessDoesNotDependOnBatches(t *testing.T) {
	overQuotaRig := func() *rig {
		r := newRigV1(t)
		r.apply(command.AppendUpgrade(nil, MachineVersion))
		r.mustDeploy("shelves.lua", shelvesScript)
		r.call("shelves", "add", 1, 20)
		r.call("shelves", "blank", 1)
		r.set(settingQuota, float64(r.m.Usage().Bytes-1))
		return r
	}
	fall := command.AppendCall(nil, 0, 0, "shelves", "flag", args(1))
	rise := command.AppendCall(nil, 0, 0, "shelves", "blank", args(1))
	together, apart := overQuotaRig(), overQuotaRig()
	together.apply(fall, rise)
	apart.apply(fall)
	apart.apply(rise)
	for name, r := range map[string]*rig{"one entry": together, "two entries": apart} {
		if r.m.exceeded() != 0 || r.m.excused() != 1 {
			t.Errorf("%s: exceeded = %d, excused = %d; want 0 and 1", name, r.m.exceeded(), r.m.excused())
		}
	}
}
