//go:build linux

package cluster

import (
	"bufio"
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/raft"
)

// newSecuredCluster starts three nodes, each with its own copy of the key file.
func newSecuredCluster(t *testing.T) *nodetest.Cluster {
	t.Helper()
	c := nodetest.NewCluster(t, 3)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	for _, p := range c.Nodes {
		copyKey(c, keyFile(p, c))
		p.Args = append(p.Args, "--key-file", keyFile(p, c))
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "kv", "-c", c.Connect())
	return c
}

func keyFile(p *nodetest.Member, c *nodetest.Cluster) string {
	return filepath.Join(c.Dir, p.Name+".key")
}

// copyKey copies the administrator's key file to the given path.
func copyKey(c *nodetest.Cluster, to string) {
	c.T.Helper()
	b, err := os.ReadFile(c.Key)
	if err == nil {
		err = os.WriteFile(to+"~", b, 0o600)
	}
	if err = errors.Join(err, os.Rename(to+"~", to)); err != nil {
		c.T.Fatal(err)
	}
}

// runWithEnv runs a syncsh command with an additional environment variable, such as a user's
// login. It returns the exit code and the combined output.
func runWithEnv(c *nodetest.Cluster, env string, args ...string) (code int, out string) {
	c.T.Helper()
	cmd := exec.Command(nodetest.Binary, args...)
	if env != "" {
		cmd.Env = append(os.Environ(), env)
	}
	cmd.Stdin = strings.NewReader("")
	b, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		c.T.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(b)
}

// addUser adds a user with the given permissions. It returns an environment variable, in the form
// NAME=VALUE, that makes a syncsh command log in as that user.
func addUser(c *nodetest.Cluster, name string, permissions ...string) string {
	c.T.Helper()
	return "SYNCSH_CONNECT=" + c.Syncsh(append([]string{"user", "add", name, "-c", c.Connect()}, permissions...)...)
}

// operations lists syncsh commands that send requests to a cluster, and the permission that each
// command requires.
var operations = []struct {
	permission string
	args       []string
}{
	{"none", []string{"status"}},
	{"none", []string{"members"}},
	{"read", []string{"call", "counter", "get"}},
	{"read", []string{"settings"}},
	{"read", []string{"scripts"}},
	{"call", []string{"call", "counter", "inc"}},
	{"call", []string{"eval", "return counter:inc()"}},
	{"deploy", []string{"deploy", "queue"}},
	{"deploy", []string{"drop", "queue"}},
	{"admin", []string{"settings", "events", "10000"}},
	{"admin", []string{"snapshot"}},
	{"admin", []string{"backup", "BACKUP"}},
	{"admin", []string{"user", "list"}},
	{"admin", []string{"user", "remove", "nobody"}},
	{"admin", []string{"transfer"}},
	{"admin", []string{"member", "promote", "n1"}},
}

