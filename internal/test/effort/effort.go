// Package effort assigns tests to tiers, and scales them to the tier that runs them:
//
//	make test           go test
//	make integration    TEST_TIER=integration go test
//	make release-check  TEST_TIER=release go test
//
// A test runs in every tier unless it says otherwise. make test must be quick, and the same on every
// host, so:
//
//   - A test with many cases or records takes their number from [Pick] or [Sample]. Each
//     tier runs a subset of the next.
//   - A random test takes its seeds from [EachSeed], so that make soak can give it fresh ones. Its
//     release tier should cost at most a fifth of a cold make build.
//   - A test that waits uses virtual time: see testing/synctest.
//   - A test that still takes over a fifth of a second begins with [Long], unless it is one of
//     the few that cover its package's main job.
//   - A test that needs a tool besides Go and the shell, or that is too slow for the race detector,
//     begins with [Integration].
//   - A test that is too expensive for every run of CI begins with [Rotate] or [Release].
//
// The tests of real processes, in internal/test/suite and internal/test/chaos, get their lowest tier from their
// package: see [IntegrationPackage] and [ReleasePackage].
package effort

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"
)

const (
	tierVariable = "TEST_TIER"
	// rotationVariable numbers the commit. It is set only while make runs a step with all its tests.
	rotationVariable = "TEST_ROTATION"
)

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

// Release skips the rest of a test, except in make release-check.
func Release(t testing.TB) {
	t.Helper()
	if Pick(true, true, false) {
		t.Skip("run by make release-check, or with TEST_TIER=release")
	}
}

// Rotate lets make integration run a test for one commit in every n. Other tiers always run the test, and so
// does make integration with RUN.
func Rotate(t testing.TB, n int) {
	t.Helper()
	if !Pick(false, true, false) || os.Getenv(rotationVariable) == "" {
		return
	}
	turn := int(crc32.ChecksumIEEE([]byte(t.Name())) % uint32(n))
	if numberIn(rotationVariable, 0)%n != turn {
		t.Skip("run by make integration for another commit, and by make release-check")
	}
}

// OnRequest skips a measurement, which belongs to no tier, unless -run has its name.
func OnRequest(t testing.TB) {
	t.Helper()
	if !strings.Contains(flag.Lookup("test.run").Value.String(), t.Name()) {
		t.Skip("run by make bench RUN=" + t.Name())
	}
}

// Long is like [Integration], but a test that is selected with -run also runs in the quick tier. That is
// how the race detector runs the long tests of some packages.
func Long(t testing.TB) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" {
		Integration(t)
	}
}

// NoTest is the argument of [IntegrationPackage] for a package of which make test runs nothing.
const NoTest = "^$"

// IntegrationPackage, called from TestMain, leaves all tests of a package to make integration, except
// those that match the regular expression quickTests. Tests that are selected with -run or -bench
// always run, by default in the integration tier. It reports whether any test may run.
func IntegrationPackage(quickTests string) bool {
	if selectTier("integration") || !Quick() {
		return true
	}
	flag.Set("test.run", quickTests)
	return quickTests != NoTest
}

// ReleasePackage is like [IntegrationPackage], but leaves all tests to make release-check.
func ReleasePackage() bool {
	if selectTier("release") || Pick(false, false, true) {
		return true
	}
	flag.Set("test.run", NoTest)
	return false
}

// PackageOnRequest is like [IntegrationPackage], but no tier runs the package's tests.
func PackageOnRequest() bool {
	if selectTier("integration") {
		return true
	}
	flag.Set("test.run", NoTest)
	return false
}

// selectTier reports whether -run or -bench selects tests. If so, the given tier becomes the default.
func selectTier(tier string) bool {
	flag.Parse()
	selected := flag.Lookup("test.run").Value.String() != "" || flag.Lookup("test.bench").Value.String() != ""
	if selected && os.Getenv(tierVariable) == "" {
		os.Setenv(tierVariable, tier)
	}
	return selected
}
