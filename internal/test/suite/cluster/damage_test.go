package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/persist"
)

// While n2 is down, a call is acknowledged and stored on n1 and n3. Both are then killed, and the
// test flips a bit in the last record of n3's log, which holds the call.
//
// n3 must not mistake the damaged record for an incomplete write and discard it. If it did, n2 and
// n3 could form a majority that lacks the call. Instead, n3 must refuse to start, and the call must
// still be there when n1 is back (scenarios 54 and 81 in raft/testdata/README.md).
func TestDamagedTail(t *testing.T) {
	c := nodetest.NewCluster(t, 3)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "-c", c.Connect(), "kv")
	c.AwaitEqual(3)
	n2.Kill()
	c.AwaitHealthy(2)
	c.Syncsh("call", "-c", c.Connect(), "kv", "set", "paid", "yes")
	n1.Kill()
	n3.Kill()

	held, err := persist.Inspect(n3.Data, persist.InspectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var last persist.Record
	if err := held.Records(func(r *persist.Record) error { last = *r; return nil }); err != nil || last.Segment == "" {
		t.Fatalf("last record %+v, %v", last, err)
	}
	path := filepath.Join(n3.Data, last.Segment)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const headerSize = 24 // size of a log record's header; see docs/internals/FORMATS.md
	b[last.Offset+headerSize+5] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}

	n2.MustStart(t)
	n3.MustStart(t)
	if code := n3.Wait(t); code != 2 || !strings.Contains(n3.Log(), "corrupt record: fully written") {
		t.Fatalf("exit code %d", code)
	}
	n1.MustStart(t)
	c.AwaitHealthy(2)
	if got := c.Syncsh("call", "-c", c.Connect(), "kv", "get", "paid"); got != `"yes"` && got != "yes" {
		t.Fatalf("kv:get(paid) is %s", got)
	}
}
