package uncached

import (
	"os/exec"
	"strings"
	"testing"
)

// Of two packages that pass, go test reuses the result only of the one that does not import this.
func TestResultsAreNotReused(t *testing.T) {
	var out []byte
	for range 2 {
		// GOFLAGS may hold -count=1, which would hide the cache.
		run := exec.Command("go", "test", "-vet=off", "./testdata/with", "./testdata/without")
		run.Env = append(run.Environ(), "GOFLAGS=")
		var err error
		if out, err = run.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	if got := string(out); strings.Count(got, "(cached)") != 1 || !strings.Contains(got, "without\t(cached)") {
		t.Errorf("the second run printed:\n%s", got)
	}
}
