package clients

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A TypeScript program changes its visitor at awkward times, behind a gateway and behind a proxy.
func TestTypeScriptVisitors(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1, clienttest.OptionalLogins(t)...)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/gateway/notes.lua", "-c", c.Connect())
	g := clienttest.StartGateway(t, clienttest.GatewayLogin(t, c.Connect()))
	dir, command := clienttest.WriteTypeScript(c, "visitors")
	p := clienttest.StartProgram(c, dir, command, "GATEWAY=http://"+g.Addr+"/syncsh", "NODE="+c.Connect(), "SECRET="+clienttest.TokenSecret)
	if got := p.ReadLine(); got != "ok" {
		t.Errorf("it printed %q", got)
	}
}
