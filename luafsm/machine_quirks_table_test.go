package luafsm

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// quirkRows has a row for each quirk, in the order of package quirk. See quirkRow for the
// forms that a row can take, and run one with: go test ./luafsm -run TestQuirks/quirkName
var quirkRows = map[string]quirkRow{
	// Quirks of version 1.
	"quirkFewerSettings": {test: "TestDefaultQuotaIsNeverBelowExistingData"},
	"quirkFewerCommands": {
		run:     func(r *rig) string { return r.cmd(command.AppendDemoted(nil, 2, true)) },
		with:    "bad_argument: unreadable command: command kind 14 with 3 fields: unexpected type",
		without: "",
	},
	"quirkEveryInstance":     {test: "TestDeployReportFollowsPrototypes"},
	"quirkUnorderedSessions": {test: "TestOrderedSession"},
	"quirkSessionIsIndex":    {test: "TestVersion1IgnoresChosenSessionID"},
	"quirkRequestUnchecked": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", `local T = object "t" function T.replicated:echo(v) return v end`)
			session := r.openSession()
			r.mustApply(command.AppendIn(nil, command.AppendCall(nil, 0, 0, "t", "echo", args("first")), session, 1, 0))
			res := r.apply(command.AppendIn(nil, command.AppendCall(nil, 0, 0, "t", "echo", args("second")), session, 1, 0))[0]
			if res.Code != command.CodeOK {
				return res.Code.String()
			}
			return show(res)
		},
		with:    "first",
		without: "mismatch",
	},
	"quirkTailCallOwner": {
		run: func(r *rig) string {
			r.mustDeploy("u.lua", `local U = object "u"
function U.replicated:invoke(f) f() end
function U.replicated:ring() self.rung = true end`)
			r.deployAndRun(`local T = object "t"
function T.replicated:run() u:invoke(function() after(0, "ring") end) end
function T.replicated:ring() self.rung = true end`)
			r.tick()
			return "t: " + r.field("t", "rung") + ", u: " + r.field("u", "rung")
		},
		with:    "t: nil, u: true",
		without: "t: true, u: nil",
	},
	"quirkTimersLost": {test: "TestTimersOfDroppedObject"},
	"quirkNoLineage": {
		// Without a record, a new startup file may be an earlier source, so it is skipped.
		run: func(r *rig) string {
			r.deployScripts(scriptReturning("deployed"))
			r.mustApply(command.AppendUpgrade(nil, 3))
			r.mustApply(command.AppendStartup(nil, "n1", []command.Script{scriptReturning("offered")}))
			return show(r.call("t", "run"))
		},
		with:    "deployed",
		without: "offered",
	},
	"quirkNoSteps": {
		script:  `local T = object("t", {stepwise = true}) function T.replicated:run() return "ran" end`,
		with:    "script: t.lua:1: object t: unknown option 'stepwise'",
		without: "ran",
	},
	"quirkNoRemedies": {
		run:     func(r *rig) string { return r.deployAndRun(scriptWithBody(`while true do end`)).Message },
		with:    "t.lua:4: instruction limit reached",
		without: "t.lua:4: instruction limit reached; raise the setting instructions, or split the work into several calls",
	},
	"quirkNoOrderedAccess": {
		body:    `return type(table.range), type(table.size), type(table.equal)`,
		with:    "nil nil nil",
		without: "function function function",
	},
	"quirkNoModules":    {test: "TestRequireBeforeVersion2"},
	"quirkChargedHoles": {test: "TestHolesOutsideTheStateAreChargedInVersion1"},
	"quirkJSONRounds":   {test: "TestJSONKeepsValues"},
	"quirkNoTableForms": {test: "TestTablesKeepTheirForm"},

	// Quirks of version 2.
	"quirkDeletesTakeMemory": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", `local T = object "t"
