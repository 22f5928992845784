package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const tokenSecret = "0123456789abcdef0123456789abcdef"

// optionalLogins returns the flags of a node that has logins, but also serves clients without one.
func optionalLogins(t testing.TB) []string {
	key := filepath.Join(t.TempDir(), "cluster.key")
	if out, err := exec.Command(binary, "keygen", key).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return []string{"--key-file", key, "--insecure"}
}

// gatewayLogin returns a connection string with which visitors may call and read everything. The node at addr
// must have optionalLogins.
func gatewayLogin(t testing.TB, addr string) string {
	login, err := exec.Command(binary, "user", "add", "site", "call", "read", "as:visitor:*", "-c", addr, "--timeout", patience.String()).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(login))
}

// startGateway starts a gateway for the audience "notes", at which notes.greeting is public. Without flags,
// it verifies tokens with tokenSecret.
func startGateway(t testing.TB, connect string, flags ...string) *process {
	if flags == nil {
		file := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(file, []byte(tokenSecret), 0o600); err != nil {
			t.Fatal(err)
		}
		flags = []string{"--secret-file", file}
	}
	g := &process{addr: wiretest.Addrs(t, 1)[0]}
	g.Name, g.Binary, g.Env = "gateway", binary, []string{"SYNCSH_CONNECT=" + connect}
	g.Args = append([]string{"gateway", "--addr", g.addr, "--audience", "notes", "--public", "notes.greeting"}, flags...)
	if err := g.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		nodetest.Finish(t, g)
		if strings.Contains(g.Log(), "eyJ") {
			t.Errorf("the gateway's log, which must have no token:\n%s", nodetest.Tail(g.Log(), 30))
		}
	})
	g.AwaitLine(t, "msg=ready")
	return g
}

// A TypeScript program changes its visitor at awkward times, behind a gateway and behind a proxy.
func TestTypeScriptVisitors(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1, optionalLogins(t)...)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/gateway/notes.lua", "-c", c.connect())
	g := startGateway(t, gatewayLogin(t, c.connect()))
	dir, command := c.writeTypeScript("visitors")
	p := c.startProgram(dir, command, "GATEWAY=http://"+g.addr+"/syncsh", "NODE="+c.connect(), "SECRET="+tokenSecret)
	if got := p.readLine(); got != "ok" {
		t.Errorf("it printed %q", got)
	}
}
