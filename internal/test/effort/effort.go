// Package effort assigns tests to tiers, and scales them to the tier that runs them:
//
//	make test           go test
//	make integration    TEST_TIER=integration go test
//	make release-check  TEST_TIER=release go test
//
// A test runs in every tier unless it says otherwise. make test must be quick, and the same on every
// host, so:
//
//   - A test with many seeds, cases or records takes their number from [Pick] or [Sample]. Each
//     tier runs a subset of the next.
//   - A test that waits uses virtual time: see testing/synctest.
//   - A test that still takes over a fifth of a second begins with [Long], unless it is one of
//     the few that cover its package's main job.
//   - A test that needs a tool besides Go and the shell, or that is too slow for the race detector,
//     begins with [Integration].
//
// Tests in internal/test/e2e and internal/test/chaos belong to make integration without saying so:
// see [IntegrationPackage].
package effort

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

const tierVariable = "TEST_TIER"

// Pick returns the argument for the current tier. Call it while a test runs: Go's test cache doesn't
// notice that the initializer of a global variable depends on the tier.
func Pick[T any](quick, integration, release T) T {
	switch tier := os.Getenv(tierVariable); tier {
	case "", "quick":
		return quick
	case "integration":
		return integration
	case "release":
		return release
	default:
		panic(fmt.Sprintf("%s=%s: expected quick, integration or release", tierVariable, tier))
	}
}

// Quick reports whether the current tier is that of make test.
func Quick() bool { return Pick(true, false, false) }

// Setting returns the assignment that selects the current tier, for a command that replays a failure.
func Setting() string { return tierVariable + "=" + Pick("quick", "integration", "release") }

// Sample returns the cases to run, starting with the first: one in every test for make test, one
// in every integration for make integration, and all of them for make release-check.
func Sample[T any](cases []T, test, integration int) []T {
	var sample []T
	for i := 0; i < len(cases); i += Pick(test, integration, 1) {
		sample = append(sample, cases[i])
	}
	return sample
}

// Integration skips the rest of a test in make test.
func Integration(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("run by make integration, or with TEST_TIER=integration")
	}
}

// Long is like [Integration], but a test that is selected with -run also runs in the quick tier. That is
// how make race runs the long tests of some packages.
func Long(t testing.TB) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" {
		Integration(t)
	}
}

// IntegrationPackage, called from TestMain, leaves all tests of a package to make integration, except
// those that match the regular expression quickTests. Tests that are selected with -run or -bench
// always run, by default in the integration tier.
func IntegrationPackage(quickTests string) {
	flag.Parse()
	run := flag.Lookup("test.run").Value
	selected := run.String() != "" || flag.Lookup("test.bench").Value.String() != ""
	switch {
	case selected && os.Getenv(tierVariable) == "":
		os.Setenv(tierVariable, "integration")
	case !selected && Quick():
		run.Set(quickTests)
	}
}