// TestSecuredCluster checks the guarantees of docs/SECURITY.md against real node processes.
func TestSecuredCluster(t *testing.T) {
	c := newSecuredCluster(t)
	permissionLevels := map[string]int{"none": 0, "read": 1, "call": 2, "deploy": 3, "admin": 4}
	checkOperations := func(who, env string, userLevel int) {
		for _, o := range operations {
			args := append([]string{}, o.args...)
			for i := range args {
				args[i] = strings.Replace(args[i], "BACKUP", filepath.Join(t.TempDir(), "backup"), 1)
			}
			if code, out := runWithEnv(c, env, args...); (code == 5) != (userLevel < permissionLevels[o.permission]) {
				t.Errorf("%s: syncsh %v: code %d, %s", who, args, code, out)
			}
		}
	}
	checkOperations("a stranger", "SYNCSH_CONNECT="+c.Connect(), -1)
	for _, permission := range []string{"read", "call", "deploy", "admin"} {
		checkOperations("a user with "+permission, addUser(c, "u-"+permission, permission), permissionLevels[permission])
	}
	t.Run("relay", func(t *testing.T) { checkRelayRefused(c, t) })
	t.Run("other key", func(t *testing.T) {
		other := filepath.Join(c.Dir, "other.key")
		c.Syncsh("keygen", other)
		addr := wiretest.Addrs(t, 1)[0]
		code, out := runWithEnv(c, "", "node", "--name", "n9", "--addr", addr, "--data", filepath.Join(c.Dir, "n9"), "--join", c.Connect(), "--key-file", other)
		if _, err := os.Stat(filepath.Join(c.Dir, "n9")); code != 2 || !strings.Contains(out, "has a different cluster key; check --key-file") || err == nil {
			t.Errorf("code %d, %s", code, out)
		}
	})
	t.Run("copy", func(t *testing.T) {
		copied := filepath.Join(c.Dir, "copy")
		if err := os.CopyFS(copied, os.DirFS(c.Nodes[1].Data)); err != nil {
			t.Fatal(err)
		}
		addr := wiretest.Addrs(t, 1)[0]
		code, out := runWithEnv(c, "", "node", "--name", "n2", "--addr", addr, "--data", copied, "--join", c.Connect(), "--key-file", c.Key)
		if want := "node n2 is already running at " + c.Nodes[1].Addr + "; can't start a copy of its data directory"; code != 2 || !strings.Contains(out, want) {
			t.Errorf("code %d, %s", code, out)
		}
		c.AwaitHealthy(3)
	})
	t.Run("removed user", func(t *testing.T) {
		watch := exec.Command(nodetest.Binary, "watch", "counter")
		watch.Env = append(os.Environ(), addUser(c, "anna", "read"))
		out, err := watch.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := watch.Start(); err != nil {
			t.Fatal(err)
		}
		// Wait for the watch to print its initial value, which shows that it is established.
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		c.Syncsh("user", "remove", "anna", "-c", c.Connect())
		// Removing the user must end the watch with exit code 5. The error from Wait is ignored,
		// because the exit code is checked directly.
		watch.Wait()
		if watch.ProcessState.ExitCode() != 5 {
			t.Errorf("the watch of a removed user ended with %d", watch.ProcessState.ExitCode())
		}
	})
	t.Run("strangers", func(t *testing.T) { checkUnauthenticatedCost(c, t) })
	t.Run("liar", func(t *testing.T) { checkSurvivesMaliciousPeer(c, t) })
	t.Run("new key", func(t *testing.T) { checkKeyRotation(c, t) })
	checkNoSecretsLeaked(c, t)
}

