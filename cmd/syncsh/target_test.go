package main

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// TestUnreachable: who has named no node is told how to name one.
func TestUnreachable(t *testing.T) {
	refused := &client.Error{Code: client.CodeNoLeader, Message: "no node reachable"}
	for _, c := range []struct {
		flags targetFlags
		want  string
	}{
		{targetFlags{}, "use -c HOST:PORT or SYNCSH_CONNECT to connect to another node"},
		{targetFlags{named: true}, "no node reachable"},
		{targetFlags{login: "ann@example"}, "-c " + localAddr + " for a node on this host"},
	} {
		if got := c.flags.explain(refused).Error(); !strings.HasSuffix(got, c.want) {
			t.Errorf("%+v: %q, want %q", c.flags, got, c.want)
		}
	}
}
