package luafsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A purse is a version of the script for the object "purse", which begins with 60 rows.
type purse struct {
	version int
	convert string // the entries of convert.rows
	migrate string // the body; empty for no migrate
	options string // further ones, each after a comma
	indexes string // further ones, likewise
	class   string // the type of a row; empty for no schema
}

const (
	inCents    = `[2] = function(row) row.cents, row.euros = row.euros * 100, nil return row end`
	addFive    = `[3] = function(row) row.cents = row.cents + 5 return row end`
	converting = command.Building + " (" + command.Converting
)

var centsPurse = purse{version: 2, convert: inCents}

// purseThat has version 2, and a function with the given body.
func purseThat(body string) purse {
	return purse{version: 2, convert: "[2] = function(row, id) " + body + " end"}
}

func (p purse) script() command.Script {
	var class, migrate string
	if p.convert != "" {
		p.options += ", convert = {rows = {" + p.convert + "}}"
	}
	if p.class != "" {
		class = "---@class Purse\n---@field rows table<integer, " + p.class + ">\n"
		p.options += `, schema = "Purse"`
	}
	if p.migrate != "" {
		migrate = "function P:migrate(from) " + p.migrate + " end"
	}
	return command.Script{Name: "purse.lua", Source: fmt.Sprintf(`%slocal P = object("purse", {version = %d%s,
  indexes = {rows = {owner = {"owner", unique = true}%s}}})
function P:init()
  self.rows = {}
  for id = 1, 60 do self.rows[id] = {owner = "u" .. id, euros = id} end
end
---@param id integer
function P.replicated:add(id) self.rows[id].euros = self.rows[id].euros + 1 end
---@private
---@param id integer
function P.replicated:ring(id) self.rows[id] = nil end
%s`, class, cmp.Or(p.version, 1), p.options, p.indexes, migrate)}
}

func (p purse) deploy() []byte { return command.AppendDeploy(nil, 0, 0, []command.Script{p.script()}) }

// newPurseRig has the given first version, which takes about ten steps to convert.
func newPurseRig(t *testing.T, first purse) *rig {
	shortBuildSteps(t, 1000)
	r := newRig(t)
	r.clock = presentMs
	r.mustApply(first.deploy())
	return r
}

// repeat applies a deploy or a load's commit until it no longer has to wait, and returns its result.
func (r *rig) repeat(cmd []byte) string {
	r.t.Helper()
	for {
		got := r.cmd(cmd)
		r.finishBuilds()
		if !strings.Contains(got, command.Building) {
			return got
		}
	}
}

// checkShadows returns an error unless each shadow belongs to a stage, and has the right indexes. It returns their keys.
func checkShadows(m *Machine) (keys []string, err error) {
	for _, name := range indexKeys(m.store.Section(sectionShadows), "") {
		if !m.builds.isShadowed(m.builds.stages(), name) {
			return nil, fmt.Errorf("no stage needs the shadows of %s", name)
		}
		o := m.roots.named(name)
		s, staged := stagedFor(m.builds.stages(), o)
		p, err := m.stagedProgram(s)
		if err != nil {
			return nil, err
		}
		for _, table := range staged.converted {
			for _, ix := range p.indexesOn(o, table) {
				shadow := m.shadowOf(o)
				keys = append(keys, ix.key(shadow))
				if err := checkIndex(p.x, p.x.stored(shadow, ix), m.shadowRows(o, table) != nil); err != nil {
					return nil, fmt.Errorf("%s %w", ix.key(shadow), err)
				}
			}
		}
	}
	return keys, nil
}

