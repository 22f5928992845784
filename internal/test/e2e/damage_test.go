package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/persist"
)

// While n2 is down, a call is acknowledged and stored on n1 and n3. Both are then killed, and the
// test flips a bit in the last record of n3's log, which holds the call.
//
// n3 must not mistake the damaged record for an incomplete write and discard it. If it did, n2 and
// n3 could form a majority that lacks the call. Instead, n3 must refuse to start, and the call must
// still be there when n1 is back (scenarios 54 and 81 in raft/testdata/README.md).
func TestDamagedTail(t *testing.T) {
	c := newCluster(t, 3)
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	c.startAll()
	c.awaitHealthy(3)
	c.syncsh("deploy", "-c", c.connect(), "kv")
	c.awaitEqual(3)
	n2.Kill()
	c.awaitHealthy(2)
	c.syncsh("call", "-c", c.connect(), "kv", "set", "paid", "yes")
	n1.Kill()
	n3.Kill()

	held, err := persist.Inspect(n3.data, persist.InspectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var last persist.Record
	if err := held.Records(func(r *persist.Record) error { last = *r; return nil }); err != nil || last.Segment == "" {
		t.Fatalf("last record %+v, %v", last, err)
	}
	path := filepath.Join(n3.data, last.Segment)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const headerSize = 24 // size of a log record's header; see docs/internals/FORMATS.md
	b[last.Offset+headerSize+5] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}

	n2.start(t)
	n3.start(t)
	if code := n3.Wait(t); code != 2 || !strings.Contains(n3.Log(), "corrupt record: fully written") {
		t.Fatalf("exit code %d", code)
	}
	n1.start(t)
	c.awaitHealthy(2)
	if got := c.syncsh("call", "-c", c.connect(), "kv", "get", "paid"); got != `"yes"` && got != "yes" {
		t.Fatalf("kv:get(paid) is %s", got)
	}
}