function T:init() self.text = ("x"):rep(100000) end
function T.replicated:run() self.text = nil return "deleted" end`)
			r.set("call_bytes", 1<<16)
			return show(r.call("t", "run"))
		},
		with:    "budget: t.lua:3: memory limit of a call reached",
		without: "deleted",
	},
	"quirkGopherVM": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", scriptWithBody(`local n = 0 for i = 1, 100 do if i % 2 == 0 then n = n + i end end`))
			return r.formatCharge(command.AppendCall(nil, 0, 0, "t", "run", nil))
		},
		with:    "707 instructions, 0 bytes",
		without: "357 instructions, 0 bytes",
	},
	"quirkSharedStepSeed": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", `object "t" object("a", "t") object("b", "t")`)
			r.mustDeploy("t.lua", migratingScript(`self.drawn = random()`)+` object("a", "t") object("b", "t")`)
			r.applyTicks(1)
			return fmt.Sprint("same number: ", r.field("a", "drawn") == r.field("b", "drawn"))
		},
		with:    "same number: true",
		without: "same number: false",
	},
	"quirkStepsSeeMigrating": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", `object "t" object "a"`)
			return show(r.deploy("t.lua", migratingScript(`return 1`)+`
local A = object("a", {version = 2})
function A:migrate() self.n = t.n end`))
		},
		with:    "a: version 1 to 2 t: version 1 to 2 objects left: 1, migrating in steps",
		without: "bad_argument: a uses t in init or migrate, but this deploy migrates t in steps; deploy t first, and a when that migration has finished",
	},
	"quirkStepsFirst": {
		run: func(r *rig) string {
			r.mustDeploy("u.lua", `local U = object "u"
function U:init() after(0, "ring") end
function U.replicated:ring() self.rung = true end`)
			r.migrateInSteps(`return 1`)
			r.applyTicks(2)
			return "rung: " + r.field("u", "rung")
		},
		with:    "rung: nil",
		without: "rung: true",
	},
	"quirkNoWaits": {
		// The timer needs t, whose migration ends. That of z never does.
		run: func(r *rig) string {
			r.mustDeploy("u.lua", `local U = object "u"
function U:init() after(0, "ring") end
function U.replicated:ring() self.rung = not t.n end`)
			r.mustDeploy("z.lua", `object "z"`)
			r.mustDeploy("z.lua", `local Z = object("z", {version = 2, stepwise = true}) function Z:migrate() return 1 end`)
			r.migrateInSteps(`if cursor ~= 3 then return (cursor or 0) + 1 end`)
			for range 6 {
				r.apply(command.AppendTick(nil), command.AppendTick(nil))
			}
			return "rung: " + r.field("u", "rung")
		},
		with:    "rung: nil",
		without: "rung: true",
	},
	"quirkHaltedStays": {
		run: func(r *rig) string {
			r.migrateInSteps(`assert(not cursor) return 1`)
			r.applyTicks(1)
			r.mustDeploy("u.lua", `object "u"`)
			running, halted := r.m.Migrations()
			return fmt.Sprintf("%d running, %d halted", running, halted)
		},
		with:    "0 running, 1 halted",
		without: "1 running, 0 halted",
	},
	"quirkRetryUnchecked": {
		run: func(r *rig) string {
			r.deployAndRun(`local T = object "t"
function T.replicated:run() after(0, "fail", ("x"):rep(10000)) end
function T.replicated:fail() error("no") end`)
			r.tick()
			r.fillQuota()
			res := r.apply(command.AppendTimers(nil, command.RetryTimers, 0))[0]
			return res.Code.String() + "; " + r.timerCounts()
		},
		with:    "ok; 1 pending, 0 failed, 0 evicted",
		without: "budget; 0 pending, 1 failed, 0 evicted",
	},
	"quirkRemovedKeys": {test: "TestRemovedKeyIsForgotten"},
	"quirkStaleRemedy": {
		// The last instructions of the deploy are those of its commit. The node's last command was a call.
		run: func(r *rig) string {
			large := command.Script{Name: "u.lua", Source: `local U = object "u"
