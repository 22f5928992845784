package main

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/raft"
)

// memberError rewrites an error message from package raft, replacing a member's id with the
// member's name. That works only if raft's messages format ids the same way as the member list
// does, so the test uses a real error from raft.
func TestMemberErrorNamesTheMember(t *testing.T) {
	duplicate := raft.Member{ID: 0xabc, Role: raft.Voter}
	_, err := raft.New(raft.Config{ID: duplicate.ID}, raft.Initial{
		Snapshot: raft.SnapshotMeta{Index: 1, Term: 1, Config: raft.Configuration{Members: []raft.Member{duplicate, duplicate}}},
	})
	if err == nil {
		t.Fatal("a member that is listed twice was accepted")
	}
	refused := &client.Error{Code: client.CodeBadArgument, Message: err.Error()}
	got := memberError(refused, client.Member{ID: duplicate.ID.String(), Name: "n4"})
	if !strings.Contains(got.Error(), "members n4 and n4") {
		t.Errorf("%q became %q", err, got)
	}
}
