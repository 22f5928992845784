package clients

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// TypeScript and Python programs increment one counter while the test kills leaders. The final
// count must equal the number of acknowledged calls. Each program must also receive every event
// once and in order, and its watch of the counter must reach the final value.
func TestClientsCountExactly(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/clients/tally.lua", "-c", c.Connect())
	programs := clienttest.StartTally(c)
	for range 4 {
		clienttest.AwaitTallyIncrease(c, 500)
		leader := c.Node(c.AwaitHealthy(3).Leader)
		leader.Kill()
		c.AwaitHealthy(2)
		leader.MustStart(t)
		c.AwaitHealthy(3)
	}
	clienttest.StopAndCheckTally(c, programs, 0)
}

// TestClientsEdges checks how the generated clients handle unusual values, errors, missing
// permissions, a terminated watch and an expired session, both over HTTPS and through syncsh web.
func TestClientsEdges(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	cert, private := filepath.Join(c.Dir, "cert.pem"), filepath.Join(c.Dir, "private.pem")
	nodetest.WriteCertificate(t, cert, private)
	c.Nodes[0].Args = append(c.Nodes[0].Args, "--key-file", c.Key, "--cert", cert, "--cert-key", private)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "kv", "lock", "-c", c.Connect())
	c.Syncsh("settings", "session_ttl", "1", "-c", c.Connect())
	login := func(name, right string) string { return c.Syncsh("user", "add", name, right, "-c", c.Connect()) }
	ann := login("ann", "call")
	env := []string{"READER=" + login("ben", "read"), "NODE_EXTRA_CA_CERTS=" + cert, "SSL_CERT_FILE=" + cert}
	dir, commands := clienttest.WriteClients(c, "edges")
	web := clienttest.StartProgram(c, dir, []string{nodetest.Binary, "web", "--addr", "127.0.0.1:0"}, "SYNCSH_CONNECT="+ann)
	web.ReadLine() // skip the line with the page's URL
	for _, connect := range []string{ann, strings.TrimPrefix(web.ReadLine(), "programs: ")} {
		for _, command := range commands {
			var got strings.Builder
			for p := clienttest.StartProgram(c, dir, command, append(env, "SYNCSH_CONNECT="+connect)...); p.Out.Scan(); {
				got.WriteString(p.Out.Text() + "\n")
			}
			if got.String() != edges {
				t.Errorf("%s at %s prints\n%swant\n%s", command, connect, got.String(), edges)
			}
		}
	}
}

const edges = `different values: 3000
true ann
true true true true true true true true true true
true else 1
bad_argument not kv:set: key: expected string|number|boolean, got table
not_found not no method 'nothing' in counter; it has add, get, inc, set, sub
bad_argument not counter:inc changes the state: read=linearizable applies only to queries
not_found not no object "nothing"
denied not ben may not call anything
watch has ended: true
2 calls
`
