package effort

import (
	"fmt"
	"slices"
	"testing"
)

type failureRecorder struct {
	testing.TB
	failed bool
	log    string
}

func (r *failureRecorder) Failed() bool { return r.failed }

func (r *failureRecorder) Logf(format string, args ...any) { r.log += fmt.Sprintf(format, args...) }

func TestVariablesChooseTheSeeds(t *testing.T) {
	t.Setenv(tierVariable, "integration")
	for _, c := range []struct {
		first, count string
		want         []int
	}{
		{"", "", []int{0, 1}},
		{"", "3", []int{0, 1, 2}},
		{"70", "", []int{70, 71}},
		{"70", "1", []int{70}},
	} {
		t.Setenv(firstSeedVariable, c.first)
		t.Setenv(seedsVariable, c.count)
		if got := slices.Collect(EachSeed[int](t, 1, 2, 3)); !slices.Equal(got, c.want) || SeedsChosen() != (c.first+c.count != "") {
			t.Errorf("%+v: got the seeds %v, and SeedsChosen is %v", c, got, SeedsChosen())
		}
	}
}

func TestFailedSeedIsNamedInACommand(t *testing.T) {
	t.Setenv(tierVariable, "release")
	t.Setenv(firstSeedVariable, "40")
	t.Setenv(seedsVariable, "")
	test := &failureRecorder{TB: t}
	for seed := range EachSeed[uint64](test, 1, 1, 5) {
		test.failed = seed == 42
	}
	const want = "replay: TEST_TIER=release FIRST_SEED=42 SEEDS=1 go test ./internal/test/effort -run '^TestFailedSeedIsNamedInACommand$'"
	if test.log != want {
		t.Errorf("got %q, want %q", test.log, want)
	}
}