function U:init() local rows = {} for i = 1, 2000 do rows[i] = {} end self.rows = rows end`}
			needed := rigAt(r.t, r.m.Version()).deployCharge(large)
			r.deployAndRun(scriptWithBody(""))
			r.set("deploy_instructions", float64(needed-1))
			return r.deploy(large.Name, large.Source).Message
		},
		with:    "instruction limit reached; raise the setting instructions, or split the work into several calls",
		without: "instruction limit reached; raise the setting deploy_instructions, or migrate in steps with the option stepwise",
	},
	"quirkReplacedScriptsCount": {test: "TestReplacedScriptsCountOnce"},
	"quirkFixedBounds":          {test: "TestUsersAreBoundedInBytes"},
	"quirkNoStrict": {
		script:  `local T = object("t", {strict = true}) function T.replicated:run() return "ran" end`,
		with:    "script: t.lua:1: object t: unknown option 'strict'",
		without: "ran",
	},
	"quirkNoOwnName": {
		body:    `return object(self)`,
		with:    "script: t.lua:4: object: objects are defined when the script is loaded, not by methods",
		without: "t",
	},
	"quirkNoMethodGrants":  {test: "TestVersion3FeaturesAcrossUpgrade"},
	"quirkNoDeployHistory": {test: "TestVersion3FeaturesAcrossUpgrade"},

	// Quirks of version 3.
	"quirkOffersOutliveRollback": {test: "TestStartupNeverUndoesADeploy"},
	"quirkNoRollbackRecord": {
		run: func(r *rig) string {
			r.deployScripts(scriptReturning("first"))
			r.deployScripts(scriptReturning("second"))
			r.deployScripts(scriptReturning("first"))
			return r.dryReport(scriptReturning("second"))
		},
		with:    "",
		without: "t.lua: reinstates the source that was rolled back at index 4",
	},
	"quirkInitByName": {test: "TestInitRunsBeforeFirstUse"},
	"quirkNoHeadroom": {
		// The line shows which of the two calls overflows the stack.
		body: `local function descend()
string.upper("x")
descend()
end
descend()`,
		with:    "budget: t.lua:5: stack overflow",
		without: "budget: t.lua:6: stack overflow",
	},
	"quirkInternalLevels": {
		body:    `return select(2, pcall(function() error("no", 3) end))`,
		with:    "no",
		without: "t.lua:4: no",
	},
	"quirkCallableNotTail": {
		body: `local countdown = setmetatable({}, {__call = function(f, n) if n == 0 then return "done" end return f(n - 1) end})
