package model

import (
	"bytes"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
)

var version = flag.Int("version", luafsm.MachineVersion, "machine version")

type oracle struct {
	name  string
	check func(*run) error
}

var oracles = []oracle{
	{"restore", checkRestore},
	{"batching", checkBatching},
	{"stepwise", checkStepwise},
	{"sessions", checkSessions},
	{"loads", checkLoads},
	{"indexes", checkIndexes},
	{"schemas", checkSchemas},
	{"watch", checkWatch},
	{"live", checkLive},
	{"history", checkHistory},
}

// requiredSituations lists situations that must each occur in at least one of the random runs. If
// the runs never produced these situations, passing the checks would prove little.
var requiredSituations = map[string]func(s step) bool{
	"several running migrations":    func(s step) bool { return s.runningMigrations > 2 },
	"a halted migration":            func(s step) bool { return s.haltedMigrations > 0 },
	"failed timers":                 func(s step) bool { return s.failedTimers > 1 },
	"a postponed call":              func(s step) bool { return s.result.Code == command.CodeOverloaded },
	"a full quota":                  func(s step) bool { return strings.Contains(s.result.Message, "quota exceeded") },
	"a mistyped argument":           func(s step) bool { return strings.Contains(s.result.Message, "rows[2].n: expected integer") },
	"a caught error":                func(s step) bool { return bytes.Contains(s.result.Values, []byte("caught: ")) },
	"a private method":              func(s step) bool { return strings.Contains(s.result.Message, "is private") },
	"a conflicting deploy":          func(s step) bool { return strings.HasSuffix(s.result.Message, command.Conflict) },
	"an evicted session":            func(s step) bool { return s.evictedSessions > 0 || *version < 5 },
	"a load that migrates in steps": func(s step) bool { return (s.loaded() && s.reports(command.InSteps)) || *version < 7 },
	"a build of indexes":            func(s step) bool { return s.building || *version < command.IndexesMachineVersion },
	"a duplicate": func(s step) bool {
		return strings.Contains(s.result.Message, "unique index") || *version < command.IndexesMachineVersion
	},
	"a write that breaks a schema": func(s step) bool {
		return strings.Contains(s.result.Message, ".mark: expected integer") || !hasSchemas(*version)
	},
	"a stack overflow": func(s step) bool { return strings.Contains(s.result.Message, "stack overflow") },
	"an upgrade during a migration": func(s step) bool {
		return (s.command.Kind == command.Upgrade && s.runningMigrations > 0) || *version == 2
	},
}

// isReplay reports whether a single seed was selected.
func isReplay() bool { return effort.SeedsChosen() && effort.Seeds(0, 0, 0) == 1 }

func TestModel(t *testing.T) {
	reached := map[string]bool{}
	for seed := range effort.EachSeed[uint64](t, 2, 4, 100) {
		r := generate(seed, *version)
		if isReplay() {
			t.Log(r)
		}
		for _, o := range oracles {
			if err := o.runCheck(r); err != nil {
				t.Errorf("%s, at -version %d: %v", o.name, *version, err)
			}
		}
		for _, s := range r.steps {
			reached[s.action] = reached[s.action] || s.result.Code == command.CodeOK
			for name, holds := range requiredSituations {
				reached[name] = reached[name] || holds(s)
			}
		}
	}
	if effort.SeedsChosen() || effort.Pick(true, true, false) {
		return // with so few seeds, some actions and situations may never occur
	}
	for _, a := range actions {
		if !reached[a.name] {
			t.Errorf("the action %q never succeeded", a.name)
		}
	}
	for name := range requiredSituations {
		if !reached[name] {
			t.Errorf("no run had %s", name)
		}
	}
}

// runCheck runs the oracle's check on the recorded test case r. It turns a panic into an error, so
// that the test can report the failing seed. In a replay, it lets the panic through.
func (o oracle) runCheck(r *run) (err error) {
	defer func() {
		if p := recover(); p != nil && !isReplay() {
			err = fmt.Errorf("panic: %v", p)
		} else if p != nil {
			panic(p)
		}
	}()
	return o.check(r)
}

// This test verifies that the model test can find real bugs. When the model test runs against state
// machine version 2, its checks must detect the four known bugs of that version that are listed
// below.
func TestModelFindsFaultsOfVersion2(t *testing.T) {
	const seedsMax = 100
	undetected := []struct {
		check   func(*run) error
		message string
	}{
		{checkRestore, "entry"},
		{checkUniqueUUIDs, "UUID"},
		{checkStepwise, "the rows of accounts"},
		{checkBatching, "overtakes a timer"},
	}
	for seed := uint64(1); seed <= seedsMax && len(undetected) > 0; seed++ {
		r := generate(seed, 2)
		for i, fault := range slices.Backward(undetected) {
			if err := fault.check(r); err != nil && strings.Contains(err.Error(), fault.message) {
				undetected = slices.Delete(undetected, i, i+1)
			}
		}
	}
	for _, fault := range undetected {
		t.Errorf("no seed failed with %q", fault.message)
	}
}
