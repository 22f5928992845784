package main

// tests returns a target for the tests of a package that match a pattern. Together they should take about a
// minute in the release tier.
func tests(share float64, pkg, pattern string) target {
	return target{unit{step: pkg, run: "^Test(" + pattern + ")$"}, share, 1}
}

// soakTargets has every random test, and the full sizes of what the release check only samples.
var soakTargets = []target{
	{unit{step: "internal/test/simulator", run: "^TestSeeds$", seeds: "120"}, 20, 1},
	{unit{step: "internal/test/model", run: "^TestModel(OfRivals)?$", seeds: "15"}, 8, 1},
	{unit{step: "internal/test/outage", run: "^TestOutages$"}, 4, 2},
	tests(2, "internal/test/outage", "OutagesWhileIdle"),
	tests(2, "internal/test/outage", "RandomOutages"),
	tests(2, "internal/test/outage", "Operator|CongestionShortensNoLease|LeaderWithADeadDiskIsReplaced|CallsBesideASlowFollower"),
	tests(1, "raft", "RandomWorlds|Leases|HostileMember"),
	tests(1, "persist", "Crash"),
	tests(1, "internal/server/replica", "HostileMember"),

	tests(2, "luafsm", "GeneratedPrograms.*|VMAgreesOnGeneratedPrograms|ExplainMatchesTheCall"),
	tests(1, "luafsm", "JobsModel|RollbacksLoseNoJob"),
	tests(1, "luafsm", "(List|Dict|Set|Ledger|RateLimiter)Model|ConversionChangesNoResult|DeadlinesAgainstAModel|RebatesRefuseNoCall"),
	tests(2, "luafsm", "CaughtErrorLeavesNoTraceIn.*"),
	tests(1, "luafsm", "IndexesAgainstScan|IndexesAmongOtherFeatures|LiveQueriesAgainstReruns"),
	tests(1, "luafsm", "SchemasAgainstWholeCheck|CheckWritesAgainstSeparateCommits"),
	tests(2, "luafsm", "PackingChangesNoResult"),
	tests(1, "luafsm", "TraceChangesNothing(InGeneratedPrograms|InAPackedState|WithIndexes)|WitnessAgainstSearch"),
	tests(1, "luafsm/state", "PagesHoldTheirEntries|FinalDumpIsInvisible|SpillingIsInvisible|ModelWithSpilling"),
	tests(1, "luafsm/state", "PackingIsInvisible|SetsMatchTheOrdinaryTree"),
	tests(2, "internal/lua/luatest", "ProgramsAgainstInstalledLua"),
	tests(3, "internal/sim/spec", "Library"),

	tests(2, "internal/cli/undo", "UndoEqualsACleanCluster|UndoOfARunEqualsACleanCluster"),
	{unit{step: "internal/cli/undo", run: "^Test(Amended.*AModel|AmendUnderTrafficAndALeaderKill)$", seeds: "40"}, 4, 1},
	tests(1, "internal/cli/deploy", "DirectoryKeepsInstancesWorking"),
	{unit{step: "internal/cli/deploy", run: "^TestNoPcallChangesSilently$", seeds: "1000"}, 1, 1},
	tests(1, "internal/cli/sqlquery", "RangesEqualTheFullCopy|ShortcutEqualsTheFullCopy"),
	tests(1, "internal/history/rehearsal", "DirectoryFailsWheneverAFileCrashesAlone"),

	{unit{step: "chaos", run: "^TestChaos$"}, 4, 3},
	{unit{step: "chaos", run: "^TestOutages$", seeds: "2"}, 2, 3},
	{unit{step: "replicate", run: "^TestReplicateShowsOneIndexUnderFaults$"}, 2, 2},
	{unit{step: "replicate", run: "^TestCronAddAgreesWithPostgreSQL$"}, 1, 1},
	{unit{step: "helpers", run: "^TestHelpers$", flags: "-helpers.rounds 10"}, 2, 12},
	{unit{step: "helpers", run: "^TestHelpers$", flags: "-helpers.long"}, 2, 10},
	{unit{step: "memory", run: "^TestSweep$", flags: "-sweep . -sweep.sample 4"}, 4, 2},
	{unit{step: "large", run: "^TestLarge$"}, 2, 40},
	{unit{step: "mutants"}, 2, 40},
	{unit{step: "upgrade", run: "^TestUpgradeStoppedClusterOfRelease$", flags: "-releases.all"}, 1, 30},
}
