package raft

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// A configuration is encoded as docs/internals/FORMATS.md specifies. Logs, snapshots and messages all use
// this encoding.
func TestConfigurationBytes(t *testing.T) {
	c := Configuration{
		Members:  []Member{{ID: 1, Role: Voter, Name: "n1", Addr: "a:1"}, {ID: 2, Role: Learner, Name: "n2", Addr: "b:2"}},
		Outgoing: []ID{1, 3}, Removed: []ID{7},
	}
	const members = "92" + "94 01 01 a26e31 a3613a31" + "94 02 02 a26e32 a3623a32" + "92 01 03" + "91 07"
	want, err := hex.DecodeString(strings.ReplaceAll("94 01"+members, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	if got := AppendConfiguration(nil, c); !bytes.Equal(got, want) {
		t.Errorf("got  %x\nwant %x", got, want)
	}
	if got, err := DecodeConfiguration(want); err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := DecodeConfiguration(append(want, 0)); err == nil {
		t.Error("a byte too many was read over")
	}
}

// During a membership change, a decision needs a majority of the old voters and a majority of the
// new ones (§4.3 of the Raft dissertation). A voter that is being removed therefore still counts
// until the change is complete.
func TestMajorities(t *testing.T) {
	voters := func(ids ...ID) (ms []Member) {
		for _, id := range ids {
			ms = append(ms, Member{ID: id, Role: Voter})
		}
		return ms
	}
	for _, k := range []struct {
		config Configuration
		yes    []ID
		want   bool
	}{
		{Configuration{}, []ID{1}, false},
		{Configuration{Members: voters(1)}, []ID{1}, true},
		{Configuration{Members: voters(1, 2)}, []ID{1}, false},
		{Configuration{Members: voters(1, 2, 3)}, []ID{1, 3}, true},
		{Configuration{Members: append(voters(1, 2), Member{ID: 3, Role: Learner})}, []ID{1, 3}, false},
		{Configuration{Members: voters(1), Outgoing: []ID{1, 2, 3}}, []ID{1}, false},
		{Configuration{Members: voters(1), Outgoing: []ID{1, 2, 3}}, []ID{2, 3}, false},
		{Configuration{Members: voters(1), Outgoing: []ID{1, 2, 3}}, []ID{1, 3}, true},
	} {
		if got := k.config.Majority(func(id ID) bool { return slices.Contains(k.yes, id) }); got != k.want {
			t.Errorf("%v: %v of %v", k.config, got, k.yes)
		}
	}
	joint := Configuration{Members: voters(1), Outgoing: []ID{1, 2}, Removed: []ID{2}}
	after := Configuration{Members: voters(1), Removed: []ID{2}}
	if joint.OnlyVoter(1) || !after.OnlyVoter(1) || after.OnlyVoter(2) {
		t.Errorf("the only voter: %v in %v, %v and %v in %v", joint.OnlyVoter(1), joint, after.OnlyVoter(1), after.OnlyVoter(2), after)
	}
	if joint.WasRemoved(2) || !after.WasRemoved(2) || after.WasRemoved(1) {
		t.Errorf("removed: %v in %v, %v and %v in %v", joint.WasRemoved(2), joint, after.WasRemoved(2), after.WasRemoved(1), after)
	}
}

// A configuration remembers the IDs of at most removedMax removed members. Removing a member must
// still work when that list is full: the member's ID replaces another ID in the list.
func TestRemovalsAreUnlimited(t *testing.T) {
	const voter = 1 << 63
	c := Configuration{Members: []Member{{ID: voter, Role: Voter}}}
	for i := range ID(removedMax) {
		c.Removed = append(c.Removed, (i+1)<<50)
	}
	for _, id := range []ID{1, 1<<64 - 1, 3<<50 + 1, 2, voter + 1} {
		was := c
		for _, change := range []ConfigChange{{Add: []Member{{ID: id, Role: Learner}}}, {Remove: []ID{id}}} {
			next, err := c.apply(change)
			if err != nil {
				t.Fatalf("%+v: %v", change, err)
			}
			c = next
		}
		if _, known := slices.BinarySearch(c.Removed, id); !known || len(c.Removed) != removedMax || countDifferences(was.Removed, c.Removed) != 2 {
			t.Errorf("removal of %d: known %v, %d ids", id, known, len(c.Removed))
		}
	}
}