return countdown(1000)`,
		with:    "budget: t.lua:4: stack overflow",
		without: "done",
	},
	"quirkHandlerAlwaysCalled": {
		body:    `return type(setmetatable({}, {__index = "text"}).len)`,
		with:    "script: t.lua:4: attempt to call a string value",
		without: "function",
	},
	"quirkSpentIterators":        {test: "TestPairsServesASecondLoop"},
	"quirkRandomOutsideInterval": {test: "TestRandomStaysInItsInterval"},
	"quirkUnnamedMethods": {
		run:     func(r *rig) string { return r.deployAndRun(scriptWithBody(`error("no")`)).Traceback },
		with:    "t.lua:4: in function at line 3",
		without: "t.lua:4: in function run",
	},
	"quirkPermissionWording":    {test: "TestActingInEarlierVersions"},
	"quirkUncheckedPermissions": {test: "TestUsersOfEarlierVersions"},
	"quirkLenientAnnotations":   {test: "TestAnnotationRulesLastUntilADeploy"},
	"quirkNoActing":             {test: "TestActingInEarlierVersions"},
	"quirkPermissionsNeedKeys":  {test: "TestActingInEarlierVersions"},
	"quirkGivenUpForgotten": {
		run: func(r *rig) string {
			r.migrateInSteps(`if cursor then return nil, "bad row" end return 1`)
			r.applyTicks(1)
			v := r.m.Publish()
			defer v.Release()
			return v.givenUpWarning()
		},
		with:    "",
		without: `t:migrate returned nil, "bad row", which does not make it fail; call error instead`,
	},

	// Quirks of version 4.
	"quirkGuessedAnnotations": {test: "TestVersion4Annotations"},
	"quirkRollbackIsNewSource": {
		run:     func(r *rig) string { return rulesAfterReturning(r.t, 3, r.m.Version()) },
		with:    "the rules of version 4",
		without: "the rules of version 3",
	},
	"quirkCyclesRejected": {test: "TestMigrationsReadEachOther"},
	"quirkUnchangedCharged": {
		run: func(r *rig) string {
			r.deployScripts(scriptReturning("same"))
			return r.formatCharge(command.AppendDeploy(nil, 0, 0, []command.Script{scriptReturning("same")}))
		},
		with:    "1210 instructions, 256 bytes",
		without: "17 instructions, 256 bytes",
	},
	"quirkSessionsOfWholeLogin": {
		run: func(r *rig) string {
			r.deployScripts(scriptReturning("ran"))
			session := command.OpenedSession(r.apply(command.Sender{As: "anna"}.Append(nil, command.AppendOpen(nil)))[0])
			call := command.AppendIn(nil, command.AppendCall(nil, 0, 0, "t", "run", nil), session, 1, 0)
			return r.apply(command.Sender{As: "bob"}.Append(nil, call))[0].Code.String()
		},
		with:    "ok",
		without: "session",
	},
	"quirkOwnSessionsEvicted": {test: "TestLargestOwnerLosesSessions"},

	// Quirks of version 5.
	"quirkPrivateLocalRejected": {test: "TestVersion5Annotations"},
	"quirkNoHeldQuota": {
		run: func(r *rig) string {
			return r.apply(command.AppendSetting(nil, 0, 0, command.HeldQuota, 1))[0].Code.String()
		},
		with:    "bad_argument",
		without: "ok",
	},

	// Quirks of version 6.
	"quirkEventsLinger":     {test: "TestNoEventsDiscardsRetainedOnes"},
	"quirkNoOverdraft":      {test: "TestOverdraftBeginsWithUpgrade"},
	"quirkNoRecordDiscount": {test: "TestRecordsCountByTheMachineVersion"},

	// Quirks of version 7.
	"quirkFewFailedTimers": {test: "TestFailedTimersAreFewInVersion7"},
	"quirkOnlyASCIISpaces": {test: "TestDeployedScriptsKeepTheirSpaces"},

	// Quirks of version 8.
	"quirkNoRestoredTimers": {test: "TestVersion8RestoresNoTimer"},
	"quirkLoadEvicts":       {test: "TestLoadKeepsFailedTimers"},
	"quirkRetryByID":        {test: "TestRetryOfAllKeepsTheOrderOfDeadlines"},
	"quirkNoLateTimers":     {test: "TestPeriodicJobCatchesUp"},

	// Quirks of version 9.
	"quirkEscapedLiterals": {test: "TestTypeErrorsShowLiterals"},
	"quirkUnorderedEdges":  {test: "TestTwoFaultsOfOneAssignment"},
	"quirkNoPacking":       {test: "TestQuotaHoldsThreeTimesTheRecords"},
	"quirkUnlimitedWrites": {test: "TestWriteLimitOfSmallVoters"},

	// Quirks of version 10.
	"quirkUnnamedHalts": {test: "TestHaltedObject"},
	"quirkNoPositions": {
		body:    `return type(table.range_size)`,
		with:    "nil",
		without: "function",
	},
	"quirkNoIndexes": {
		script: `local T = object("t", {indexes = {rows = {by_name = {"name"}}}})
