//go:build unix

package clients

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// Three copies of a program form a cluster. Each copy starts its own node with the client library's
// class LocalNode. The test runs in Python and TypeScript, with and without a cluster key.
func TestClientsAreTheCluster(t *testing.T) {
	clienttest.Require(t)
	dir, commands := clienttest.WriteClients(nodetest.NewCluster(t, 0), "member", "../../../../scripts/counter.lua")
	for _, command := range commands {
		for _, keyed := range []bool{false, true} {
			t.Run(fmt.Sprint(command[0], "/key=", keyed), func(t *testing.T) {
				m := &memberCluster{Cluster: nodetest.NewCluster(t, 0), dir: t.TempDir(), addrs: wiretest.Addrs(t, 3)}
				m.command = []string{command[0], filepath.Join(dir, command[1])}
				if keyed {
					m.keyFile = filepath.Join(m.dir, "cluster.key")
					m.Syncsh("keygen", m.keyFile)
				}
				m.runLifecycle()
			})
		}
		// Python shares a node with a key, and TypeScript one without.
		t.Run(command[0]+"/shared", func(t *testing.T) {
			m := &memberCluster{Cluster: nodetest.NewCluster(t, 0), dir: t.TempDir(), addrs: wiretest.Addrs(t, 1)}
			m.command = []string{command[0], filepath.Join(dir, command[1])}
			if command[0] == "python3" {
				m.keyFile = filepath.Join(m.dir, "cluster.key")
				m.Syncsh("keygen", m.keyFile)
			}
			m.runShared()
		})
		t.Run(command[0]+"/throwaway", func(t *testing.T) {
			m := &memberCluster{Cluster: nodetest.NewCluster(t, 0), dir: t.TempDir(), command: []string{command[0], filepath.Join(dir, command[1])}}
			// Both have a log level, which must not make them compete for the default port.
			for _, p := range []*clienttest.Program{m.run(map[string]any{}, "counter"), m.run(map[string]any{}, "counter")} {
				m.awaitNodePID(p)
				m.wantCount = 0
				m.inc(p)
			}
		})
		t.Run(command[0]+"/errors", func(t *testing.T) {
			m := &memberCluster{Cluster: nodetest.NewCluster(t, 0), dir: t.TempDir(), command: []string{command[0], filepath.Join(dir, command[1])}}
			if err := os.WriteFile(filepath.Join(m.dir, "bad.lua"), []byte(`local B = object "b" function B:init() error("on purpose") end`), 0o600); err != nil {
				t.Fatal(err)
			}
			m.expect(m.run(map[string]any{"addr": "127.0.0.1:0", "durability": "memory"}, "bad.lua"), "on purpose")
			m.expect(m.run(map[string]any{"addr": "127.0.0.1:0"}), "set --data to a directory")
			m.expect(m.run(map[string]any{"adr": "127.0.0.1:0"}), "--adr")
			m.expect(m.run(map[string]any{"addr": "127.0.0.1:0", "keyFile": ""}), "--key-file must not be empty")
		})
	}
}

// A program that is restarted at once waits until its old node has released the port.
func TestSupervisedNodeWaitsForItsPort(t *testing.T) {
	t.Parallel()
	addr := wiretest.Addrs(t, 1)[0]
	old, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	c := &nodetest.Cluster{T: t}
	p := clienttest.StartProgram(c, t.TempDir(), []string{"sh", "-c", `exec "$0" node --supervised --expect 1 --durability memory --addr "$1" 2>&1`, nodetest.Binary, addr})
	for !strings.Contains(p.ReadLine(), "the port is in use") {
	}
	old.Close()
	for !strings.HasPrefix(p.ReadLine(), `{"members":["`+addr) {
	}
}