// checkRelayRefused checks that authentication fails through a man in the middle that has
// a TLS connection to both the client and the node.
func checkRelayRefused(c *nodetest.Cluster, t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, NextProtos: []string{"syncsh"}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var mu sync.Mutex
	var traffic bytes.Buffer // records the traffic in both directions
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer in.Close()
				out, err := tls.Dial("tcp", c.Nodes[0].Addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"syncsh"}})
				if err != nil {
					return
				}
				defer out.Close()
				keep := func(w io.Writer) io.Writer {
					return writerFunc(func(b []byte) (int, error) {
						mu.Lock()
						defer mu.Unlock()
						traffic.Write(b)
						return w.Write(b)
					})
				}
				go io.Copy(keep(out), in) // copies until either side closes the connection
				io.Copy(keep(in), out)
			}()
		}
	}()
	who, _, _ := strings.Cut(addUser(c, "eve", "call"), "@")
	for env, args := range map[string][]string{"SYNCSH_KEY_FILE=" + c.Key: {"-c", l.Addr().String()}, who + "@" + l.Addr().String(): nil} {
		if code, out := runWithEnv(c, env, append([]string{"call", "counter", "inc"}, args...)...); code != 5 && !strings.Contains(out, "another key") {
			t.Errorf("%s: code %d, %s", env, code, out)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if traffic.Len() == 0 || strings.Contains(traffic.String(), "counter") {
		t.Errorf("the relay heard %q", traffic.String())
	}
}

type writerFunc func(b []byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }

// checkSurvivesMaliciousPeer checks that a malicious peer with the cluster key can't crash any
// node. The peer impersonates one of the followers and connects to n2. It claims to be the leader,
// and sends heartbeats, entries and a snapshot that contradict the real log. Each message is
// followed by the start of a huge frame that is never completed.
func checkSurvivesMaliciousPeer(c *nodetest.Cluster, t *testing.T) {
	s := c.AwaitHealthy(3)
	ids := map[string]raft.ID{}
	for _, n := range s.Nodes {
		id, err := strconv.ParseUint(n.ID, 16, 64)
		if err != nil {
			t.Fatal(err)
		}
		ids[n.Name] = raft.ID(id)
	}
	victim, impersonated := c.Nodes[1], c.Nodes[2]
	if s.Leader == impersonated.Name {
		impersonated = c.Nodes[0]
	}
	keys, err := secure.ReadKeys(c.Key)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(p *nodetest.Member) net.Conn {
		conn, err := net.Dial("tcp", p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		authenticated, err := secure.Dial(conn, &secure.Credentials{Keys: keys})
		if err != nil {
			t.Fatal(err)
		}
		return authenticated
	}
	// Each node process has a random ID, called Run, that the impersonator must present. To learn
	// it, connect to the impersonated node as a client and read the node's welcome message.
	clientConn := dial(impersonated)
	hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RoleClient))
	if _, err := clientConn.Write(wire.EndFrame(wire.AppendHello(hello, "liar"), mark)); err != nil {
		t.Fatal(err)
	}
	frame, err := wire.NewReader(clientConn, wire.HelloFrameBytesMax).Next()
	if err != nil {
		t.Fatal(err)
	}
	welcome, err := wire.DecodeWelcome(frame)
	if err != nil {
		t.Fatal(err)
	}
	commit, term := raft.Index(s.Index.Commit), raft.Term(s.Term)
	entries := []raft.Entry{{Index: commit + 100, Term: term + 1, Span: uint32(commit) + 99, Kind: raft.EntryNoop}}
	meta := raft.SnapshotMeta{Index: commit, Term: term + 1, Config: raft.Configuration{Members: []raft.Member{{ID: ids[impersonated.Name], Role: raft.Voter}}}}
	for _, m := range []raft.Message{
		{Kind: raft.MsgHeartbeat, Term: term},
		{Kind: raft.MsgAppend, Term: term + 1, LogIndex: 1, LogTerm: 1, Entries: entries},
		{Kind: raft.MsgSnapshot, Term: term + 1, Snapshot: &raft.SnapshotChunk{Meta: meta}},
		{Kind: raft.MsgHeartbeat, Term: 1 << 62},
	} {
		authenticated := dial(victim)
		m.From, m.To = ids[impersonated.Name], ids[victim.Name]
		b, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RolePeer))
		b = wire.EndFrame(wire.AppendPeerHello(b, wire.PeerHello{
			Versions: wire.Spoken(), Cluster: s.Cluster, From: m.From, To: m.To, Name: impersonated.Name, Addr: impersonated.Addr, Run: welcome.Run,
		}), mark)
		b, mark = wire.BeginFrame(b)
		b = wire.EndFrame(wire.AppendPeer(b, wire.PeerMessage{Raft: &m}), mark)
		// Append the start of an 80 MiB frame that is never completed.
		b = append(b, 0xff, 0xff, 0xff, 0x04, 0xdc, 0xff, 0xff)
		if _, err := authenticated.Write(b); err != nil {
			t.Fatal(err)
		}
		// Wait for the node's welcome message, which shows that it has accepted the connection.
		if _, err := wire.NewReader(authenticated, wire.HelloFrameBytesMax).Next(); err != nil {
			t.Fatal(err)
		}
	}
	// The node that received the forged messages must raise an alarm. While it waits, c.await also
	// fails the test if any node has crashed.
	c.Await("an alarm", func() bool {
		s := c.Status()
		return s != nil && slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool {
			return n.Name == victim.Name && slices.ContainsFunc(n.Alarms, func(a client.Alarm) bool { return a.Name == "bad_message" || a.Name == "second_leader" })
		})
	})
	c.AwaitHealthy(3)
	c.Syncsh("call", "counter", "inc", "-c", c.Connect())
}

