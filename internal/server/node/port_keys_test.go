package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// keyFile writes the given cluster keys to a file, and returns the file's path. If path is empty,
// it creates a new temporary file.
func keyFile(t *testing.T, path string, keys ...secure.Key) string {
	t.Helper()
	if path == "" {
		path = filepath.Join(t.TempDir(), "key")
	}
	text := ""
	for _, k := range keys {
		text += k.Line() + "\n"
	}
	if err := os.WriteFile(path+"~", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+"~", path); err != nil {
		t.Fatal(err)
	}
	return path
}

func dialWith(t *testing.T, cfg client.Config) (*client.Client, error) {
	cfg.Timeout = patience
	if cfg.Dial == nil {
		cfg.Dial = memnet.Dialer(t)
	}
	cl, err := client.Dial(context.Background(), cfg)
	if err == nil {
		t.Cleanup(func() { cl.Close() })
	}
	return cl, err
}

// trafficRecorder records the bytes that pass through a client's connections, so that a test can
// check whether they are encrypted.
type trafficRecorder struct {
	mu  sync.Mutex
	all []byte
}

func (t *trafficRecorder) dialer(test *testing.T) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := memnet.Dialer(test)(ctx, addr)
		return tappedConn{conn, t}, err
	}
}

func (t *trafficRecorder) has(text string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return bytes.Contains(t.all, []byte(text))
}

func (t *trafficRecorder) keep(b []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, b...)
}

type tappedConn struct {
	net.Conn
	*trafficRecorder
}

func (c tappedConn) Write(b []byte) (int, error) {
	c.keep(b)
	return c.Conn.Write(b)
}

func (c tappedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.keep(b[:n])
	return n, err
}

// A cluster with a key encrypts its client connections. It accepts clients and nodes that have the
// key, and refuses those with a wrong key or none, with an error that says what is wrong.
func TestClusterKey(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		key := keyFile(t, "", secure.NewKey())
		_, addrs := startThree(t, func(_ int, cfg *Config) { cfg.KeyFile = key })
		var traffic trafficRecorder
		cl, err := dialWith(t, client.Config{Addrs: addrs, KeyFile: key, Dial: traffic.dialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deploy(t, cl)
		if traffic.has("counter") || !traffic.has("\x16\x03") {
			t.Error("who listens learns what is called")
		}
		if v, err := cl.Call(context.Background(), "counter", "inc", 5); err != nil || v[0] != int64(5) {
			t.Fatal(v, err)
		}
		other := keyFile(t, "", secure.NewKey())
		for want, cfg := range map[string]client.Config{
			"this cluster wants a login: run 'syncsh login'": {},
			"has another key: compare --key-file":            {KeyFile: other},
			"unknown user or wrong secret":                   {User: "anna", Secret: secure.NewSecret().String()},
		} {
			cfg.Addrs = addrs[:1]
			if _, err := dialWith(t, cfg); client.CodeOf(err) != client.CodeDenied || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		for want, file := range map[string]string{"has a different cluster key": other, "requires a cluster key; set --key-file": ""} {
			n, err := tryStart(t, Config{Name: "n4", Addr: memnet.Addrs(t, 1)[0], KeyFile: file, Join: addrs})
			if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
			if n != nil {
				n.Kill()
			}
		}
		fourth := startNode(t, Config{Name: "n6", Addr: memnet.Addrs(t, 1)[0], KeyFile: key, Join: addrs})
		defer fourth.Kill()
		await(t, fourth)
		members, err := cl.Members(context.Background())
		if err != nil || len(members) != 4 {
			t.Errorf("%d members, %v", len(members), err)
		}
	})
}

// The key is rotated while calls continue. No call fails, and the old key is
// refused afterwards.
func TestKeyIsReplaced(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		old, next := secure.NewKey(), secure.NewKey()
		var files []string
		nodes, addrs := startThree(t, func(_ int, cfg *Config) {
			cfg.KeyFile = keyFile(t, "", old)
			files = append(files, cfg.KeyFile)
		})
		admin := keyFile(t, "", old)
		cl, err := dialWith(t, client.Config{Addrs: addrs, KeyFile: admin})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deploy(t, cl)
		ctx, stop := context.WithCancel(context.Background())
		var calls atomic.Int64
		done := make(chan error, 1)
		go func() {
			for ; ctx.Err() == nil; time.Sleep(TickInterval) {
				if _, err := cl.Call(context.Background(), "counter", "inc"); err != nil {
					done <- err
					return
				}
				calls.Add(1)
			}
			done <- nil
		}()
		knows := func(marks ...string) func() bool {
			return func() bool {
				return !slices.ContainsFunc(nodes, func(n *Node) bool { return !slices.Equal(n.keys().Marks(), marks) })
			}
		}
		keyFile(t, admin, old, next)
		for _, f := range []string{files[2], files[0], files[1]} {
			keyFile(t, f, old, next)
		}
		awaitCondition(t, "all nodes know both keys", knows(old.Mark(), next.Mark()))
		for _, f := range []string{files[1], files[2], files[0]} {
			keyFile(t, f, next)
		}
		awaitCondition(t, "all nodes know the new key only", knows(next.Mark()))
		was := calls.Load()
		awaitCondition(t, "calls go on", func() bool { return calls.Load() > was+100 || len(done) > 0 })
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if v, err := cl.Query(context.Background(), "counter", "get"); err != nil || v[0] != calls.Load() {
			t.Errorf("%v %v after %d calls", v, err, calls.Load())
		}
		if _, err := dialWith(t, client.Config{Addrs: addrs, KeyFile: keyFile(t, "", old)}); client.CodeOf(err) != client.CodeDenied {
			t.Errorf("the old key: %v", err)
		}
	})
}