// A service manager sends its signals to all of a service's processes, and each inherits its
// notification socket. A supervised node ignores the signals, and sends nothing to the socket.
func TestSupervisedNodeAnswersOnlyToItsParent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket := filepath.Join(dir, "notify")
	manager, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	addr := wiretest.Addrs(t, 1)[0]
	c := &nodetest.Cluster{T: t}
	p := clienttest.StartProgram(c, dir, []string{nodetest.Binary, "node", "--supervised", "--expect=1", "--durability=memory", "--log-level=error", "--addr=" + addr, "counter"}, "NOTIFY_SOCKET="+socket)
	p.ReadLine() // it is ready

	for i, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGINT} {
		if err := syscall.Kill(p.Pid, signal); err != nil {
			t.Fatal(err)
		}
		if got, want := nodetest.OutputIn(t, dir, nodetest.Binary, "call", "counter", "inc", "-c", addr), strconv.Itoa(i+1); got != want {
			t.Errorf("after the signal %q the counter is %s, want %s", signal, got, want)
		}
	}

	p.SendLine("")
	for p.Out.Scan() { // until it has exited
	}
	// Whatever the node has sent comes before this message.
	const last = "end of test"
	if _, err := manager.WriteTo([]byte(last), manager.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	message := make([]byte, 100)
	n, _, err := manager.ReadFrom(message)
	if err != nil || string(message[:n]) != last {
		t.Errorf("the service manager got %q (%v), want nothing from the node", message[:n], err)
	}
}

// memberCluster is a cluster formed by instances of testdata/clients/member.py or member.ts, each
// of which runs its own node.
type memberCluster struct {
	*nodetest.Cluster
	dir, keyFile   string
	command, addrs []string
	wantCount      int // the value that the counter is expected to have
}

func (m *memberCluster) runLifecycle() {
	programs := []*clienttest.Program{m.start(0), m.start(1), m.start(2)}
	var nodePIDs []int
	for _, p := range programs {
		nodePIDs = append(nodePIDs, m.awaitNodePID(p))
		m.inc(p)
	}

	// A worker forked from a Python program can use the parent's node, and the node keeps running
	// when the worker exits.
	if m.command[0] == "python3" {
		m.fork(programs[1])
		m.inc(programs[1])
	}

	// Kill the first program's node. The program must be notified, and its next call must succeed
	// through another node.
	if err := syscall.Kill(nodePIDs[0], syscall.SIGKILL); err != nil {
		m.T.Fatal(err)
	}
	m.expect(programs[0], "the node at "+m.addrs[0]+" has ended")
	m.inc(programs[0])
	programs[0].SendLine("status")
	m.expect(programs[0], "2 alive, led by n")

	// Kill the second program. Its node must stop too, even if worker processes that the program
	// forked are still running. Then tell the other two programs to close their nodes, which must
	// also stop listening.
	programs[1].Kill()
	m.Await("the end of a killed owner's node", func() bool { return !isListening(m.addrs[1]) })
	for _, p := range []*clienttest.Program{programs[0], programs[2]} {
		p.SendLine("close")
		m.expect(p, "closed")
	}
	if isListening(m.addrs[2]) {
		m.T.Error("a closed node still listens")
	}

	// Restart two of the programs. Their nodes must have kept their data.
	programs = []*clienttest.Program{m.start(0), m.start(2)}
	for _, p := range programs {
		m.awaitNodePID(p)
		m.inc(p)
	}
	for _, p := range programs {
		p.SendLine("close")
		m.expect(p, "closed")
	}
}

