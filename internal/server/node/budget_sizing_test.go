package node

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// advisedFactor returns the memory that a page of the manual advises for each byte of the state.
func advisedFactor(t *testing.T, page string) int {
	text, err := os.ReadFile("../../../" + page)
	mustSucceed(t, err)
	rules := regexp.MustCompile(`(\w+) times the size of the state`).FindAllStringSubmatch(string(text), -1)
	if len(rules) != 1 {
		t.Fatalf("%s has %d rules for sizing, want one", page, len(rules))
	}
	return slices.Index(strings.Fields("zero one two three four five six seven eight"), rules[0][1])
}

// A node that is sized by the manual's rule holds its state without an alarm.
func TestAdvisedMemoryHoldsTheState(t *testing.T) {
	t.Parallel()
	factor := advisedFactor(t, "docs/reference/MEMORY.md")
	if other := advisedFactor(t, "README.md"); other != factor || factor < 1 {
		t.Fatalf("MEMORY.md advises %d times the state, and the README %d times", factor, other)
	}
	const stateBytes, rowBytes = 8 << 20, 256 << 10
	n := startNode(t, Config{Name: "n1", Single: true, Memory: int64(factor) * stateBytes})
	t.Cleanup(n.Kill)
	awaitQuota(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "rows.lua", rowsScript)
	for i := range stateBytes / rowBytes {
		_, err := cl.Call(t.Context(), "rows", "put", i, strings.Repeat("x", rowBytes))
		mustSucceed(t, err)
	}
	var alarm string
	awaitCondition(t, "the size of the state", func() (known bool) {
		onLoop(n, func(l *loop) {
			known = l.replica.Applied().Usage.Bytes >= stateBytes
			alarm = l.nearQuota()
		})
		return known
	})
	if alarm != "" {
		t.Errorf("with %d times its state, the node raises an alarm: %s", factor, alarm)
	}
}
