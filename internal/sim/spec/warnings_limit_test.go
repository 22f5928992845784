package spec

import (
	"fmt"
	"strings"
	"testing"
)

// A test's list of warnings is bounded, and says so once it is incomplete.
func TestFullListOfWarningsSaysSo(t *testing.T) {
	var list []string
	for line := 1; line <= 2*warningsMax; line++ {
		list = addWarning(list, fmt.Sprintf("a_spec.lua:%d: a mistake", line))
		if says := strings.Contains(list[len(list)-1], "more warnings"); says != (line > warningsMax) || len(list) > warningsMax+1 {
			t.Fatalf("after %d warnings: %q", line, list)
		}
	}
}
