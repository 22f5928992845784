package luafsm

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/luafsm/state"
)

// tinyRoom is the voters' room in the tests of spilled states.
const tinyRoom = 512 << 10

// textsScript returns an object whose rows have a text of 1 KB.
func textsScript(options, more string) string {
	return `local D = object("data", {` + options + `})
function D:init() self.rows, self.other, self.count = {}, {}, 0 end
function D.replicated:add(n)
  for i = self.count + 1, self.count + n do self.rows["key" .. 100000 + i] = {id = i, text = ("%08d"):format(i):rep(125)} end
  self.count = self.count + n
end
` + more
}

// textsClass describes that object for the option schema.
const textsClass = `---@class Data
---@field rows table<string, {id: integer, text: string}>
---@field other table
---@field count integer

`

// newSpillingRig returns a rig whose voters have tinyRoom, and whose quota is the highest that they allow.
func newSpillingRig(t testing.TB, o Options, script string) *rig {
	r := &rig{t: t, m: NewCurrent(o), clock: 1_000_000}
	r.set(command.DerivedQuota, tinyRoom)
	r.set("call_bytes", smallCallBytes)
	r.mustSetQuota(quota.ColdRatio * tinyRoom)
	r.mustDeploy("data.lua", script)
	return r
}

func spillingOptions() Options {
	return Options{Room: tinyRoom, Spill: state.NewSpill(new(state.MemoryScratch), tinyRoom/16)}
}

func (r *rig) mustSetQuota(bytes int64) {
	r.t.Helper()
	r.mustApply(command.AppendSetting(nil, 0, 0, settingQuota, float64(bytes)))
}

func (r *rig) addTexts(rows int) {
	r.t.Helper()
	r.callMany(rows/100, "data", "add", func(int) []any { return []any{100} })
}

// untilFull repeats a chunk, with the number of its successes as the argument, until the quota refuses it.
func (r *rig) untilFull(source string) (successes int, refusal string) {
	r.t.Helper()
	for ; ; successes++ {
		if res := r.apply(command.AppendExec(nil, source, args(successes)))[0]; overQuota(res) {
			return successes, res.Message
		} else if res.Code != command.CodeOK {
			r.t.Fatal(show(res))
		}
	}
}

// The refusal of a quota names the reason and a limit that is accepted. Removing the reason lifts that limit.
func TestQuotaBeyondTheVotersIsRefused(t *testing.T) {
	const wanted = 6 * tinyRoom
	named := regexp.MustCompile(`at most (\d+) bytes`)
	for reason, c := range map[string]struct{ cause, remedy func(*rig) }{
		"twice the memory": {
			func(r *rig) { r.set(command.DerivedQuota, tinyRoom/2) },
			func(r *rig) { r.set(command.DerivedQuota, tinyRoom) },
		},
		"no data directory": {
			func(r *rig) { r.set(command.DiskQuota, tinyRoom) },
			func(r *rig) { r.set(command.DiskQuota, 8*tinyRoom) },
		},
		"5 times the quota in disk space": {
			func(r *rig) { r.set(command.DiskQuota, 3*tinyRoom) },
			func(r *rig) { r.set(command.DiskQuota, wanted) },
		},
		"pinned in their memory": {
			func(r *rig) { r.mustExec(`data.long = ("x"):rep(100000)`); r.mustExec(`data.more = data.long`) },
			func(r *rig) { r.mustExec(`data.long, data.more = nil`) },
		},
	} {
		r := newSpillingRig(t, Options{}, textsScript("", ""))
		c.cause(r)
		lowered := r.m.Usage()
		r.expectPart("the lowered quota", lowered.Lowered, reason)
		refusal := r.set(settingQuota, wanted)
		r.expectPart("the refusal", refusal, reason)
		if r.m.Usage() != lowered {
			t.Errorf("%s: the refusal has changed the usage to %+v", reason, r.m.Usage())
		}
		limit, _ := strconv.ParseInt(named.FindStringSubmatch(refusal)[1], 10, 64)
		r.mustSetQuota(limit)
		if u := r.m.Usage(); u.Lowered != "" || u.Quota != lowered.Quota {
			t.Errorf("%s: with the named limit, the usage is %+v", reason, u)
		}
		c.remedy(r)
		r.mustSetQuota(wanted)
		r.expect("the quota after the remedy", fmt.Sprint(r.m.Usage().Quota), fmt.Sprint(wanted))
	}
}

