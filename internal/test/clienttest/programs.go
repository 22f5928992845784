package clienttest

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// Program is a process that uses a generated client.
type Program struct {
	T      *testing.T
	Name   string
	In     io.WriteCloser
	Out    *bufio.Scanner
	Kill   func() error
	Signal func(os.Signal) error
	Pid    int
}

// StartProgram starts a program, which is killed when the test ends.
func StartProgram(c *nodetest.Cluster, dir string, command []string, env ...string) *Program {
	c.T.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Stderr = dir, c.T.Output()
	cmd.WaitDelay = time.Second // a child of the program may keep its standard error open
	cmd.Env = append(os.Environ(), env...)
	in, err := cmd.StdinPipe()
	if err != nil {
		c.T.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return &Program{c.T, command[0], in, bufio.NewScanner(out), cmd.Process.Kill, cmd.Process.Signal, cmd.Process.Pid}
}

func (p *Program) SendLine(line any) {
	fmt.Fprintln(p.In, line)
}

// ReadLine returns the next line that the program prints.
func (p *Program) ReadLine() string {
	p.T.Helper()
	// Kill the program if it prints nothing in time, which makes the Scan below return false.
	defer time.AfterFunc(wiretest.Patience, func() { p.Kill() }).Stop()
	if !p.Out.Scan() {
		p.T.Fatalf("%s has ended, or said nothing for %v", p.Name, wiretest.Patience)
	}
	return p.Out.Text()
}

// WriteClients prepares the Python and TypeScript versions of the named program from
// testdata/clients. In a temporary directory, it generates the client code, copies the program next
// to it, and compiles the TypeScript with the strictest options. It returns the directory and the
// commands that run the program there. The client code is generated from the given Lua scripts or,
// if there are none, from the objects deployed on the cluster.
func WriteClients(c *nodetest.Cluster, name string, scripts ...string) (dir string, commands [][]string) {
	c.T.Helper()
	dir, from := c.T.TempDir(), scripts
	if from == nil {
		from = []string{"-c", c.Connect()}
	}
	for _, ext := range []string{"ts", "py"} {
		c.Syncsh(append([]string{"generate", ext, "-o", filepath.Join(dir, "syncsh."+ext)}, from...)...)
		nodetest.CopyFile(c.T, "../testdata/clients/"+name+"."+ext, filepath.Join(dir, name+"."+ext))
	}
	return dir, CompileClients(c, dir, name)
}

// TSCPath is TypeScript's compiler, within nodeModulesDir.
const TSCPath = ".bin/tsc"

// CompileClients compiles the TypeScript version of the named program in dir. It returns the
// commands that run the TypeScript and Python versions.
func CompileClients(c *nodetest.Cluster, dir, name string) [][]string {
	c.T.Helper()
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600); err != nil {
		c.T.Fatal(err)
	}
	packages, err := filepath.Abs(NodeModulesDir)
	if err != nil {
		c.T.Fatal(err)
	}
	tsc := exec.Command(filepath.Join(packages, TSCPath), name+".ts", "--strict", "--target", "es2022", "--lib", "es2022", "--module", "nodenext",
		"--types", "node", "--typeRoots", filepath.Join(packages, "@types"), "--noUncheckedIndexedAccess", "--exactOptionalPropertyTypes",
		"--noImplicitReturns", "--noImplicitOverride", "--noPropertyAccessFromIndexSignature", "--noUnusedLocals", "--noUnusedParameters",
		"--verbatimModuleSyntax", "--isolatedModules", "--erasableSyntaxOnly", "--skipLibCheck")
	tsc.Dir = dir
	if out, err := tsc.CombinedOutput(); err != nil {
		c.T.Fatalf("tsc: %v\n%s", err, out)
	}
	return [][]string{{"node", name + ".js"}, {"python3", name + ".py"}}
}

// Require skips the test if a tool needed to run the clients is missing.
func Require(t *testing.T) {
	t.Helper()
	for _, name := range []string{"node", "python3", filepath.Join(NodeModulesDir, TSCPath)} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("needs node, python3 and 'npm ci --prefix .ci': no %s", filepath.Base(name))
		}
	}
}

// StartTally generates clients, and starts TypeScript and Python programs that use them to
// increment the tally object.
func StartTally(c *nodetest.Cluster) []*Program {
	dir, commands := WriteClients(c, "tally")
	return StartPrograms(c, dir, commands)
}

func StartPrograms(c *nodetest.Cluster, dir string, commands [][]string) (programs []*Program) {
	for _, command := range commands {
		programs = append(programs, StartProgram(c, dir, command, "SYNCSH_CONNECT="+c.Connect()))
	}
	return programs
}

func tally(c *nodetest.Cluster) (n int) {
	fmt.Sscan(c.Syncsh("call", "tally", "get", "-c", c.Connect()), &n)
	return n
}

// AwaitTallyIncrease waits until the counter in the object "tally" has increased by more than n.
func AwaitTallyIncrease(c *nodetest.Cluster, n int) {
	before := tally(c)
	c.Await("calls that go on", func() bool { return tally(c) > before+n })
}

// StopAndCheckTally tells the programs to stop incrementing the tally object, and checks that its
// count equals the number of acknowledged calls. The caller passes in acked the number of
// acknowledged calls that other clients made.
//
// It then increments the count once more. Each program watches the object's events and its value,
// and must report both the last event and the new count.
func StopAndCheckTally(c *nodetest.Cluster, programs []*Program, acked int) {
	t := c.T
	for _, p := range programs {
		p.SendLine("stop")
		n := 0
		fmt.Sscan(p.ReadLine(), &n)
		if n == 0 {
			t.Errorf("%s has counted nothing", p.Name)
		}
		acked += n
	}
	if got := tally(c); got != acked {
		t.Fatalf("%d calls were acknowledged, the tally is at %d", acked, got)
	}
	for _, p := range programs {
		p.SendLine(acked)
		p.ReadLine()
	}
	c.Syncsh("call", "tally", "inc", "-c", c.Connect())
	for _, p := range programs {
		if got, want := p.ReadLine(), fmt.Sprint(2*acked+2, " ", acked+1); got != want {
			t.Errorf("%s has seen the last event and value %s, want %s", p.Name, got, want)
		}
	}
}

// GenerateWith writes the Python and TypeScript clients that a release generates for the cluster's objects.
func GenerateWith(c *nodetest.Cluster, released, dir string) {
	c.T.Helper()
	old := *c
	old.CLI = released
	for _, language := range []string{"py", "ts"} {
		old.Syncsh("generate", language, "-o", filepath.Join(dir, "syncsh."+language), "-c", c.Connect())
	}
}

// WriteTypeScript generates a TypeScript client for the cluster's objects, and compiles it together
// with the program testdata/clients/NAME.ts. It returns the directory with the compiled program,
// and the command that runs the program there.
func WriteTypeScript(c *nodetest.Cluster, name string) (dir string, command []string) {
	c.T.Helper()
	dir = c.T.TempDir()
	c.Syncsh("generate", "ts", "-o", filepath.Join(dir, "syncsh.ts"), "-c", c.Connect())
	nodetest.CopyFile(c.T, "../testdata/clients/"+name+".ts", filepath.Join(dir, name+".ts"))
	return dir, CompileClients(c, dir, name)[0]
}