// checkUnauthenticatedCost checks that 1,000 unauthenticated connections that send nothing use few
// of a node's resources.
func checkUnauthenticatedCost(c *nodetest.Cluster, t *testing.T) {
	p := c.Nodes[0]
	before := p.ResidentKiB(t)
	for range 1000 {
		conn, err := net.Dial("tcp", p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	c.Nodes[1].Kill()
	c.Nodes[1].MustStart(t)
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", p.Addr)
	c.Syncsh("call", "counter", "inc", "-c", p.Addr)
	if more := p.ResidentKiB(t) - before; more > 64<<10 {
		t.Errorf("%d KiB more", more)
	}
}

// checkKeyRotation rotates the key as docs/SECURITY.md describes, while calls
// continue.
func checkKeyRotation(c *nodetest.Cluster, t *testing.T) {
	old := filepath.Join(c.Dir, "old.key")
	copyKey(c, old)
	l := startLoad(c, 4)
	c.Syncsh("keygen", "--add", c.Key)
	for _, p := range c.Nodes {
		copyKey(c, keyFile(p, c))
	}
	c.Await("all know the new key", func() bool {
		return strings.Count(c.Syncsh("status", "--wait", "60s", "-c", c.Connect()), "known by all reachable nodes") == 2
	})
	b, err := os.ReadFile(c.Key)
	if err != nil {
		t.Fatal(err)
	}
	_, next, _ := bytes.Cut(b, []byte("\n"))
	if err := os.WriteFile(c.Key, next, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*nodetest.Member{c.Nodes[2], c.Nodes[0], c.Nodes[1]} {
		copyKey(c, keyFile(p, c))
	}
	c.Await("the old key is refused", func() bool {
		for _, p := range c.Nodes {
			if code, _ := runWithEnv(c, "SYNCSH_KEY_FILE="+old, "status", "-c", p.Addr); code == 0 {
				return false
			}
		}
		return true
	})
	was := l.acked.Load()
	c.Await("calls go on", func() bool { return l.acked.Load() > was+100 })
	l.stop()
	if l.refused.Load()+l.unknown.Load() > 0 {
		t.Errorf("%d calls were refused, %d are unknown", l.refused.Load(), l.unknown.Load())
	}
}

// checkNoSecretsLeaked checks that no secret appears in the logs, the data directories
// or the process list.
func checkNoSecretsLeaked(c *nodetest.Cluster, t *testing.T) {
	_, secret, _ := strings.Cut(strings.Split(addUser(c, "zoe", "read"), "@")[0], "zoe:")
	key, err := os.ReadFile(c.Key)
	if err != nil || len(secret) != 43 {
		t.Fatal(err, secret)
	}
	c.Syncsh("snapshot", "-c", c.Connect())
	backup := filepath.Join(c.Dir, "backup")
	c.Syncsh("backup", backup, "-c", c.Connect())
	checkForSecrets := func(where string, b []byte) {
		for _, s := range []string{secret, strings.TrimSpace(string(key))} {
			if bytes.Contains(b, []byte(s)) {
				t.Errorf("%s has a secret", where)
			}
		}
	}
	for _, p := range c.Nodes {
		checkForSecrets("the log of "+p.Name, []byte(p.Log()))
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.Pid()))
		if err != nil {
			t.Error(err)
		}
		checkForSecrets("the list of processes", b)
		err = filepath.WalkDir(p.Data, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return nil // skip directories, and files that the node has removed in the meantime
			}
			if b, err := os.ReadFile(path); err == nil {
				checkForSecrets(path, b)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	b, err := os.ReadFile(backup)
	if err != nil {
		t.Fatal(err)
	}
	checkForSecrets("the backup", b)
	checkForSecrets("log cat", []byte(c.Syncsh("log", "cat", c.Nodes[0].Data)))
}