// Writes of every kind meet a conversion at every point, and so do restores. The result is that of converting the last
// rows at once.
func TestConversionFollowsRandomWrites(t *testing.T) {
	const deep = `{a = {b = {c = {d = {e = {f = {g = {h = {i = {j = {n = 0}}}}}}}}}}}`
	writes := []string{
		`if rows[id] then rows[id].euros = rows[id].euros + 1 end`,
		`rows[id] = nil`,
		`rows[id] = {owner = "n" .. index(), euros = id, deep = ` + deep + `}`,
		`for _, row in pairs(rows) do if row.deep then row.deep.a.b.c.d.e.f.g.h.i.j.n = index() end end`,
		`local row = rows[id] rows[id] = nil rows[id + 100] = row if row then row.euros = 0 end`,
		`if #rows > 1 then table.remove(rows, 1) rows[1].euros = id end`,
		`pcall(function() rows[id] = {euros = "wrong"} error("no") end)`,
		`rows[id] = {euros = "wrong"} error("no")`,
		`o.rows = copy(rows)`,
		`o.rows = nil o.rows = {[id] = {owner = "only", euros = 1}}`,
	}
	next := centsPurse
	next.indexes = `, amount = {"cents"}`
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := newPurseRig(t, purse{})
		r.mustDeploy("want.lua", `object "want"`)
		r.mustApply(command.AppendCreate(nil, 0, 0, "acme", "purse"))
		r.mustRefuse(next.deploy(), converting)
		r.mustApply(command.AppendCreate(nil, 0, 0, "abel", "purse")) // the build has passed this name
		objects := []string{"abel", "acme", "purse"}
		for i := 0; r.m.Building() || i%20 > 0; i++ {
			write := writes[rng.IntN(len(writes)-2)]
			if rng.IntN(20) == 0 {
				write = writes[len(writes)-1-rng.IntN(2)]
			}
			r.exec(fmt.Sprintf("local o, id = %s, %d local rows = o.rows %s", objects[rng.IntN(3)], 1+rng.IntN(70), write))
			if i%2 == 0 {
				r.apply(command.AppendTick(nil))
			}
			if i%15 == 0 {
				r.m = restored(t, r.m)
			}
			if err := checkIndexes(r.m); err != nil {
				t.Fatalf("seed %d, after %s: %v", seed, write, err)
			}
		}
		for _, o := range objects {
			r.mustExec(fmt.Sprintf(`want.%s = copy(%[1]s.rows) for _, row in pairs(want.%[1]s) do row.cents, row.euros = row.euros * 100, nil end`, o))
		}
		r.expectPart("the report", r.mustApply(next.deploy()), "purse: converts rows")
		r.finishBuilds()
		for _, o := range objects {
			r.expect(fmt.Sprintf("with seed %d, whether %s has the right rows", seed, o), r.exec(fmt.Sprintf(`return table.equal(want.%s, %[1]s.rows)`, o)), "true")
		}
	}
}

// A call has the same result and charges beside a conversion.
func TestConversionChargesNoCall(t *testing.T) {
	r, plain := newPurseRig(t, purse{}), newPurseRig(t, purse{})
	r.buildFor(centsPurse.deploy())
	call := command.AppendCall(nil, 0, 0, "purse", "add", args(7))
	got, charged := r.applyCharged(call)
	want, wantCharged := plain.applyCharged(call)
	if show(got[0]) != show(want[0]) || charged != wantCharged {
		t.Errorf("got %s for %v, want %s for %v", show(got[0]), charged, show(want[0]), wantCharged)
	}
}

