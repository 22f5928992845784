//go:build linux

package e2e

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
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/raft"
)

// newSecuredCluster starts three nodes, each with its own copy of the key file.
func newSecuredCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 3)
	c.key = filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	for _, p := range c.nodes {
		c.copyKey(p.keyFile(c))
		p.Args = append(p.Args, "--key-file", p.keyFile(c))
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "counter", "kv", "-c", c.connect())
	return c
}

func (p *process) keyFile(c *cluster) string { return filepath.Join(c.dir, p.Name+".key") }

// copyKey copies the administrator's key file to the given path.
func (c *cluster) copyKey(to string) {
	c.t.Helper()
	b, err := os.ReadFile(c.key)
	if err == nil {
		err = os.WriteFile(to+"~", b, 0o600)
	}
	if err = errors.Join(err, os.Rename(to+"~", to)); err != nil {
		c.t.Fatal(err)
	}
}

// runWithEnv runs a syncsh command with an additional environment variable, such as a user's
// login. It returns the exit code and the combined output.
func (c *cluster) runWithEnv(env string, args ...string) (code int, out string) {
	c.t.Helper()
	cmd := exec.Command(binary, args...)
	if env != "" {
		cmd.Env = append(os.Environ(), env)
	}
	cmd.Stdin = strings.NewReader("")
	b, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		c.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(b)
}

// addUser adds a user with the given permissions. It returns an environment variable, in the form
// NAME=VALUE, that makes a syncsh command log in as that user.
func (c *cluster) addUser(name string, permissions ...string) string {
	c.t.Helper()
	return "SYNCSH_CONNECT=" + c.syncsh(append([]string{"user", "add", name, "-c", c.connect()}, permissions...)...)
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
			if code, out := c.runWithEnv(env, args...); (code == 5) != (userLevel < permissionLevels[o.permission]) {
				t.Errorf("%s: syncsh %v: code %d, %s", who, args, code, out)
			}
		}
	}
	checkOperations("a stranger", "SYNCSH_CONNECT="+c.connect(), -1)
	for _, permission := range []string{"read", "call", "deploy", "admin"} {
		checkOperations("a user with "+permission, c.addUser("u-"+permission, permission), permissionLevels[permission])
	}
	t.Run("relay", func(t *testing.T) { c.checkRelayRefused(t) })
	t.Run("other key", func(t *testing.T) {
		other := filepath.Join(c.dir, "other.key")
		c.syncsh("keygen", other)
		addr := wiretest.Addrs(t, 1)[0]
		code, out := c.runWithEnv("", "node", "--name", "n9", "--addr", addr, "--data", filepath.Join(c.dir, "n9"), "--join", c.connect(), "--key-file", other)
		if _, err := os.Stat(filepath.Join(c.dir, "n9")); code != 2 || !strings.Contains(out, "has a different cluster key; check --key-file") || err == nil {
			t.Errorf("code %d, %s", code, out)
		}
	})
	t.Run("copy", func(t *testing.T) {
		copied := filepath.Join(c.dir, "copy")
		if err := os.CopyFS(copied, os.DirFS(c.nodes[1].data)); err != nil {
			t.Fatal(err)
		}
		addr := wiretest.Addrs(t, 1)[0]
		code, out := c.runWithEnv("", "node", "--name", "n2", "--addr", addr, "--data", copied, "--join", c.connect(), "--key-file", c.key)
		if want := "node n2 is already running at " + c.nodes[1].addr + "; can't start a copy of its data directory"; code != 2 || !strings.Contains(out, want) {
			t.Errorf("code %d, %s", code, out)
		}
		c.awaitHealthy(3)
	})
	t.Run("removed user", func(t *testing.T) {
		watch := exec.Command(binary, "watch", "counter")
		watch.Env = append(os.Environ(), c.addUser("anna", "read"))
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
		c.syncsh("user", "remove", "anna", "-c", c.connect())
		// Removing the user must end the watch with exit code 5. The error from Wait is ignored,
		// because the exit code is checked directly.
		watch.Wait()
		if watch.ProcessState.ExitCode() != 5 {
			t.Errorf("the watch of a removed user ended with %d", watch.ProcessState.ExitCode())
		}
	})
	t.Run("strangers", func(t *testing.T) { c.checkUnauthenticatedCost(t) })
	t.Run("liar", func(t *testing.T) { c.checkSurvivesMaliciousPeer(t) })
	t.Run("new key", func(t *testing.T) { c.checkKeyRotation(t) })
	c.checkNoSecretsLeaked(t)
}