function T.replicated:run() return type(table.with_index) end`,
		with:    "script: t.lua:1: object t: unknown option 'indexes'",
		without: "function",
	},
	"quirkUncappedReach":        {test: "TestVotersMemoryCapsTheRecordLimit"},
	"quirkShiftedTablesCharged": {test: "TestShiftsCostTheSameOncePacked"},
	"quirkLowQuotaUnpacked":     {test: "TestLowQuotaPacksTheState"},

	// Quirks of version 11.
	"quirkMigrationTables": {
		run: func(r *rig) string {
			r.migrateInSteps(`return 1`)
			_, isTable := state.TableOf(r.m.store.Section(sectionMigrating).GetString(nil, "t"))
			return fmt.Sprint("the record is a table: ", isTable)
		},
		with:    "the record is a table: true",
		without: "the record is a table: false",
	},
	"quirkInstancesAtOnce": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", `object "t"`)
			for i := range 100 {
				r.mustApply(command.AppendCreate(nil, 0, 0, fmt.Sprint("t", i), "t"))
			}
			return r.formatCharge(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "t.lua", Source: `local T = object("t", {version = 2}) function T:migrate() end`}}))
		},
		with:    "2607 instructions, 320 bytes",
		without: "1407 instructions, 320 bytes",
	},
	"quirkNoTurns":      {test: "TestSameSourceFailsNoWaitingDeploy"},
	"quirkNoWriteLimit": {test: "TestWriteLimitWaitsForItsVersion"},
	"quirkUnboundedAdvice": {
		run: func(r *rig) string {
			r.set(command.DerivedQuota, 1<<20)
			r.set("call_bytes", 1<<16)
			return r.deployAndRun(scriptWithBody(`return ("x"):rep(100000)`)).Message
		},
		with:    "t.lua:4: memory limit of a call reached; raise the setting call_bytes, or create fewer strings and tables in one call",
		without: "t.lua:4: memory limit of a call reached; raise the setting call_bytes up to 8388608, or create fewer strings and tables in one call",
	},
	"quirkCopyChargedLate": {
		run: func(r *rig) string {
			r.set("call_bytes", 1<<18)
			r.set("instructions", 100_000)
			return show(r.deployAndRun(scriptWithBody(`local row, rows = {}, {}
for i = 1, 500 do row[i], rows[i] = i, row end
copy(rows)`)))
		},
		with:    "budget: t.lua:6: instruction limit reached",
		without: "budget: t.lua:6: memory limit of a call reached",
	},

	// Quirks of version 12.
	"quirkShortLoadSteps": {test: "TestLoadOfIndexedInstancesIsLinear"},
	"quirkNoIndexRebate":  {test: "TestIndexesCountByTheMachineVersion"},

	// Quirks of version 13.
	"quirkNoSchemas":   {test: "TestSchemaNeedsItsMachineVersion"},
	"quirkPlainFields": {test: "TestIndexFieldsNeedTheirVersion"},
	"quirkNoTextModule": {
		script:  `local text = require "syncsh.text" local T = object "t" function T.replicated:run() return type(text) end`,
		with:    "script: t.lua:1: require: module 'syncsh.text' is not deployed; deploy syncsh.text.lua with this script",
		without: "table",
	},

	// Quirks of version 14.
	"quirkNoMetricsPermission": {
		run:     func(r *rig) string { return r.cmd(setUser("anna", 1, "metrics")) },
		with:    `bad_argument: unknown permission "metrics": expected read, call, deploy, admin or as`,
		without: "",
	},
	"quirkNoSavepoints": {
		body:    `pcall(function() self.n = 1 error("no") end) return self.n`,
		with:    "1",
		without: "0",
	},
	"quirkEveryRowChange": {test: "TestSavepointCharges"},
	"quirkRoundedIntegers": {
		body:    `return tostring(2^53)`,
		with:    "9.007199254741e+15",
		without: "9007199254740992",
	},
	"quirkFailedEvicted": {test: "TestRoutineFailuresEvictTheirOwn"},
	"quirkNoRenewal": {
		run:     func(r *rig) string { return rulesAfterReturning(r.t, 5, r.m.Version()) },
		with:    "the rules of version 5",
		without: "the rules of version 15",
	},
	"quirkLaxByDefault": {
		script: `local T = object "t"
---@param n integer
function T.replicated:run(n) return "ran" end`,
		with:    "ran",
		without: "bad_argument: t:run: n: expected integer, got nil",
	},
	"quirkAllAnnotationsChecked": {test: "TestPartialClass"},
	"quirkFailureIgnored":        {test: "TestIgnoredReasonIsReported"},
	"quirkSilentUndo":            {test: "TestUndoEmitsEvents"},
	"quirkCancelsAny":            {test: "TestCancelInVersion14"},
	"quirkRoundedTimes":          {test: "TestTimeStaysInItsSecond"},
	"quirkFindChargesRest":       {test: "TestChargeOfPlainFind"},
	"quirkUncountedCode":         {test: "TestOldUpgradeStoresNoCodeBytes"},

	// Quirks of version 15.
	"quirkTextsChargedLate": {
		run: func(r *rig) string {
			r.set("call_bytes", 1<<20)
			r.set("instructions", 10_000)
			return show(r.deployAndRun(scriptWithBody(`local row, rows = {("x"):rep(10000)}, {}