func TestFailedConversionChangesNothing(t *testing.T) {
	const late = "if id == 55 then %s end return row"
	for body, want := range map[string]string{
		`error("odd")`:              "purse.rows[55] can't be converted to version 2: purse.lua:3: odd",
		`return nil`:                "it must return the row",
		`return nil, "why"`:         `the function returned nil, "why"`,
		`while true do end`:         "purse.rows[55] can't be converted to version 2: purse.lua:3: instruction limit",
		`row.euros = "x"`:           "after convert, purse.rows[55].euros",
		`row.euros = print`:         "purse.rows[55]",
		`row.owner = "u3"`:          "rows 3 and 55",
		`row.due = 60`:              "purse.rows[55] can't be converted to version 2: purse.rows[*].due fires ring, so it must be a Unix time",
		`row.euros = purse.rows[1]`: "purse is not available in convert",
		`now()`:                     "now is not available in convert",
		`pcall(random)`:             "random is not available in convert",
		`caller()`:                  "caller is not available in convert",
		`after(1, "add", 1)`:        "after is not available in convert",
		`emit("x")`:                 "emit is not available in convert",
	} {
		t.Run(body, func(t *testing.T) {
			r := newPurseRig(t, purse{})
			before := r.m.Usage()
			next := purseThat(fmt.Sprintf(late, body))
			next.class = "{owner: string, euros: number, due?: number}"
			next.indexes = `, due = {"due", fire = "ring"}`
			r.expectPart("the error", r.repeat(next.deploy()), want)
			r.expect("the usage", fmt.Sprint(r.m.Usage()), fmt.Sprint(before))
			r.expectPart("a corrected deploy", r.repeat(centsPurse.deploy()), "converts rows")
			r.expect("a row", r.exec(`return purse.rows[55].cents`), "5500")
		})
	}
}

// A call succeeds even if its rows can't be converted. The deploy fails instead.
func TestCallCanFailAConversion(t *testing.T) {
	for write, want := range map[string]string{
		`purse.rows[3].euros = nil`:                        "purse.rows[3] can't be converted",
		`for id = 1, 60 do purse.rows[id].slow = true end`: "changed more of purse.rows than its conversion can follow",
		`purse.text = ("x"):rep(195000)`:                   "state quota exceeded",
	} {
		r := newPurseRig(t, purse{})
		r.set("instructions", 20_000)
		r.set(settingQuota, float64(r.m.Usage().Bytes+200_000))
		next := purseThat(`for _ = 1, row.slow and 10000 or 0 do end return {cents = row.euros * 100}`)
		r.buildFor(next.deploy())
		r.mustExec(write)
		r.failsForGood(next.deploy(), want)
		r.finishBuilds()
	}
}

func TestMalformedConvertOption(t *testing.T) {
	for option, want := range map[string]string{
		`5`:                               "write convert as",
		`{rows = function() end}`:         "write convert as",
		`{rows = {function() end}}`:       "write convert as",
		`{rows = {[2] = tostring}}`:       "write convert as",
		`{rows = {[3] = function() end}}`: "has a function for version 3, but the object has version 2",
	} {
		r := newRig(t)
		r.expectPart(option, show(r.deploy("t.lua", `object("t", {version = 2, convert = `+option+`})`)), want)
	}
}

// What migrate writes to the converted rows reaches their indexes, and is checked.
func TestMigrateAfterConversion(t *testing.T) {
	for body, want := range map[string]string{
		`self.rows[7].cents, self.rows[8], self.rows[99] = 1, nil, {owner = "new", cents = 1}`: "converts rows",
		`self.rows[7].owner = "u8"`: "rows 7 and 8",
		`self.rows[7].cents = "x"`:  "purse.rows[7].cents",
	} {
		r := newPurseRig(t, purse{})
		next := purse{version: 2, convert: inCents, migrate: body, indexes: `, amount = {"cents"}`, class: "{owner: string, cents: integer}"}
		r.expectPart(body, r.repeat(next.deploy()), want)
		if want == "converts rows" {
			r.expect("the rows with one cent", r.exec(`return table.with_index(purse, "amount"):where(1):count()`), "2")
		}
	}
}

