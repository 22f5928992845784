package main

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// If the user gave no address and no node is reachable, the error explains how to specify an
// address.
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
