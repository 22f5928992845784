package e2e

import (
	"bufio"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// program is a process that uses a generated client.
type program struct {
	t      *testing.T
	name   string
	in     io.WriteCloser
	out    *bufio.Scanner
	kill   func() error
	signal func(os.Signal) error
	pid    int
}

// startProgram starts a program, which is killed when the test ends.
func (c *cluster) startProgram(dir string, command []string, env ...string) *program {
	c.t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Stderr = dir, c.t.Output()
	cmd.WaitDelay = time.Second // a child of the program may keep its standard error open
	cmd.Env = append(os.Environ(), env...)
	in, err := cmd.StdinPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return &program{c.t, command[0], in, bufio.NewScanner(out), cmd.Process.Kill, cmd.Process.Signal, cmd.Process.Pid}
}

func (p *program) sendLine(line any) {
	fmt.Fprintln(p.in, line)
}

// readLine returns the next line that the program prints.
func (p *program) readLine() string {
	p.t.Helper()
	// Kill the program if it prints nothing in time, which makes the Scan below return false.
	defer time.AfterFunc(patience, func() { p.kill() }).Stop()
	if !p.out.Scan() {
		p.t.Fatalf("%s has ended, or said nothing for %v", p.name, patience)
	}
	return p.out.Text()
}

// writeClients prepares the Python and TypeScript versions of the named program from
// testdata/clients. In a temporary directory, it generates the client code, copies the program next
// to it, and compiles the TypeScript with the strictest options. It returns the directory and the
// commands that run the program there. The client code is generated from the given Lua scripts or,
// if there are none, from the objects deployed on the cluster.
func (c *cluster) writeClients(name string, scripts ...string) (dir string, commands [][]string) {
	c.t.Helper()
	dir, from := c.t.TempDir(), scripts
	if from == nil {
		from = []string{"-c", c.connect()}
	}
	for _, ext := range []string{"ts", "py"} {
		c.syncsh(append([]string{"generate", ext, "-o", filepath.Join(dir, "syncsh."+ext)}, from...)...)
		copyFile(c.t, "testdata/clients/"+name+"."+ext, filepath.Join(dir, name+"."+ext))
	}
	return dir, c.compileClients(dir, name)
}

// tscPath is TypeScript's compiler, within nodeModulesDir.
const tscPath = ".bin/tsc"

// compileClients compiles the TypeScript version of the named program in dir. It returns the
// commands that run the TypeScript and Python versions.
func (c *cluster) compileClients(dir, name string) [][]string {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600); err != nil {
		c.t.Fatal(err)
	}
	packages, err := filepath.Abs(nodeModulesDir)
	if err != nil {
		c.t.Fatal(err)
	}
	tsc := exec.Command(filepath.Join(packages, tscPath), name+".ts", "--strict", "--target", "es2022", "--lib", "es2022", "--module", "nodenext",
		"--types", "node", "--typeRoots", filepath.Join(packages, "@types"), "--noUncheckedIndexedAccess", "--exactOptionalPropertyTypes",
		"--noImplicitReturns", "--noImplicitOverride", "--noPropertyAccessFromIndexSignature", "--noUnusedLocals", "--noUnusedParameters",
		"--verbatimModuleSyntax", "--isolatedModules", "--erasableSyntaxOnly", "--skipLibCheck")
	tsc.Dir = dir
	if out, err := tsc.CombinedOutput(); err != nil {
		c.t.Fatalf("tsc: %v\n%s", err, out)
	}
	return [][]string{{"node", name + ".js"}, {"python3", name + ".py"}}
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	text, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// needClients skips the test if a tool needed to run the clients is missing.
func needClients(t *testing.T) {
	t.Helper()
	for _, name := range []string{"node", "python3", filepath.Join(nodeModulesDir, tscPath)} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("needs node, python3 and 'npm ci --prefix .ci': no %s", filepath.Base(name))
		}
	}
}