// If the cluster key changes while a node is still connecting to a peer, the node reconnects with
// the new key, just as it does for established connections.
func TestKeyIsReplacedWhileAPeerIsDialed(t *testing.T) {
	old, next := secure.NewKey(), secure.NewKey()
	n := startNode(t, Config{Name: "n1", Addr: memnet.Addrs(t, 1)[0], KeyFile: keyFile(t, "", old), Expect: 1})
	defer n.Kill()
	await(t, n)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	n.book.heard(7, "n2", l.Addr().String())
	defer n.newPeer(7).cancel()
	for _, k := range []secure.Key{old, next} {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(patience)) // error ignored: the next read would fail too
		// Wait for the node's first byte. By then it has chosen the keys for this connection.
		conn, _, err = peek(conn)
		if err != nil {
			t.Fatal(err)
		}
		n.guard.keys.Store(&secure.Keys{next})
		c, err := secure.Accept(conn, secure.Keys{k}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := wire.ReadPreamble(c); err != nil {
			t.Fatal(err)
		}
		r := wire.NewReader(c, wire.FrameBytesMax)
		if _, err := r.Next(); err != nil {
			t.Fatal(err)
		}
		welcome, mark := wire.BeginFrame(nil)
		c.Write(wire.EndFrame(wire.AppendPeerWelcome(welcome, wire.Version), mark)) // error ignored: the next read would fail too
		if k == next {
			return
		}
		// Read messages, skipping pings, until one has the flag Again set. With that flag, the node
		// announces that it will reconnect, in this case with the new key.
		for m := (wire.PeerMessage{}); !m.Again; {
			frame, err := r.Next()
			if m, _ = wire.DecodePeer(frame); err != nil || (!m.Again && m.Ping == nil) {
				t.Fatalf("%+v %v", m, err)
			}
		}
	}
}

// If a node's key file becomes unreadable, the node must keep its current keys, and must log the
// problem only once.
func TestUnreadableKeyFile(t *testing.T) {
	var log logLines
	key := secure.NewKey()
	n := &Node{cfg: Config{KeyFile: keyFile(t, "", key)}, log: slog.New(slog.NewTextHandler(&log, nil))}
	if err := n.loadKeys(); err != nil {
		t.Fatal(err)
	}
	// Make the key file empty and then incomplete, as if it were still being copied.
	for _, text := range []string{"", key.Line()[:20]} {
		if err := os.WriteFile(n.cfg.KeyFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		n.rereadKeys()
		n.rereadKeys()
	}
	if got := strings.Count(log.all.String(), "failed to read the key file"); got != 2 || !slices.Equal(n.keys(), secure.Keys{key}) {
		t.Errorf("%d lines, keys %v", got, n.keys().Marks())
	}
}

// A key file that all users can read gets a warning when it is reloaded, because a rotation needs
// no restart.
func TestReloadedKeyFileIsExposed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		if runtime.GOOS == "windows" {
			t.Skip("skipped: Windows has no file modes")
		}
		for mode, want := range map[os.FileMode]int{0o640: 0, 0o644: 1} {
			var log logLines
			key := secure.NewKey()
			file := keyFile(t, "", key)
			n, err := tryStart(t, Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 1, KeyFile: file, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(n.Kill)
			next := keyFile(t, "", key, secure.NewKey())
			if err := errors.Join(os.Chmod(next, mode), os.Rename(next, file)); err != nil {
				t.Fatal(err)
			}
			awaitCondition(t, "the keys are reloaded", func() bool { return len(n.keys()) == 2 })
			n.Kill()
			if got := strings.Count(log.all.String(), "chmod o= "+file); got != want {
				t.Errorf("mode %v: %d warnings, want %d", mode, got, want)
			}
		}
	})
}