// runShared starts several programs with the same node.
func (m *memberCluster) runShared() {
	options := map[string]any{"name": "a", "addr": m.addrs[0], "data": "data"}
	if m.keyFile != "" {
		options["keyFile"] = m.keyFile
	}
	writeScript := func(source string) {
		if err := os.WriteFile(filepath.Join(m.dir, "own.lua"), []byte(source), 0o600); err != nil {
			m.T.Fatal(err)
		}
	}
	writeScript(`object "own"`)
	first := m.run(options, "counter", "own.lua")
	pid := m.awaitNodePID(first)
	second := m.run(options, "counter", "own.lua")
	if got := m.awaitNodePID(second); got != pid {
		m.T.Errorf("the second program has the node %d, want %d", got, pid)
	}
	m.inc(first)
	m.inc(second)

	// A program that starts after an edit deploys it, or fails if it is rejected. So does one with
	// other options. Neither disturbs the node.
	writeScript(`local Own = object "own" local B = object "b" function B:init() error("on purpose") end`)
	m.expect(m.run(options, "counter", "own.lua"), "on purpose")
	const edited = `object "own" -- edited`
	writeScript(edited)
	third := m.run(options, "counter", "own.lua")
	m.awaitNodePID(third)
	third.SendLine("close")
	m.expect(third, "closed")
	options["priority"] = 5
	m.expect(m.run(options, "counter"), "--priority=0 instead of --priority=5")

	// A service manager's SIGTERM leaves the node to its program.
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		m.T.Fatal(err)
	}
	m.inc(first)

	// The second program takes over when the node is killed, and doesn't bring its old script back.
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		m.T.Fatal(err)
	}
	m.expect(first, "has ended: "+map[string]string{"python3": "signal 9", "node": "SIGKILL"}[m.command[0]])
	m.inc(second)
	m.Await("the new node's process id", func() bool {
		second.SendLine("pid")
		return m.awaitNodePID(second) != pid
	})
	m.Key = m.keyFile
	if got := m.Syncsh("scripts", "show", "own", "-c", m.addrs[0]); strings.TrimSpace(got) != edited {
		m.T.Errorf("after the takeover, own.lua is %q", got)
	}
	second.SendLine("close")
	m.expect(second, "closed")
	m.Key = ""
	if got := m.Syncsh("verify", filepath.Join(m.dir, "data")); strings.Contains(got, "supervised") {
		m.T.Errorf("verify reports the claim:\n%s", got)
	}
}

func (m *memberCluster) start(i int) *clienttest.Program {
	name := fmt.Sprint("n", i)
	options := map[string]any{"name": name, "addr": m.addrs[i], "join": m.addrs, "expect": 3, "data": name}
	if m.keyFile != "" {
		options["keyFile"] = m.keyFile
	}
	return m.run(options, "counter")
}

func (m *memberCluster) run(options map[string]any, scripts ...string) *clienttest.Program {
	text, _ := json.Marshal(options) // can't fail for plain values
	path := "PATH=" + filepath.Dir(nodetest.Binary) + string(os.PathListSeparator) + os.Getenv("PATH")
	return clienttest.StartProgram(m.Cluster, m.dir, slices.Concat(m.command, []string{string(text)}, scripts), path)
}

// awaitNodePID waits until a program reports that it is ready, and returns the process id of its
// node.
func (m *memberCluster) awaitNodePID(p *clienttest.Program) int {
	m.T.Helper()
	line := p.ReadLine()
	pid, err := strconv.Atoi(line)
	if err != nil {
		m.T.Fatalf("%s printed %q", p.Name, line)
	}
	return pid
}

func (m *memberCluster) expect(p *clienttest.Program, want string) {
	m.T.Helper()
	if got := p.ReadLine(); !strings.Contains(got, want) {
		m.T.Fatalf("%s printed %q, want %q", p.Name, got, want)
	}
}

func (m *memberCluster) inc(p *clienttest.Program) {
	m.T.Helper()
	m.wantCount++
	p.SendLine("inc")
	if got := p.ReadLine(); got != strconv.Itoa(m.wantCount) {
		m.T.Fatalf("%s counted %q, want %d", p.Name, got, m.wantCount)
	}
}

// fork tells the program p to fork worker processes. One of the workers keeps running until the
// test ends.
func (m *memberCluster) fork(p *clienttest.Program) {
	lingerFIFO := filepath.Join(m.dir, "linger")
	if err := syscall.Mkfifo(lingerFIFO, 0o600); err != nil {
		m.T.Fatal(err)
	}
	pipe, err := os.OpenFile(lingerFIFO, os.O_RDWR, 0)
	if err != nil {
		m.T.Fatal(err)
	}
	m.T.Cleanup(func() { pipe.Close() })
	p.SendLine("fork")
	m.expect(p, "forked")
	m.wantCount++
}

func isListening(addr string) bool {
	conn, err := net.Dial("tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
