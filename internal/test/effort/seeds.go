package effort

import (
	"cmp"
	"fmt"
	"iter"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
)

const (
	seedsVariable     = "SEEDS"
	firstSeedVariable = "FIRST_SEED"
)

// EachSeed yields the seeds of a random test: as many as [Seeds] returns, starting with [FirstSeed]. It stops at the
// first seed that fails the test, and logs the command that replays that seed.
func EachSeed[T int | int64 | uint64](t testing.TB, quick, integration, release int) iter.Seq[T] {
	return func(yield func(T) bool) {
		if t.Failed() {
			return
		}
		seed := FirstSeed()
		defer func() { // deferred, because t.Fatal doesn't return
			if t.Failed() {
				t.Logf("replay: %s", Replay(t, seed))
			}
		}()
		for end := seed + Seeds(quick, integration, release); seed < end; seed++ {
			if !yield(T(seed)) || t.Failed() {
				return
			}
		}
	}
}

// Seeds is like [Pick] for a number of seeds, but the variable SEEDS overrides it.
func Seeds(quick, integration, release int) int {
	// Without a seed, a test would pass without testing anything.
	return cmp.Or(numberIn(seedsVariable, 1), Pick(quick, integration, release))
}

// FirstSeed returns the variable FIRST_SEED, or 0. make soak sets it at random.
func FirstSeed() int { return numberIn(firstSeedVariable, 0) }

// SeedsChosen reports whether SEEDS or FIRST_SEED has replaced the tier's seeds. Only the tier's seeds are known to
// reach every situation that a test requires.
func SeedsChosen() bool { return os.Getenv(seedsVariable) != "" || os.Getenv(firstSeedVariable) != "" }

// Replay returns the command that repeats one seed of a test.
func Replay(t testing.TB, seed int) string {
	pkg := "."
	if info, ok := debug.ReadBuildInfo(); ok {
		pkg += strings.TrimPrefix(strings.TrimSuffix(info.Path, ".test"), info.Main.Path)
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	return fmt.Sprintf("%s %s=%d %s=1 go test %s -run '^%s$'", Setting(), firstSeedVariable, seed, seedsVariable, pkg, test)
}

// numberIn returns the value of an environment variable, or 0 if the variable is empty.
func numberIn(variable string, least int) int {
	text := os.Getenv(variable)
	if text == "" {
		return 0
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least {
		panic(fmt.Sprintf("%s=%s: expected a number from %d on", variable, text, least))
	}
	return n
}