// checkRelayRefused checks that authentication fails through a man in the middle that has
// a TLS connection to both the client and the node.
func (c *cluster) checkRelayRefused(t *testing.T) {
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
				out, err := tls.Dial("tcp", c.nodes[0].addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"syncsh"}})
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
	who, _, _ := strings.Cut(c.addUser("eve", "call"), "@")
	for env, args := range map[string][]string{"SYNCSH_KEY_FILE=" + c.key: {"-c", l.Addr().String()}, who + "@" + l.Addr().String(): nil} {
		if code, out := c.runWithEnv(env, append([]string{"call", "counter", "inc"}, args...)...); code != 5 && !strings.Contains(out, "another key") {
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
func (c *cluster) checkSurvivesMaliciousPeer(t *testing.T) {
	s := c.awaitHealthy(3)
	ids := map[string]raft.ID{}
	for _, n := range s.Nodes {
		id, err := strconv.ParseUint(n.ID, 16, 64)
		if err != nil {
			t.Fatal(err)
		}
		ids[n.Name] = raft.ID(id)
	}
	victim, impersonated := c.nodes[1], c.nodes[2]
	if s.Leader == impersonated.Name {
		impersonated = c.nodes[0]
	}
	keys, err := secure.ReadKeys(c.key)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(p *process) net.Conn {
		conn, err := net.Dial("tcp", p.addr)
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
			Versions: wire.Spoken(), Cluster: s.Cluster, From: m.From, To: m.To, Name: impersonated.Name, Addr: impersonated.addr, Run: welcome.Run,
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
	c.await("an alarm", func() bool {
		s := c.status()
		return s != nil && slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool {
			return n.Name == victim.Name && slices.ContainsFunc(n.Alarms, func(a client.Alarm) bool { return a.Name == "bad_message" || a.Name == "second_leader" })
		})
	})
	c.awaitHealthy(3)
	c.syncsh("call", "counter", "inc", "-c", c.connect())
}

// checkUnauthenticatedCost checks that 1,000 unauthenticated connections that send nothing use few
// of a node's resources.
func (c *cluster) checkUnauthenticatedCost(t *testing.T) {
	p := c.nodes[0]
	before := p.residentKiB(t)
	for range 1000 {
		conn, err := net.Dial("tcp", p.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	c.nodes[1].Kill()
	c.nodes[1].start(t)
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", p.addr)
	c.syncsh("call", "counter", "inc", "-c", p.addr)
	if more := p.residentKiB(t) - before; more > 64<<10 {
		t.Errorf("%d KiB more", more)
	}
}

// residentKiB returns the resident memory of the process in KiB.
func (p *process) residentKiB(t testing.TB) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), "VmRSS:")
	kib := 0
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		t.Fatal(err)
	}
	return kib
}

// checkKeyRotation rotates the key as docs/SECURITY.md describes, while calls
// continue.
func (c *cluster) checkKeyRotation(t *testing.T) {
	old := filepath.Join(c.dir, "old.key")
	c.copyKey(old)
	l := c.startLoad(4)
	c.syncsh("keygen", "--add", c.key)
	for _, p := range c.nodes {
		c.copyKey(p.keyFile(c))
	}
	c.await("all know the new key", func() bool {
		return strings.Count(c.syncsh("status", "--wait", "60s", "-c", c.connect()), "known by all reachable nodes") == 2
	})
	b, err := os.ReadFile(c.key)
	if err != nil {
		t.Fatal(err)
	}
	_, next, _ := bytes.Cut(b, []byte("\n"))
	if err := os.WriteFile(c.key, next, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*process{c.nodes[2], c.nodes[0], c.nodes[1]} {
		c.copyKey(p.keyFile(c))
	}
	c.await("the old key is refused", func() bool {
		for _, p := range c.nodes {
			if code, _ := c.runWithEnv("SYNCSH_KEY_FILE="+old, "status", "-c", p.addr); code == 0 {
				return false
			}
		}
		return true
	})
	was := l.acked.Load()
	c.await("calls go on", func() bool { return l.acked.Load() > was+100 })
	l.stop()
	if l.refused.Load()+l.unknown.Load() > 0 {
		t.Errorf("%d calls were refused, %d are unknown", l.refused.Load(), l.unknown.Load())
	}
}

// checkNoSecretsLeaked checks that no secret appears in the logs, the data directories
// or the process list.
func (c *cluster) checkNoSecretsLeaked(t *testing.T) {
	_, secret, _ := strings.Cut(strings.Split(c.addUser("zoe", "read"), "@")[0], "zoe:")
	key, err := os.ReadFile(c.key)
	if err != nil || len(secret) != 43 {
		t.Fatal(err, secret)
	}
	c.syncsh("snapshot", "-c", c.connect())
	backup := filepath.Join(c.dir, "backup")
	c.syncsh("backup", backup, "-c", c.connect())
	checkForSecrets := func(where string, b []byte) {
		for _, s := range []string{secret, strings.TrimSpace(string(key))} {
			if bytes.Contains(b, []byte(s)) {
				t.Errorf("%s has a secret", where)
			}
		}
	}
	for _, p := range c.nodes {
		checkForSecrets("the log of "+p.Name, []byte(p.Log()))
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.Pid()))
		if err != nil {
			t.Error(err)
		}
		checkForSecrets("the list of processes", b)
		err = filepath.WalkDir(p.data, func(path string, d fs.DirEntry, err error) error {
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
	checkForSecrets("log cat", []byte(c.syncsh("log", "cat", c.nodes[0].data)))
}