// A cluster without a key can get one through two rolling restarts. The first gives each node the
// key but still allows insecure connections. The second makes the key mandatory.
func TestOpenClusterGetsAKey(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		var configs []Config
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { configs = append(configs, *cfg) })
		cl, err := dialWith(t, client.Config{Addrs: addrs})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deploy(t, cl)
		key := keyFile(t, "", secure.NewKey())
		restart := func(insecure bool) {
			for i, n := range nodes {
				if err := n.Stop(context.Background()); err != nil {
					t.Fatal(err)
				}
				configs[i].KeyFile, configs[i].Insecure = key, insecure
				nodes[i] = startNode(t, configs[i])
				t.Cleanup(nodes[i].Kill)
				await(t, nodes[i])
				if !insecure {
					continue
				}
				if _, err := cl.Call(context.Background(), "counter", "inc"); err != nil {
					t.Fatal(err)
				}
			}
		}
		restart(true)
		restart(false)
		if _, err := dialWith(t, client.Config{Addrs: addrs}); client.CodeOf(err) != client.CodeDenied {
			t.Errorf("a client without the key: %v", err)
		}
		admin, err := dialWith(t, client.Config{Addrs: addrs, KeyFile: key})
		if err != nil {
			t.Fatal(err)
		}
		defer admin.Close()
		if v, err := admin.Call(context.Background(), "counter", "inc"); err != nil || v[0] != int64(4) {
			t.Error(v, err)
		}
	})
}

// A second node is started on a copy of a running node's data directory. It must fail to start, and
// must not disturb the original node.
func TestCopyDoesNotStart(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		var configs []Config
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { configs = append(configs, *cfg) })
		copied := configs[1]
		copied.Data = t.TempDir()
		if err := os.CopyFS(copied.Data, os.DirFS(configs[1].Data)); err != nil {
			t.Fatal(err)
		}
		copied.Addr = memnet.Addrs(t, 1)[0]
		want := fmt.Sprintf(duplicateText, "n2", addrs[1])
		if n, err := tryStart(t, copied); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want) {
			if n != nil {
				n.Kill()
			}
			t.Errorf("%v, want %q", err, want)
		}
		// A copy that does not know the original's address can't detect the original at startup. The
		// other nodes must then refuse the copy's hello when it connects to them.
		hello := wire.PeerHello{Versions: wire.Spoken(), Cluster: nodes[0].Cluster(), From: nodes[1].id, To: nodes[0].id, Name: "n2", Addr: copied.Addr, Run: 1}
		// The first refusal raises no alarm, because that hello may come from a process that has since
		// exited. A later refusal must raise one.
		for attempt := range 2 {
			time.Sleep(duplicateAlarmAfter)
			if _, refusal := nodes[0].checkHello(hello); refusal.Reason != wire.RefusedDuplicate || !strings.Contains(refusal.Text, want) {
				t.Errorf("%+v", refusal)
			}
			nodes[0].alarms.mu.Lock()
			if alarm := nodes[0].alarms.kind["second_run"] != nil; alarm != (attempt == 1) {
				t.Errorf("refused %d times: alarm %v", attempt+1, alarm)
			}
			nodes[0].alarms.mu.Unlock()
		}
		cl := dial(t, nodes[1])
		defer cl.Close()
		deploy(t, cl)
		// A copy that advertises the original's address does not start either.
		copied.Advertise = addrs[1]
		if n, err := tryStart(t, copied); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want) {
			if n != nil {
				n.Kill()
			}
			t.Errorf("%v, want %q", err, want)
		}
		copied.Advertise = ""
		hello.Addr = addrs[1]
		if _, refusal := nodes[0].checkHello(hello); refusal.Reason != wire.RefusedDuplicate {
			t.Errorf("%+v", refusal)
		}
		hello.Run = nodes[1].run
		if nodes[0].duplicateOf(hello) != "" {
			t.Error("the original is taken for a copy")
		}
		// Once the original node has stopped, a node with its data directory may start at another
		// address.
		nodes[1].Kill()
		moved := configs[1]
		moved.Addr = copied.Addr
		n := startNode(t, moved)
		defer n.Kill()
		await(t, n)
	})
}