// A deploy, a load and a load's trial agree on whether version 2 may be skipped.
func TestSkippedVersionsRunInOrder(t *testing.T) {
	const (
		both    = inCents + ", " + addFive
		writes  = "because migrate writes to rows"
		missing = "would run before migrate's part for version 2"
	)
	for name, c := range map[string]struct {
		next    purse
		refusal string
	}{
		"no migrate":         {purse{convert: both}, ""},
		"migrate reads":      {purse{convert: both, migrate: `self.sum = self.rows[7].cents self.rows = self.rows or {}`}, ""},
		"no later function":  {purse{convert: inCents, migrate: `self.rows[7].cents = self.rows[7].cents + 5`}, ""},
		"a missing function": {purse{convert: addFive, migrate: `self.x = 1`}, missing},
		"a changed row":      {purse{convert: both, migrate: `self.rows[7].cents = 0`}, writes},
		"an added row":       {purse{convert: both, migrate: `self.rows[99] = {cents = 0}`}, writes},
		"a replaced table":   {purse{convert: both, migrate: `self.rows = {}`}, writes},
		"a first step":       {purse{convert: both, migrate: `self.rows[7].cents = 0`, options: ", stepwise = true"}, writes},
	} {
		t.Run(name, func(t *testing.T) {
			c.next.version = 3
			r, to := newPurseRig(t, purse{}), newPurseRig(t, c.next)
			backup := r.extract("purse")
			deployed := r.repeat(c.next.deploy())
			loaded := to.cmd(backup.begin())
			if c.refusal != missing {
				to.stage(backup)
				loaded = to.repeat(backup.commit())
			}
			target := command.LoadTarget{Scripts: to.m.code.scripts}
			_, tried := TryLoad(target, backup.plan, &backup.pages, Options{}, func() error { return nil })
			if c.refusal != "" {
				r.expectPart("the deploy", deployed, c.refusal)
				r.expectPart("the load", loaded, c.refusal)
				r.expectPart("its trial", fmt.Sprint(tried), c.refusal)
				r.expect("the old row", r.exec(`return purse.rows[7].euros`), "7")
				return
			}
			r.expect("the trial's error", fmt.Sprint(tried), "<nil>")
			r.expect("the row after "+deployed, r.exec(`return purse.rows[7].cents`), "705")
			r.expect("the row after "+loaded, to.exec(`return purse.rows[7].cents`), "705")
		})
	}
}

// The advice of the refusal works: the same script is accepted from the version in between.
func TestVersionsInTurn(t *testing.T) {
	r := newPurseRig(t, purse{})
	last := purse{version: 3, convert: inCents + ", " + addFive, migrate: `self.rows[7].cents = self.rows[7].cents * 2`}
	r.expectPart("the refusal", r.repeat(last.deploy()), "deploy the versions in turn")
	r.repeat(centsPurse.deploy())
	r.repeat(last.deploy())
	r.expect("the row", r.exec(`return purse.rows[7].cents`), "1410")
}

// A later step can't be refused any more, so it halts.
func TestStepAfterSkippedConversionHalts(t *testing.T) {
	r := newPurseRig(t, purse{})
	next := purse{version: 3, convert: inCents + ", " + addFive, options: ", stepwise = true",
		migrate: `if not self.begun then self.begun = true return true end self.rows[7].cents = 0`}
	r.repeat(next.deploy())
	r.finishMigrations()
	r.expectPart("the migrations", fmt.Sprint(r.migrations()), "because migrate writes to rows")
	r.mustRefuse(purse{version: 4, convert: `[4] = function(row) return row end`}.deploy(), "can't be converted until that has finished")
}

