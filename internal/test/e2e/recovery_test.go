package e2e

import (
	"path/filepath"
	"testing"
)

// A page drops a visitor's values with their login, and outlasts faults of its provider and its proxy.
func TestPageRecovers(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/gateway/notes.lua", "testdata/gateway/news.lua", "-c", c.connect())
	secret := filepath.Join(c.dir, "token.secret")
	writeText(t, secret, tokenSecret)
	g := startGateway(t, c.connect(), "--secret-file", secret, "--public", "news.article")
	dir, command := c.writeTypeScript("recovery")
	p := c.startProgram(dir, command, "GATEWAY=http://"+g.addr+"/syncsh", "NODE="+c.connect(), "SECRET="+tokenSecret)
	if got := p.readLine(); got != "ok" {
		t.Errorf("it printed %q", got)
	}
}