// TypeScript and Python programs increment one counter while the test kills leaders. The final
// count must equal the number of acknowledged calls. Each program must also receive every event
// once and in order, and its watch of the counter must reach the final value.
func TestClientsCountExactly(t *testing.T) {
	needClients(t)
	c := newCluster(t, 3)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "testdata/clients/tally.lua", "-c", c.connect())
	programs := c.startTally()
	for range 4 {
		c.awaitTallyIncrease(500)
		leader := c.node(c.awaitHealthy(3).Leader)
		leader.Kill()
		c.awaitHealthy(2)
		leader.start(t)
		c.awaitHealthy(3)
	}
	c.stopAndCheckTally(programs, 0)
}

// startTally generates clients, and starts TypeScript and Python programs that use them to
// increment the tally object.
func (c *cluster) startTally() []*program {
	return c.startPrograms(c.writeClients("tally"))
}

func (c *cluster) startPrograms(dir string, commands [][]string) (programs []*program) {
	for _, command := range commands {
		programs = append(programs, c.startProgram(dir, command, "SYNCSH_CONNECT="+c.connect()))
	}
	return programs
}

func (c *cluster) tally() (n int) {
	fmt.Sscan(c.syncsh("call", "tally", "get", "-c", c.connect()), &n)
	return n
}

// awaitTallyIncrease waits until the counter in the object "tally" has increased by more than n.
func (c *cluster) awaitTallyIncrease(n int) {
	before := c.tally()
	c.await("calls that go on", func() bool { return c.tally() > before+n })
}

// stopAndCheckTally tells the programs to stop incrementing the tally object, and checks that its
// count equals the number of acknowledged calls. The caller passes in acked the number of
// acknowledged calls that other clients made.
//
// It then increments the count once more. Each program watches the object's events and its value,
// and must report both the last event and the new count.
func (c *cluster) stopAndCheckTally(programs []*program, acked int) {
	t := c.t
	for _, p := range programs {
		p.sendLine("stop")
		n := 0
		fmt.Sscan(p.readLine(), &n)
		if n == 0 {
			t.Errorf("%s has counted nothing", p.name)
		}
		acked += n
	}
	if got := c.tally(); got != acked {
		t.Fatalf("%d calls were acknowledged, the tally is at %d", acked, got)
	}
	for _, p := range programs {
		p.sendLine(acked)
		p.readLine()
	}
	c.syncsh("call", "tally", "inc", "-c", c.connect())
	for _, p := range programs {
		if got, want := p.readLine(), fmt.Sprint(2*acked+2, " ", acked+1); got != want {
			t.Errorf("%s has seen the last event and value %s, want %s", p.name, got, want)
		}
	}
}

// TestClientsEdges checks how the generated clients handle unusual values, errors, missing
// permissions, a terminated watch and an expired session, both over HTTPS and through syncsh web.
func TestClientsEdges(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1)
	c.key = filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	cert, private := filepath.Join(c.dir, "cert.pem"), filepath.Join(c.dir, "private.pem")
	writeCertificate(t, cert, private)
	c.nodes[0].Args = append(c.nodes[0].Args, "--key-file", c.key, "--cert", cert, "--cert-key", private)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "counter", "kv", "lock", "-c", c.connect())
	c.syncsh("settings", "session_ttl", "1", "-c", c.connect())
	login := func(name, right string) string { return c.syncsh("user", "add", name, right, "-c", c.connect()) }
	ann := login("ann", "call")
	env := []string{"READER=" + login("ben", "read"), "NODE_EXTRA_CA_CERTS=" + cert, "SSL_CERT_FILE=" + cert}
	dir, commands := c.writeClients("edges")
	web := c.startProgram(dir, []string{binary, "web", "--addr", "127.0.0.1:0"}, "SYNCSH_CONNECT="+ann)
	web.readLine() // skip the line with the page's URL
	for _, connect := range []string{ann, strings.TrimPrefix(web.readLine(), "programs: ")} {
		for _, command := range commands {
			var got strings.Builder
			for p := c.startProgram(dir, command, append(env, "SYNCSH_CONNECT="+connect)...); p.out.Scan(); {
				got.WriteString(p.out.Text() + "\n")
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

// writeCertificate writes a TLS certificate for 127.0.0.1 to certFile, and its private key to
// keyFile.
func writeCertificate(t *testing.T, certFile, keyFile string) {
	t.Helper()
	s := httptest.NewTLSServer(nil)
	s.Close()
	pair := s.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err == nil {
		err = os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)
	}
	if err == nil {
		err = os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
