package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// A page drops a visitor's values with their login, and outlasts faults of its provider and its proxy.
func TestPageRecovers(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1, optionalLogins(t)...)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/gateway/notes.lua", "testdata/gateway/news.lua", "-c", c.connect())
	secret := filepath.Join(c.dir, "token.secret")
	writeText(t, secret, tokenSecret)
	g := startGateway(t, gatewayLogin(t, c.connect()), "--secret-file", secret, "--public", "news.article")
	dir, command := c.writeTypeScript("recovery")
	p := c.startProgram(dir, command, "GATEWAY=http://"+g.addr+"/syncsh", "NODE="+c.connect(), "SECRET="+tokenSecret)
	if got := p.readLine(); got != "ok" {
		t.Errorf("it printed %q", got)
	}
}

// The token() of docs/reference/GATEWAY.md asks the provider twice a minute, whatever that responds.
func TestGuideSparesTheProvider(t *testing.T) {
	needClients(t)
	_, code, _ := strings.Cut(mustReadFile(t, "../../../docs/reference/GATEWAY.md"), "// token.js\n")
	code, _, _ = strings.Cut(code, "```")
	got := commandOutput(t, ".", nil, "node", "--input-type=module", "-e", code+`
for (const status of [200, 401, 429]) {
  let requests = 0, last;
  globalThis.fetch = async () => {
    requests++;
    return new Response('{"token": "jwt"}', { status });
  };
  forgetToken();
  for (let ms = 0; ms < 60_000; ms += 250) {
    Date.now = () => ms;
    last = await token().catch(() => "error");
  }
  console.log(requests + " " + last);
}`)
	if want := "2 jwt\n2 null\n2 error"; strings.TrimSpace(got) != want {
		t.Errorf("got the requests and answers\n%s\nwant\n%s", got, want)
	}
}
