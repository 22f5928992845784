package persist

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// Corruption in the newest segment is an error, not the end of the log. An incomplete last
// record is the end, because a running node may still be writing it.
func TestPastReportsCorruptionInNewestSegment(t *testing.T) {
	t.Chdir(t.TempDir())
	k := newHistoryMember(t, OSFS(), Options{})
	k.appendEntries(5)
	k.d.Close()
	name := filepath.Join("n", segmentName(1))
	intact, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	payloadOf := func(index byte) int { return bytes.Index(intact, bytes.Repeat([]byte{index}, 100)) }
	for _, c := range []struct {
		name    string
		change  func(segment []byte)
		last    raft.Index
		corrupt bool
	}{
		{"a flipped bit in the middle", func(b []byte) { b[payloadOf(3)] ^= 1 }, 1, true},
		{"a flipped bit in the last record", func(b []byte) { b[payloadOf(5)] ^= 1 }, 3, true},
		{"an incomplete last record", func(b []byte) { clear(b[payloadOf(5)+50:]) }, 4, false},
	} {
		changed := bytes.Clone(intact)
		c.change(changed)
		if err := os.WriteFile(name, changed, 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := OpenPast("n", nil)
		if err != nil {
			t.Fatal(err)
		}
		var last raft.Index
		err = p.Entries(0, func(e raft.Entry, _ bool) error {
			last = e.Index
			return nil
		})
		if errors.Is(err, ErrDamage) != c.corrupt || last != c.last {
			t.Errorf("%s: read up to index %d: %v", c.name, last, err)
		}
	}
}