for i = 1, 20 do rows[i] = row end for i = 1, 5 do rows = {rows, rows, rows} end
copy(rows)`)))
		},
		with:    "budget: t.lua:6: instruction limit reached",
		without: "budget: t.lua:6: memory limit of a call reached",
	},
	"quirkPredictableRandom":  {test: "TestRandomNumbersOfEachVersion"},
	"quirkNamesShareCaller":   {test: "TestNamesShareTheCallerInVersion15"},
	"quirkSurplusInChunks":    {test: "TestChunkMayNotPassSurplusArguments"},
	"quirkOmittedValues":      {test: "TestWhoMayOmitAValue"},
	"quirkUnnamedAlternative": {test: "TestTagSelectsTheMismatch"},
	"quirkUnboundedCallBytes": {test: "TestUpgradeKeepsHighCallBytes"},
	"quirkRulesOfFiles":       {test: "TestModuleFollowsItsUser"},
	"quirkUnrecordedRenewal":  {test: "TestRenewalIsADeploy"},
	"quirkLostNestedTables": {
		body:    `self.new = {{n = 1}} local line = table.remove(self.new) pcall(function() line.n = 9 error("no") end) return line.n`,
		with:    "9",
		without: "1",
	},
	"quirkNoPrototypePermissions": {
		run:     func(r *rig) string { return r.cmd(setUser("anna", 1, "read:@store")) },
		with:    `bad_argument: invalid permission "read:@store": "@store" is not a valid object name`,
		without: "",
	},
	"quirkNoSpilling": {
		run: func(r *rig) string {
			r.set(command.DerivedQuota, 1<<20)
			return r.set(settingQuota, 9<<20)
		},
		with:    "",
		without: "bad_argument: setting state_bytes: the voters hold at most 8388608 bytes, because the state may take twice the memory of the smallest voter",
	},
	"quirkNoEarlyCheck": {
		body:    `return type(table.check_writes)`,
		with:    "nil",
		without: "function",
	},

	// Quirks of version 16.
	"quirkLoweredQuotaFailsTimers": {test: "TestTimersOutlastALoweredQuota"},
	"quirkShortDiskIsNoDisk": {
		run: func(r *rig) string {
			r.set(command.DerivedQuota, 1<<20)
			r.set(command.DiskQuota, 1<<20)
			return r.set(settingQuota, 2<<20)
		},
		with:    "bad_argument: setting state_bytes: the voters hold at most 1048576 bytes, because a voter has no data directory (--data), or too little disk space for cold data",
		without: "bad_argument: setting state_bytes: the voters hold at most 1048576 bytes, because a voter has no data directory (--data), or has it on tmpfs",
	},
	"quirkNoDeadlines": {
		script: `local T = object("t", {indexes = {rows = {by_due = {"due", fire = "ring"}}}})
---@private
function T.replicated:ring(key) end
function T.replicated:run() return "ran" end`,
		with:    `script: t.lua:1: object t: index by_due: takes one to eight fields, such as "profile.email folded" or "score desc", and unique = true`,
		without: "ran",
	},
	"quirkEmptyIndexNeedsRoom": {
		run: func(r *rig) string {
			const methods = ` function T:init() self.rows, self.text = {}, ("x"):rep(10000) end`
			r.mustDeploy("t.lua", `local T = object "t"`+methods)
			r.fillQuota()
			return r.deploy("t.lua", `local T = object("t", {indexes = {rows = {by_n = {"n"}}}})`+methods).Code.String()
		},
		with:    "budget",
		without: "ok",
	},
	"quirkNoPagingAdvice": {
		run:     func(r *rig) string { return r.deployAndRun(scriptWithBody(`for i = 1, 1001 do emit("e") end`)).Message },
		with:    "t.lua:4: too many events in one call; emit at most 1000, each with more data",
		without: "t.lua:4: too many events in one call; emit at most 1000, or make at most 1000 payments: work in pages, with one call for each",
	},
	"quirkEventsInCall": {
		run: func(r *rig) string {
			r.set(command.DerivedQuota, 64<<10)
			r.set("instructions", 100_000_000)
			r.mustDeploy("t.lua", `local T = object "t"
