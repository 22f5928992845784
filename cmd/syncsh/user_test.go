package main

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// The connection string that syncsh prints for a user must list the addresses that the
// administrator connected through, followed by those of the other voters. Other hosts can't reach
// loopback addresses, so those must be left out unless there is no other address.
func TestAddrsForOthers(t *testing.T) {
	members := func(addrs ...string) (all []client.Member) {
		for _, a := range addrs {
			all = append(all, client.Member{Role: "voter", Addr: a})
		}
		return append(all, client.Member{Role: "learner", Addr: "10.0.0.9:7400"})
	}
	for _, k := range []struct {
		given   []string
		members []client.Member
		want    string
	}{
		{[]string{"10.0.0.2:7400"}, members("10.0.0.1:7400", "10.0.0.2:7400"), "10.0.0.2:7400 10.0.0.1:7400"},
		{[]string{"127.0.0.1:7400"}, members("10.0.0.1:7400", "10.0.0.2:7400"), "10.0.0.1:7400 10.0.0.2:7400"},
		{[]string{"127.0.0.1:7401"}, members("127.0.0.1:7400", "127.0.0.1:7401"), "127.0.0.1:7401 127.0.0.1:7400"},
		{[]string{"db.example:7400"}, members("127.0.0.1:7400"), "db.example:7400"},
	} {
		if got := strings.Join(addrsForOthers(k.given, k.members), " "); got != k.want {
			t.Errorf("%v: %s, want %s", k.given, got, k.want)
		}
	}
}
