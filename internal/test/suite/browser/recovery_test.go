package browser

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A page drops a visitor's values with their login, and outlasts faults of its provider and its proxy.
func TestPageRecovers(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1, clienttest.OptionalLogins(t)...)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/gateway/notes.lua", "../testdata/gateway/news.lua", "-c", c.Connect())
	secret := filepath.Join(c.Dir, "token.secret")
	nodetest.WriteText(t, secret, clienttest.TokenSecret)
	g := clienttest.StartGateway(t, clienttest.GatewayLogin(t, c.Connect()), "--secret-file", secret, "--public", "news.article")
	dir, command := clienttest.WriteTypeScript(c, "recovery")
	p := clienttest.StartProgram(c, dir, command, "GATEWAY=http://"+g.Addr+"/syncsh", "NODE="+c.Connect(), "SECRET="+clienttest.TokenSecret)
	if got := p.ReadLine(); got != "ok" {
		t.Errorf("it printed %q", got)
	}
}

// The token() of docs/reference/GATEWAY.md asks the provider twice a minute, whatever that responds.
func TestGuideSparesTheProvider(t *testing.T) {
	clienttest.Require(t)
	_, code, _ := strings.Cut(nodetest.MustReadFile(t, "../../../../docs/reference/GATEWAY.md"), "// token.js\n")
	code, _, _ = strings.Cut(code, "```")
	got := nodetest.CommandOutput(t, ".", nil, "node", "--input-type=module", "-e", code+`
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
