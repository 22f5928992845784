package main

import "strings"

// build writes the binary that the suites share. It precedes every check but make check.
var build = unit{step: "build", tier: integration, budget: 1}

// These units have no larger size than in CI, so a pass there counts for the release check.
var (
	commandLine = unit{step: "cmd/syncsh", tier: integration, lane: waiting, budget: 1.2}
	clients     = unit{step: "clients", tier: integration, lane: waiting, budget: 0.7}
	lint        = unit{step: "lint", tier: integration, lane: computing, budget: 1.3}
	instrument  = unit{step: "instrument", tier: integration, lane: computing, budget: 0.8}
	spilled     = unit{step: "spilled", tier: integration, lane: computing, budget: 0.3}
	race        = unit{step: "race", tier: integration, budget: 0.5}
	hostile     = unit{step: "hostile", tier: integration, budget: 0.1}
)

var checkPlan = []unit{lint, hostile, race}

// integrationPlan is what CI runs. Its first unit is make test, which compiles for most of the others.
var integrationPlan = []unit{
	{step: "packages", tier: integration, except: commandLine.step, budget: 2.6},
	commandLine,
	clients,
	{step: "manual", tier: integration, lane: waiting, budget: 0.6},
	{step: "cluster", tier: integration, lane: waiting, budget: 0.3},
	{step: "helpers", tier: integration, lane: waiting, budget: 0.3},
	{step: "replicate", tier: integration, lane: waiting, budget: 0.3},
	{step: "upgrade", tier: integration, lane: waiting, budget: 0.4},
	{step: "browser", tier: integration, lane: waiting, budget: 0.3},
	{step: "chaos", tier: integration, lane: waiting, budget: 0.2},
	lint,
	instrument,
	spilled,
	race,
	hostile,
	{step: "memory", tier: integration, budget: 0.5},
}

// dearPackages are the packages whose release tier is a unit of its own.
var dearPackages = []unit{
	{step: "luafsm", tier: release, lane: computing, budget: 2},
	{step: "luafsm/state", tier: release, lane: computing, budget: 0.7},
	{step: "persist", tier: release, lane: computing, budget: 0.5},
	{step: "internal/cli/deploy", tier: release, lane: waiting, budget: 0.8},
	{step: "internal/cli/undo", tier: release, lane: waiting, budget: 1.5},
	{step: "internal/server/node", tier: release, lane: waiting, budget: 0.7},
	{step: "internal/sim/spec", tier: release, lane: computing, budget: 0.5},
	{step: "internal/test/model", tier: release, lane: computing, budget: 1.2},
	{step: "internal/test/outage", tier: release, lane: computing, budget: 1},
	{step: "internal/test/simulator", tier: release, lane: computing, budget: 1.1},
	{step: "internal/webui/page", tier: release, lane: waiting, budget: 0.8},
}

var releasePlan = append([]unit{
	commandLine, clients, lint, instrument, spilled, race, hostile,
	{step: "packages", tier: release, except: commandLine.step + " " + stepsOf(dearPackages), budget: 2},
	// With the package's own 400 seeds, these make 1,000.
	{step: "internal/test/simulator", tier: release, lane: computing, run: "^TestSeeds$", firstSeed: "401", seeds: "300", budget: 0.8},
	{step: "internal/test/simulator", tier: release, lane: computing, run: "^TestSeeds$", firstSeed: "701", seeds: "300", budget: 0.8},
	{step: "mutants", tier: release, lane: computing, flags: "-one-in 12", budget: 1},
	{step: "packed", tier: release, lane: computing, budget: 0.3},
	{step: "compare", tier: release, lane: computing, budget: 0.2},
	{step: "darwin", tier: release, lane: computing, budget: 1},
	{step: "race-short", tier: release, budget: 0.5},
	{step: "race-long", tier: release, budget: 2},
	{step: "helpers", tier: release, lane: waiting, flags: "-helpers.rounds 2", budget: 0.6},
	{step: "manual", tier: release, lane: waiting, budget: 0.8},
	{step: "cluster", tier: release, lane: waiting, budget: 0.6},
	{step: "replicate", tier: release, lane: waiting, budget: 0.4},
	{step: "upgrade", tier: release, lane: waiting, budget: 1.5},
	{step: "browser", tier: release, lane: waiting, budget: 0.6},
	{step: "chaos", tier: release, lane: waiting, budget: 1},
	{step: "runtimes", tier: release, lane: waiting, budget: 1},
	{step: "install", tier: release, lane: waiting, budget: 1.5},
	{step: "memory", tier: release, run: "^TestSweep$", budget: 0.7},
	{step: "memory", tier: release, run: "^TestMemory$", flags: "-phases ^spilled", budget: 1},
	{step: "memory", tier: release, run: "^Test(Memory|NodesThatDie.*)$", flags: "-skip-phases ^spilled", budget: 1},
	{step: "large", tier: release, run: "^TestLarge$", flags: "-records 1000000", budget: 0.7},
	{step: "large", tier: release, run: "^TestLargeSpilled$", budget: 1},
}, dearPackages...)

func stepsOf(units []unit) string {
	var steps []string
	for _, u := range units {
		steps = append(steps, u.step)
	}
	return strings.Join(steps, " ")
}
