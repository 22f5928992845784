package membership

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/raft"
)

// Explain rewrites an error message from package raft, replacing a member's id with the
// member's name. That works only if raft's messages format ids the same way as the member list
// does, so the test uses a real error from raft.
func TestExplainNamesTheMember(t *testing.T) {
	duplicate := raft.Member{ID: 0xabc, Role: raft.Voter}
	_, err := raft.New(raft.Config{ID: duplicate.ID}, raft.Initial{
		Snapshot: raft.SnapshotMeta{Index: 1, Term: 1, Config: raft.Configuration{Members: []raft.Member{duplicate, duplicate}}},
	})
	if err == nil {
		t.Fatal("a member that is listed twice was accepted")
	}
	refused := &client.Error{Code: client.CodeBadArgument, Message: err.Error()}
	got := Explain(refused, client.Member{ID: duplicate.ID.String(), Name: "n4"})
	if !strings.Contains(got.Error(), "members n4 and n4") {
		t.Errorf("%q became %q", err, got)
	}
}

// Pick finds a member by name or id. If two members have the requested name, Pick must
// return an error that lists their ids, instead of choosing one.
func TestPick(t *testing.T) {
	members := []client.Member{
		{Name: "n1", ID: "0a", Role: "voter", Alive: true},
		{Name: "n2", ID: "0b", Role: "learner", Alive: true},
		{Name: "n2", ID: "0c", Role: "voter"},
	}
	for name, id := range map[string]string{"n1": "0a", "0b": "0b", "0c": "0c"} {
		if m, err := Pick(members, name); err != nil || m.ID != id {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
	want := "bad_argument: 2 members are named n2: 0b (learner, alive: yes), 0c (voter, alive: no); specify an id"
	if _, err := Pick(members, "n2"); err == nil || err.Error() != want {
		t.Errorf("n2: %v, want %s", err, want)
	}
	if _, err := Pick(members, "n3"); client.CodeOf(err) != client.CodeNotFound {
		t.Errorf("n3: %v", err)
	}
}
