package effort

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

type skipRecorder struct {
	testing.TB
	skipped bool
}

func (r *skipRecorder) Skip(...any) { r.skipped = true }

func TestTiers(t *testing.T) {
	for _, c := range []struct{ tier, want string }{
		{"", "test [0 4] false"},
		{"quick", "test [0 4] false"},
		{"integration", "integration [0 2 4] true"},
		{"release", "release [0 1 2 3 4] true"},
	} {
		t.Setenv(tierVariable, c.tier)
		test := &skipRecorder{TB: t}
		Integration(test)
		continued := !test.skipped
		if got := fmt.Sprintf("%s %v %v", Pick("test", "integration", "release"), Sample([]int{0, 1, 2, 3, 4}, 4, 2), continued); got != c.want {
			t.Errorf("TEST_TIER=%s: got %s, want %s", c.tier, got, c.want)
		}
	}
}

// A misspelt tier must not pass with the quick tests alone.
func TestUnknownTier(t *testing.T) {
	t.Setenv(tierVariable, "integraton")
	defer func() {
		if recover() == nil {
			t.Error("the tier was accepted")
		}
	}()
	Quick()
}

func TestLong(t *testing.T) {
	defer func(flags *flag.FlagSet) { flag.CommandLine = flags }(flag.CommandLine)
	for _, c := range []struct {
		tier, run string
		skipped   bool
	}{
		{"", "", true},
		{"quick", ".", false},
		{"integration", "", false},
	} {
		t.Setenv(tierVariable, c.tier)
		flag.CommandLine = flag.NewFlagSet("test", flag.PanicOnError)
		flag.String("test.run", c.run, "")
		test := &skipRecorder{TB: t}
		Long(test)
		if test.skipped != c.skipped {
			t.Errorf("%+v: skipped is %v", c, test.skipped)
		}
	}
}

func TestIntegrationPackage(t *testing.T) {
	// Parsing the real arguments would overwrite the flags of each case.
	defer func(flags *flag.FlagSet, args []string) { flag.CommandLine, os.Args = flags, args }(flag.CommandLine, os.Args)
	for _, c := range []struct{ tier, arg, want string }{
		{"", "-test.run=", "TEST_TIER=quick -run=Cheap"},
		{"", "-test.run=Long", "TEST_TIER=integration -run=Long"},
		{"", "-test.bench=Long", "TEST_TIER=integration -run="},
		{"quick", "-test.run=Long", "TEST_TIER=quick -run=Long"},
		{"integration", "-test.run=", "TEST_TIER=integration -run="},
	} {
		t.Setenv(tierVariable, c.tier)
		os.Args = []string{"test", c.arg}
		flag.CommandLine = flag.NewFlagSet("test", flag.PanicOnError)
		run := flag.String("test.run", "", "")
		flag.String("test.bench", "", "")
		IntegrationPackage("Cheap")
		if got := Setting() + " -run=" + *run; got != c.want {
			t.Errorf("TEST_TIER=%s %s: got %s, want %s", c.tier, c.arg, got, c.want)
		}
	}
}

// A package runs from its lowest tier on, and in any tier if its tests are selected.
func TestLowestTierOfAPackage(t *testing.T) {
	defer func(flags *flag.FlagSet, args []string) { flag.CommandLine, os.Args = flags, args }(flag.CommandLine, os.Args)
	integration := func() bool { return IntegrationPackage(NoTest) }
	for _, c := range []struct {
		tier, run string
		want      [3]bool // from integration on, from release on, on request
	}{
		{"quick", "", [3]bool{false, false, false}},
		{"integration", "", [3]bool{true, false, false}},
		{"release", "", [3]bool{true, true, false}},
		{"quick", "Some", [3]bool{true, true, true}},
	} {
		for i, lowest := range []func() bool{integration, ReleasePackage, PackageOnRequest} {
			t.Setenv(tierVariable, c.tier)
			os.Args = []string{"test", "-test.run=" + c.run}
			flag.CommandLine = flag.NewFlagSet("test", flag.PanicOnError)
			run := flag.String("test.run", "", "")
			flag.String("test.bench", "", "")
			if got := lowest(); got != c.want[i] || got == (*run == NoTest) {
				t.Errorf("TEST_TIER=%s -run=%s, package %d: got %v and -run=%s, want %v", c.tier, c.run, i, got, *run, c.want[i])
			}
		}
	}
}

// CI runs a rotating test for one of three consecutive commits. The release check always runs it.
func TestRotation(t *testing.T) {
	for _, c := range []struct {
		tier    string
		commits []string
		runs    int
	}{
		{"integration", []string{"7", "8", "9"}, 1},
		{"integration", []string{""}, 1},
		{"release", []string{"7", "8", "9"}, 3},
	} {
		t.Setenv(tierVariable, c.tier)
		runs := 0
		for _, commit := range c.commits {
			t.Setenv(rotationVariable, commit)
			test := &skipRecorder{TB: t}
			Rotate(test, 3)
			if !test.skipped {
				runs++
			}
		}
		if runs != c.runs {
			t.Errorf("%+v: the test ran %d times", c, runs)
		}
	}
}