// A raised quota changes no other limit, except in the logs of earlier versions. The upgrade leaves room for the code.
func TestRaisedQuotaAddsNoMemory(t *testing.T) {
	const room = 64 << 20
	others := func(r *rig) string {
		memory := r.m.Memory()
		limits := fmt.Sprint(memory.CallBytes, memory.MessageBytes, memory.CallBytesMax, r.m.limits.packingThreshold, r.m.Usage().WriteLimit)
		for _, h := range memory.Holders[1:] {
			limits += fmt.Sprint(" ", h.Limit)
		}
		return limits
	}
	r := newRowsRig(t, unboundedVersion)
	r.set(command.DerivedQuota, room)
	byDefault := others(r)
	r.mustSetQuota(8 * room)
	r.expectPart("the hidden setting", r.set(command.DiskQuota, room), "no setting")
	if others(r) == byDefault {
		t.Errorf("version %d keeps the limits %s", unboundedVersion, byDefault)
	}
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.expect("the limits after the upgrade", others(r), byDefault)
	r.mustSetQuota(4 * room)
	r.expect("the limits after a change", others(r), byDefault)
}

// Cold data fills eight rooms, and pinned data one. Neither can be traded for more pinned data, and deletions always work.
func TestPinnedBytesLowerTheQuota(t *testing.T) {
	for what, pin := range map[string]string{
		"long strings": `for i = 1, 3 do data.other[#data.other + 1] = ("x"):rep(3000) end`,
		"long keys":    `for i = 1, 40 do data.other[("%04d%04d"):format(..., i):rep(20)] = true end`,
		"large tables": `for i = 1, 3 do data.other[#data.other + 1] = {("x"):rep(1500), ("y"):rep(1500)} end`,
		"tiny entries": `for i = 1, 130 do data.other[-130 * ... - i] = true end`,
	} {
		r := newSpillingRig(t, spillingOptions(), textsScript("", ""))
		r.addTexts(3400)
		r.untilFull(`data:add(1)`)
		if u := r.m.Usage(); !u.Spilled || u.Bytes < 63*tinyRoom/8 || u.Bytes > u.Quota || u.Lowered != "" {
			t.Fatalf("full of texts: %+v", u)
		}
		const remove = ` for i = 1, 10 do data.rows["key" .. 100000 + 10 * ... + i] = nil end`
		if trades, refusal := r.untilFull(pin + remove); trades > 0 || !strings.Contains(refusal, "state_bytes can't give more") {
			t.Errorf("%s: %d trades succeed, and then: %s", what, trades, refusal)
		}
		r.mustExec(`data.rows = {}`)
		r.untilFull(pin)
		u := r.m.Usage()
		if resident := u.Pinned + (u.Bytes-u.Pinned)/quota.ColdRatio; u.Lowered == "" || u.Bytes > u.Quota || resident > tinyRoom*4/3 {
			t.Errorf("full of %s: %+v", what, u)
		}
	}
}

// After the voters have lost memory, the state far exceeds what they hold. It can't grow or pin more, but every
// single update and deletion works, although some raise the pinned bytes of the table, and a timer can set itself again.
func TestOverloadedStateCanShrink(t *testing.T) {
	r := newSpillingRig(t, spillingOptions(), textsScript("", `function D.replicated:again() self.count = self.count + 1 after(1, "again") end`))
	for n := range 10 {
		r.exec(`for i = 1000 * ... + 1, 1000 * ... + 1000 do data.other[-i] = i % 100 == 0 and ("x"):rep(2000) end`, n)
	}
	r.addTexts(1000)
	r.call("data", "again")
	writeLimit := r.m.Usage().WriteLimit
	r.set(command.DerivedQuota, tinyRoom/8)
	if u := r.m.Usage(); u.Quota != tinyRoom || u.Lowered == "" || u.WriteLimit >= writeLimit {
		t.Fatalf("with less memory: %+v", u)
	}
	r.mustRefuse(command.AppendExec(nil, `data:add(1)`, args()), "state quota exceeded")
	r.mustRefuse(command.AppendExec(nil, `data.rows.key100001.text, data.rows.key100002, data.rows.key100003 = ("x"):rep(2500)`, args()), "state quota exceeded")
	r.mustExec(`data.rows.key100001.text = data.rows.key100002.text`)
	for i := 100; i <= 10_000; i += 200 {
		r.mustExec(fmt.Sprintf(`data.other[-%d] = nil`, i))
		r.mustExec(fmt.Sprintf(`data.other[-%d] = "short"`, i+100))
	}
	r.runFor(3000)
	r.expect("the timer's calls", r.field("data", "count"), "1004")
}