func TestConversionOfDeadlines(t *testing.T) {
	const fires = `, due = {"due", fire = "ring"}`
	shifting := func(seconds string) purse {
		next := purseThat(`if type(row.due) == "number" then row.due = row.due + ` + seconds + ` end return row`)
		next.indexes = fires
		return next
	}
	newRig := func(t *testing.T) *rig {
		r := newPurseRig(t, purse{})
		r.mustExec(`purse.rows[1].due = "never" for id = 51, 53 do purse.rows[id].due = now() + 100 end`)
		r.repeat(purse{indexes: fires}.deploy())
		return r
	}
	t.Run("overdue rows are a risk", func(t *testing.T) {
		r, next := newRig(t), shifting("-200")
		if report := r.dryReport(next.script()); strings.Contains(report, "overdue") {
			t.Errorf("before the rows are converted, the report is %s", report)
		}
		const risk = "makes overdue (3); to spare some, let convert clear their due"
		r.expectPart("the report on a copy", r.reportOnCopy(next.script()), risk)
		r.buildFor(next.deploy())
		r.expectPart("the last attempt's report", r.dryReport(next.script()), risk)
	})
	t.Run("rows fire at their new time", func(t *testing.T) {
		r := newRig(t)
		r.repeat(shifting("100").deploy())
		r.runFor(150_000)
		r.expect("the rows before it", r.exec(`return table.size(purse.rows), purse.rows[1].due`), "60 never")
		r.runFor(100_000)
		r.expect("the rows after it", r.exec(`return table.size(purse.rows)`), "57")
	})
	t.Run("a held object stays held", func(t *testing.T) {
		r := newRig(t)
		backup := r.extract("purse")
		r.runFor(200_000)
		r.stage(backup)
		r.expectPart("the load", r.repeat(backup.commit()), command.HoldsObjects)
		next := purseThat(`row.at, row.due = tonumber(row.due), nil return row`)
		next.indexes = `, at = {"at", fire = "ring"}`
		r.expectPart("the deploy", r.repeat(next.deploy()), "converts rows")
		r.runFor(200_000)
		r.expect("the held rows", r.exec(`return table.size(purse.rows)`), "60")
		r.endHold("purse")
		r.runFor(1000)
		r.expect("the rows after the hold", r.exec(`return table.size(purse.rows)`), "57")
	})
}

// bytesIn returns the size that a refusal advises.
func bytesIn(t *testing.T, refusal string) float64 {
	t.Helper()
	found := regexp.MustCompile(`(\d+) bytes; `).FindStringSubmatch(refusal)
	if found == nil {
		t.Fatalf("got %q, want a refusal that names a size", refusal)
	}
	bytes, _ := strconv.ParseFloat(found[1], 64)
	return bytes
}

// The dry run predicts the refusal, which names a quota with which the deploy succeeds.
func TestConversionWithoutRoom(t *testing.T) {
	r := newPurseRig(t, purse{})
	r.mustExec(`for id = 61, 600 do purse.rows[id] = {owner = "u" .. id, euros = id} end`)
	before := r.m.Usage().Bytes
	r.set(settingQuota, float64(before*3/2))
	r.expectPart("the dry run", r.dryReport(centsPurse.script()), "both copies of the converted tables don't fit")
	refusal := r.repeat(centsPurse.deploy())
	r.expectPart("the deploy", refusal, "state quota exceeded after")
	r.expect("the usage", fmt.Sprint(r.m.Usage().Bytes), fmt.Sprint(before))
	r.failsForGood(centsPurse.deploy(), "quota")

	r.set(settingQuota, bytesIn(t, refusal))
	trial, err := restored(t, r.m).TrySteps(command.TriedDeploy{Scripts: []command.Script{centsPurse.script()}, Clock: r.clock}, func() error { return nil })
	r.expectPart("the trial on a copy", fmt.Sprint(trial.Preview, err), "both copies of the converted tables fit")
	r.expectPart("the deploy", r.repeat(centsPurse.deploy()), "converts rows")
	r.set(settingQuota, float64(before*4))
	r.expectPart("a dry run with room", r.dryReport(purse{version: 3, convert: addFive}.script()), "both copies of the converted tables fit")
}