// A member refuses a peer connection from what looks like a duplicate of a running node. The
// refused node must survive a single such refusal, and shut down only if the refusals continue.
func TestOneDuplicateRefusalDoesNotStopNode(t *testing.T) {
	n := &loop{Node: &Node{}, duplicateSince: time.Now().Add(-time.Hour), duplicateHeard: time.Now().Add(-time.Hour)}
	refusal := wire.Refusal{Reason: wire.RefusedDuplicate}
	n.unwanted(refusal)
	if n.failed != nil {
		t.Error(n.failed)
	}
	n.duplicateSince = time.Now().Add(-2 * duplicatePatience)
	n.unwanted(refusal)
	if n.failed == nil {
		t.Error("the copy goes on")
	}
}

// beforeLoginReplyConn wraps the node's side of a connection. It calls the hook just before the
// node writes its response to a login, so that a test can replace the user's secret at that moment.
type beforeLoginReplyConn struct {
	net.Conn
	hook func()
}

func (c beforeLoginReplyConn) Write(b []byte) (int, error) {
	// A short write is the response to the login. The earlier handshake messages are longer,
	// because they include a certificate.
	if len(b) < 100 {
		c.hook()
	}
	return c.Conn.Write(b)
}

// If a user's secret is replaced during authentication, the old secret is not
// accepted.
func TestSecretReplacedDuringLogin(t *testing.T) {
	n := startNode(t, Config{Name: "n1", Addr: memnet.Addrs(t, 1)[0], KeyFile: keyFile(t, "", secure.NewKey())})
	defer n.Kill()
	users := func(s secure.Secret) access.Users {
		v := s.Verifier()
		return access.Users{"anna": {Name: "anna", Public: v.Public, Node: v.Node, Rights: access.Rights{{Right: access.Read}}}}
	}
	old := secure.NewSecret()
	for _, replaced := range []bool{false, true} {
		n.setUsers(users(old))
		clientEnd, nodeEnd := net.Pipe()
		go func() {
			// Dial's result is ignored on purpose: the test checks only the node's side of the handshake.
			secure.Dial(clientEnd, &secure.Credentials{User: "anna", Secret: old})
			clientEnd.Close()
		}()
		_, _, leave, err := n.prove(beforeLoginReplyConn{nodeEnd, func() {
			if replaced {
				n.setUsers(users(secure.NewSecret()))
			}
		}})
		leave()
		if (err != nil) != replaced {
			t.Errorf("replaced %v: %v", replaced, err)
		}
	}
}

// A removed member is notified of its removal and stops sending requests.
func TestRemovedMemberIsNotified(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, _ := startThree(t, nil)
		cl := dial(t, nodes[0])
		defer cl.Close()
		err := cl.RemoveMember(context.Background(), nodes[2].id.String())
		if err != nil && client.CodeOf(err) != client.CodeTimeout { // removing the leader may leave the outcome unknown
			t.Fatal(err)
		}
		role := func() string {
			told := make(chan string)
			nodes[2].inbox.do(func(l *loop) { told <- l.role() })
			return <-told
		}
		awaitCondition(t, "the member knows that it was removed", func() bool { return role() == "removed" })
	})
}

// A member's vote may still be needed while its removal is in the log but not committed. The leader
// must therefore keep accepting that member's connections until the removal is committed.
func TestRemovalThatIsNotCommitted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var partitionedID atomic.Uint64 // the id of a member whose messages are dropped
		nodes, _ := startThree(t, func(_ int, cfg *Config) {
			cfg.Link = func(id raft.ID) bool { return uint64(id) != partitionedID.Load() }
		})
		var n, removed *Node
		awaitCondition(t, "a leader with the removal in its log", func() (isMember bool) {
			leader := slices.IndexFunc(nodes, func(n *Node) bool { return n.leads.Load() })
			if leader < 0 {
				return false
			}
			n, removed = nodes[leader], nodes[(leader+1)%3]
			onLoop(n, func(l *loop) {
				// Check on the main loop that the node is still the leader. A follower would forward
				// the removal request instead of appending it to its own log.
				if l.replica.IsLeader() {
					partitionedID.Store(uint64(nodes[(leader+2)%3].id))
					l.replica.Submit(&resultRecorder{}, wire.Request{Op: wire.OpMember, Payload: wire.AppendMemberChange(nil, nil, []raft.ID{removed.id})})
				}
			})
			// A separate onLoop call ensures that the main loop has processed the removal request
			// before the configuration is read.
			onLoop(n, func(l *loop) { _, isMember = l.replica.Configuration().Member(removed.id) })
			if isMember {
				partitionedID.Store(0)
			}
			return !isMember
		})
		hello := wire.PeerHello{Versions: wire.Spoken(), Cluster: n.Cluster(), From: removed.id, To: n.id, Name: removed.Name(), Addr: removed.Addr(), Run: removed.run}
		if _, why := n.checkHello(hello); why.Text != "" {
			t.Errorf("refused: %s", why.Text)
		}
	})
}