// A job's reservation pins its timer, which lowers the quota by seven times as much. A full queue still serves
// as many workers as under the default quota.
func TestFullSpilledQueueDrains(t *testing.T) {
	r := newSpillingRig(t, spillingOptions(), textsScript("", `function D.replicated:take()
  local key, row = next(self.rows)
  self.rows[key], self.other[key] = nil, row
  after(60, "add", 0)
end`))
	r.addTexts(3400)
	r.untilFull(`data:add(1)`)
	if taken, _ := r.untilFull(`data:take()`); taken < 200 || taken > 1000 {
		t.Errorf("%d jobs were reserved", taken)
	}
}

// At the edge of a quota that pinned bytes lower, a dry run has the result of the real call, to the byte.
func TestDryRunPredictsPinnedBytes(t *testing.T) {
	r := newSpillingRig(t, spillingOptions(), textsScript("", `function D.replicated:later() after(60, "add", 0) end`))
	r.mustExec(`data.other = {long = ("x"):rep(5000), nested = {{("y"):rep(3000)}, {}}, [("k"):rep(300)] = {}, edge = {("z"):rep(1800)}}`)
	r.addTexts(3200)
	r.untilFull(`data:add(1)`)
	const free = `data.rows.key100001, data.rows.key100002, data.rows.key100003, data.rows.key100004 = nil `
	refused := 0
	for _, chunk := range []string{
		free + `data.new = ("x"):rep(2000)`,
		free + `data.new = ("x"):rep(2100)`,
		free + `data.new = {{("x"):rep(1100), ("x"):rep(1100)}}`,
		free + `for i = 1, 9 do data.other[("k"):rep(128 + i)] = {} end`,
		free + `data.other.edge[2] = ("x"):rep(400)`,
		free + `table.insert(data.other.nested, 1, ("x"):rep(2100))`,
		free + `pcall(function() data.new = ("x"):rep(2100) error("no") end) data.new = 1`,
		free + `data:later() data:later()`,
		`data.other.long, data.new = nil, ("x"):rep(4900)`,
		`data.other.long, data.new = nil, ("x"):rep(9000)`,
		`data.moved, data.other = data.other.nested, nil data:add(30)`,
		`data.moved, data.other = data.other.nested, nil data:add(90)`,
	} {
		real := decodeResult(t, r.m.DryRun(command.AppendExec(nil, chunk, args()), r.clock, nil))
		_, predicted, err := command.DecodeDryRun(r.query(command.AppendExecQuery(nil, command.ExecDryRun, chunk, args())).Values)
		if err != nil || show(predicted) != show(real) {
			t.Errorf("%s:\ngot  %s, %v\nwant %s", chunk, show(predicted), err, show(real))
		}
		if overQuota(real) {
			refused++
		}
	}
	r.expect("the refused chunks", fmt.Sprint(refused), "8")
}

// An index build, a load and a failed timer see the quota that pinned bytes have lowered, and not the setting.
func TestPlansUseTheRealQuota(t *testing.T) {
	source := newSpillingRig(t, Options{}, textsScript("", ""))
	source.addTexts(1500)
	backup := source.extract("data")
	backup.plan.Replace = true

	r := newSpillingRig(t, spillingOptions(), textsScript("", ""))
	r.addTexts(500)
	r.mustDeploy("ballast.lua", `object "ballast"`)
	r.untilFull(`ballast[... + 1] = ("x"):rep(3000)`)
	const advice = "state_bytes can't give more than"
	r.mustRefuse(backup.begin(), advice)
	r.failsForGood(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "data.lua", Source: textsScript(`indexes = {rows = {by_id = {"id"}}}`, "")}}), advice)
	if room := r.m.meter.room(); room > 8*3500 {
		t.Errorf("waiting timers see %d free bytes", room)
	}
}

// The load of a spilled state's backup into a new cluster names the setting that makes it fit.
func TestLoadOfASpilledState(t *testing.T) {
	source := newSpillingRig(t, spillingOptions(), textsScript("", ""))
	source.addTexts(2000)
	backup := source.extract("data")
	backup.plan.Replace = true

	r := newSpillingRig(t, spillingOptions(), textsScript("", ""))
	r.mustSetQuota(0)
	r.mustRefuse(backup.begin(), "raise the setting state_bytes")
	r.mustSetQuota(5 * tinyRoom)
	r.loadAll(backup)
	r.expect("the last row", r.field("data", "rows", "key102000", "id"), "2000")
	if !r.m.Usage().Spilled || r.m.Weight() > tinyRoom*17/16 {
		t.Errorf("the weight is %d, and the usage %+v", r.m.Weight(), r.m.Usage())
	}
}
