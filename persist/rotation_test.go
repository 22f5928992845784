package persist

import (
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// One Sync covers writes to two segments. Only the header of the second shows that the end of the first was
// durable. Without that, corruption there would pass for a torn write, and Load would drop
// acknowledged entries.
func TestCorruptionBeforeRotationIsNoTornWrite(t *testing.T) {
	m := NewMemFS()
	o := testOptions(m)
	d, _ := mustOpen(t, o)
	size := int(o.SegmentBytes / 2)
	must(t, d.Append(raft.Save{HardState: &raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, 1, size)}}))
	must(t, d.Flush())
	must(t, d.Append(save(entry(2, 1, size))))
	must(t, d.Sync())
	m.Crash(1)
	if segments := files(t, m, segmentSuffix); len(segments) != 2 {
		t.Fatalf("got the segments %v, want one for each entry", segments)
	}

	// This loses the end of the first entry, and the seal.
	first := filepath.Join(testPath, segmentName(1))
	data, err := m.ReadFile(first)
	must(t, err)
	clear(data[size:])
	m.WriteFile(first, data)
	_, _, err = openLoad(o)
	wantErr(t, err, ErrDamage, segmentName(1))
}