function T.replicated:run(writes)
  for i = 1, writes do self.n = i end
  for i = 1, 1000 do emit("e") end
end`)
			const writeBytes, spare = 56, 50_000 // the events' values fit, but not their entries
			message := r.call("t", "run", int(r.m.meter.writeLimit()-spare)/writeBytes).Message
			return fmt.Sprint("exceeds the write limit: ", strings.Contains(message, textWriteLimit))
		},
		with:    "exceeds the write limit: true",
		without: "exceeds the write limit: false",
	},
	"quirkOnlyTimersReserve": {
		run: func(r *rig) string {
			r.mustDeploy("t.lua", `local T = object "t"
function T:init() self.ready, self.taken, self.deadlines = {{}}, {}, {} end
function T.replicated:run() self.taken[1], self.deadlines[1] = table.remove(self.ready), ("x"):rep(500) end`)
			r.fillQuota()
			return r.call("t", "run").Code.String()
		},
		with:    "budget",
		without: "ok",
	},

	// Quirks of version 17.
	"quirkZoneIgnored": {test: "TestTimeRefusesAZone"},
	"quirkEnumsRefused": {
		run:     func(r *rig) string { return r.deploy("cafe.lua", cafeScript).Code.String() },
		with:    "bad_argument",
		without: "ok",
	},
	"quirkLaxAdvisedForParams": {
		run: func(r *rig) string {
			return fmt.Sprint(strings.Contains(show(r.deploy("library.lua", libraryScript("---"))), "strict = false"))
		},
		with:    "true",
		without: "false",
	},
	"quirkModuleVariablesRefused": {
		run:     func(r *rig) string { return r.deployDesk("").Code.String() },
		with:    "bad_argument",
		without: "ok",
	},
	"quirkLoadsHoldNothing": {
		run: func(r *rig) string {
			r.mustDeploy("shop.lua", tenantScript("", ""))
			r.mustExec(`shop:arm("a", 1)`)
			backup := r.extract("shop")
			r.runFor(2000)
			r.loadAll(backup)
			r.tick()
			return r.mustExec(`return #shop.log, type(table.is_held)`)
		},
		with:    "1 nil",
		without: "0 function",
	},
	"quirkDiscardsAny": {
		run: func(r *rig) string {
			return r.apply(command.AppendTimers(nil, command.DiscardTimers, r.failScheduler()))[0].Code.String()
		},
		with:    "ok",
		without: "bad_argument",
	},
	"quirkReleasesQueue": {run: (*rig).roundsOfReservations, with: "28", without: "0"},
	"quirkRowsIgnoreRoom": {
		run: func(r *rig) string {
			r.fullOfRows(100)
			r.mustExec("t.filler = nil")
			r.runFor(1100)
			return r.rowsLeft()
		},
		with:    "100",
		without: "0",
	},
	"quirkAnyDeadline": {
		run: func(r *rig) string {
			r.deployScripts(passes(""))
			return r.call("passes", "put", "k", "soon").Code.String()
		},
		with:    "ok",
		without: "script",
	},
	"quirkNoCorrections": {test: "TestCorrectingUndoIsAChunkInVersion17"},
	"quirkNoConversions": {
		script:  `local T = object("t", {convert = {}}) function T.replicated:run() return "ran" end`,
		with:    "script: t.lua:1: object t: unknown option 'convert'",
		without: "ran",
	},
	"quirkNoRoomForRewrites": {test: "TestWriteLimitBesideAFullSpilledState"},
}