func TestConversionCountsItsProgram(t *testing.T) {
	const table = `local t = {} for i = 1, 6000 do t[i] = {i} end`
	r := newPurseRig(t, purse{})
	r.mustDeploy("large.lua", table)
	size := r.m.prog.size.bytes
	r.expect("the setting", r.set(settingCode, float64(size*3/2)), "")
	r.set(settingCode, bytesIn(t, r.cmd(centsPurse.deploy())))
	r.dryReport(purseThat(`return row`).script())
	r.expect("the programs after a dry run", fmt.Sprint(len(r.m.builds.staging.programs)), "0")
	r.buildFor(centsPurse.deploy())
	r.mustDeploy("hotfix.lua", `object "other"`) // it has the prior claim
	r.failsForGood(centsPurse.deploy(), "raise the setting code_bytes")
	if n := len(r.m.builds.staging.programs); n > 0 {
		t.Errorf("%d programs are still loaded", n)
	}
}

// A module that changes under a conversion would leave rows of two kinds.
func TestConversionFailsIfItsModuleChanges(t *testing.T) {
	r := newPurseRig(t, purse{})
	r.mustDeploy("rate.lua", `return {cents = 100}`)
	next := purseThat(`row.cents = row.euros * rate.cents return row`).script()
	next.Source = `local rate = require "rate" ` + next.Source
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{next})
	r.buildFor(deploy)
	r.mustDeploy("rate.lua", `return {cents = 1000}`)
	r.failsForGood(deploy, "deploy again")
	r.repeat(deploy)
	r.expect("a row", r.exec(`return purse.rows[1].cents`), "1000")
}

// Watches see nothing of a conversion until its switch, and then the rows as migrate has left them.
func TestWatchesSeeOnlyTheSwitch(t *testing.T) {
	shortBuildSteps(t, 1000)
	r := newWatchRig(t)
	r.mustApply(purse{}.deploy())
	r.watchPath("purse.rows.7")
	r.watchPath("purse.rows.8.euros")
	next := purse{version: 2, convert: inCents, migrate: `self.rows[7].cents = 1`}
	r.buildFor(next.deploy())
	r.expect("the changes before the switch", r.lastChanges(), "")
	r.mustApply(next.deploy())
	r.expect("the changes", r.lastChanges(), fmt.Sprintf("%d purse.rows.7[]={cents=1,owner=u7}; %[1]d purse.rows.8.euros[] gone", r.m.Index()))
}

func TestBuildsReportProgress(t *testing.T) {
	r := newPurseRig(t, purse{})
	r.mustRefuse(centsPurse.deploy(), converting)
	r.apply(command.AppendTick(nil))
	if builds := r.m.Builds(10); len(builds) != 1 || builds[0].Percent < 5 || builds[0].Percent > 50 {
		t.Errorf("after two steps, the builds are %v", builds)
	}
	r.finishBuilds()
	r.expect("the finished build", fmt.Sprint(r.m.Builds(10)), "[{purse true 100}]")
	r.mustApply(centsPurse.deploy())
	r.expect("the builds after the switch", fmt.Sprint(r.m.Builds(10)), "[]")
}

// Neither an erased row, a dropped instance nor an abandoned deploy leaves a copy behind.
func TestShadowsKeepNothingThatIsGone(t *testing.T) {
	r := newPurseRig(t, purse{})
	r.mustApply(command.AppendCreate(nil, 0, 0, "acme", "purse"))
	r.buildFor(centsPurse.deploy())
	r.mustExec(`purse.rows[7] = nil`)
	r.mustApply(command.AppendDrop(nil, 0, 0, "acme"))
	shadows := r.m.store.Section(sectionShadows)
	r.expect("the objects with shadows", fmt.Sprint(indexKeys(shadows, "")), "[purse]")
	if _, kept := state.TableOf(r.m.shadowRows(r.m.roots.named("purse"), "rows").Get(nil, lua.LNumber(7))); kept {
		t.Error("the shadow has an erased row")
	}
	r.runFor(2 * stageIdleMs)
	r.expect("the bytes of an abandoned conversion", fmt.Sprint(r.m.builds.shadowBytes()), "0")
}