// A removed node reports the role "removed", whatever its Raft role is. It may learn of its removal
// in the middle of an election, and would otherwise appear as a candidate forever.
func TestRemovedOverridesRole(t *testing.T) {
	n := startNode(t, Config{Name: "n1", Addr: memnet.Addrs(t, 1)[0], Single: true})
	defer n.Kill()
	<-n.Ready()
	roles := make(chan string, 2)
	n.inbox.do(func(l *loop) {
		roles <- l.role()
		l.removed = true
		roles <- l.role()
	})
	if before, then := <-roles, <-roles; before != "leader" || then != "removed" {
		t.Errorf("%s, then %s", before, then)
	}
}

// Many connections stall before they have authenticated, either sending nothing or only the start
// of a handshake. They must not keep a real client from connecting.
func TestSilentConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		key := keyFile(t, "", secure.NewKey())
		_, addrs := startThree(t, func(_ int, cfg *Config) { cfg.KeyFile = key })
		for i := range 2 * unprovenLimit() {
			conn, err := memnet.Dialer(t)(t.Context(), addrs[0])
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if i%2 == 0 {
				conn.Write([]byte{secure.FirstByte, 3, 1}) // may fail, because the node may have closed the connection
			}
		}
		cl, err := dialWith(t, client.Config{Addrs: addrs[:1], KeyFile: key})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deploy(t, cl)
	})
}

// A client opens hundreds of connections before it sends anything on them. As long as they are
// within the limit for unauthenticated connections, the node must not evict any of them.
func TestManyConnectionsAtOnce(t *testing.T) {
	effort.Long(t)
	for _, keys := range []secure.Keys{nil, {secure.NewKey()}} {
		cfg := Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 1}
		if keys != nil {
			cfg.KeyFile = keyFile(t, "", keys[0])
		}
		n := startNode(t, cfg)
		defer n.Kill()
		await(t, n)
		var conns []net.Conn
		for range min(800, unprovenLimit()) {
			conn, err := net.Dial("tcp", n.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conns = append(conns, conn)
		}
		oldest := conns[0] // if the node evicted any connection, it would be this oldest one
		if keys != nil {
			authenticated, err := secure.Dial(oldest, &secure.Credentials{Keys: keys})
			if err != nil {
				t.Fatal(err)
			}
			oldest = authenticated
		}
		hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RoleClient))
		oldest.Write(wire.EndFrame(wire.AppendHello(hello, "test"), mark)) // error ignored: the next read would fail too
		if _, err := wire.NewReader(oldest, wire.FrameBytesMax).Next(); err != nil {
			t.Errorf("with %d keys: %v", len(keys), err)
		}
	}
}

// authenticatedConn returns a connection that is authenticated with the given
// credentials.
func authenticatedConn(t *testing.T, addr string, c *secure.Credentials) *secure.Conn {
	t.Helper()
	raw, err := memnet.Dialer(t)(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { raw.Close() })
	raw.SetDeadline(time.Now().Add(patience)) // error ignored: the next read would fail too
	conn, err := secure.Dial(raw, c)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// When a key is removed from a node's key file, the node must close any connection that was
// authenticated with that key alone.
func TestConnectionEndsWithItsKey(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		old, addr := secure.NewKey(), memnet.Addrs(t, 1)[0]
		file := keyFile(t, "", old)
		n := startNode(t, Config{Name: "n1", Addr: addr, KeyFile: file, Expect: 1})
		defer n.Kill()
		await(t, n)
		conn := authenticatedConn(t, addr, &secure.Credentials{Keys: secure.Keys{old}})
		hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RoleClient))
		conn.Write(wire.EndFrame(wire.AppendHello(hello, "test"), mark)) // error ignored: the next read would fail too
		r := wire.NewReader(conn, wire.FrameBytesMax)
		if _, err := r.Next(); err != nil {
			t.Fatal(err)
		}
		keyFile(t, file, secure.NewKey())
		for {
			if _, err := r.Next(); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatal("it is still open")
			} else if err != nil {
				return
			}
		}
	})
}
