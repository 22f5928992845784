package cluster

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A table that doesn't fit in memory is refused, and each way out that the error names works.
func TestSQLWithLittleMemory(t *testing.T) {
	effort.Rotate(t, 3)
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	c.AwaitHealthy(1)
	limited := nodetest.LimitedBinary(t, 128)
	expect := func(want string, args ...string) {
		t.Helper()
		cmd := c.Command(append([]string{"sql", "-c", c.Connect()}, args...)...)
		cmd.Path = limited
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("%q: got %.200q and %v, want %q in it", args, out, err, want)
		}
	}
	const query = "with recursive r(i) as (select 1 union all select i + 1 from r limit 60000) select i, -i, hex(zeroblob(50)) from r"
	expect("the result is too large to show", query)
	expect("(1000 rows)", query+" limit 1000")
	expect("\n60000,-60000,", query, "--format", "csv")
	expect("shorten its values with substr", "select zeroblob(2e6)", "--format", "jsonl")
	expect("shorten its values with substr", "select zeroblob(25e6)")
	expect("(1 row)", "select substr(zeroblob(25e6), 1, 10)")
}
