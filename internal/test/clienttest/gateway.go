package clienttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const TokenSecret = "0123456789abcdef0123456789abcdef"

// OptionalLogins returns the flags of a node that has logins, but also serves clients without one.
func OptionalLogins(t testing.TB) []string {
	key := filepath.Join(t.TempDir(), "cluster.key")
	if out, err := exec.Command(nodetest.Binary, "keygen", key).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return []string{"--key-file", key, "--insecure"}
}

// GatewayLogin returns a connection string with which visitors may read everything, and call the methods that are
// deployed now. The node at addr must have OptionalLogins.
func GatewayLogin(t testing.TB, addr string) string {
	c := nodetest.Dial(t.Context(), t, client.Config{Addrs: strings.Split(addr, ",")})
	defer c.Close()
	args := append([]string{"user", "add", "site", "-c", addr, "--timeout", wiretest.Patience.String()}, GatewayPermissions(t, c)...)
	login, err := exec.Command(nodetest.Binary, args...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(login))
}

// GatewayPermissions returns the widest permissions that a gateway accepts. They name each deployed method.
func GatewayPermissions(t testing.TB, c *client.Client) []string {
	const namesMax = 64 // in one permission
	d, err := c.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var methods []string
	for _, o := range d.Objects {
		for _, m := range o.Methods {
			if o.Prototype == "" {
				methods = append(methods, "@"+o.Name+"."+m.Name)
			}
		}
	}
	permissions := []string{"read", "as:visitor:*"}
	for some := range slices.Chunk(methods, namesMax) {
		permissions = append(permissions, "call:"+strings.Join(some, ","))
	}
	return permissions
}

// StartGateway starts a gateway for the audience "notes", at which notes.greeting is public. Without flags,
// it verifies tokens with tokenSecret.
func StartGateway(t testing.TB, connect string, flags ...string) *nodetest.Member {
	if flags == nil {
		file := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(file, []byte(TokenSecret), 0o600); err != nil {
			t.Fatal(err)
		}
		flags = []string{"--secret-file", file}
	}
	g := &nodetest.Member{Addr: wiretest.Addrs(t, 1)[0]}
	g.Name, g.Binary, g.Env = "gateway", nodetest.Binary, []string{"SYNCSH_CONNECT=" + connect}
	g.Args = append([]string{"gateway", "--addr", g.Addr, "--audience", "notes", "--public", "notes.greeting"}, flags...)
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
