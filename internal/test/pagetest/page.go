//go:build unix

package pagetest

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The code in this file executes a Markdown document from top to bottom, as a reader would follow
// it. The word after a code block's opening fence determines what is done with the block.
//
// In a "console" or "cluster" block, lines that start with "$ " are typed into a shell that the
// whole document shares. Lines that start with "> " are typed at the prompt of the preceding
// Command.
//
// A "console NAME" block works the same way, but uses a separate terminal with that name. Its
// command keeps running, so a later block with the same name and no command can continue it.
//
// In a "repl" block, lines that start with "> " are typed at the prompt of bin/syncsh.
//
// A block of code or configuration whose first line is a comment with a file name, such as "--
// shop.lua", is saved as that file.
//
// All other lines are expected output. page_output_test.go describes how it is compared.
//
// A block inside an HTML comment is executed like any other. Documents use this for steps that a
// reader need not see, such as cleaning up.
//
// Ports 7400 to 7405 are replaced by free ones. The commands cat, grep and psql are repeated until their
// output matches, since a background job may still be writing. After commands that start
// nodes, the test waits until the nodes have a leader.

// Step is one command or input from a document's code block, and the output that it must produce.
type Step struct {
	Kind, Name string // the words after the block's opening fence, as in "console ann"
	Line       int
	Command    string
	Input      []string // lines typed at the command's prompt
	Want       []string
}

// commentPrefixes maps the language of a fenced code block to the prefix of a line comment in that
// language.
var commentPrefixes = map[string]string{"lua": "-- ", "bash": "# ", "python": "# ", "ruby": "# ", "js": "// ", "ts": "// ", "tsx": "// ", "nginx": "# ", "conf": "# "}

func ParsePage(text string) []Step {
	var steps []Step
	var kind, name string
	open := false
	for i, line := range strings.Split(text, "\n") {
		if fence, ok := strings.CutPrefix(line, "```"); ok {
			open = !open
			kind, name, _ = strings.Cut(fence, " ")
			if open {
				steps = append(steps, Step{Kind: kind, Name: name, Line: i + 1})
			}
			continue
		}
		if !open {
			continue
		}
		s := &steps[len(steps)-1]
		typed, isInput := strings.CutPrefix(line, "> ")
		command, isCommand := strings.CutPrefix(line, "$ ")
		switch {
		case commentPrefixes[kind] != "":
			s.Want = append(s.Want, line)
		case isCommand:
			steps = append(steps, Step{Kind: kind, Name: name, Line: i + 1, Command: command})
		// In a block that names a terminal, such as "console ann", each input line starts a new
		// step. The output is then checked after every line.
		case isInput && name != "" && len(s.Input)+len(s.Want) > 0:
			steps = append(steps, Step{Kind: kind, Name: name, Line: i + 1, Input: []string{typed}})
		case isInput:
			s.Input = append(s.Input, typed)
		default:
			s.Want = append(s.Want, line)
		}
	}
	return steps
}

// Terminal is a process that the test types lines into.
type Terminal struct {
	t     *testing.T
	Cmd   *exec.Cmd
	in    io.WriteCloser
	Ended chan struct{}
	mu    sync.Mutex
	out   string // output that has not been consumed yet
	// outputReady signals that more output has been appended to out. Its capacity is 1.
	outputReady chan struct{}
}

// OpenTerminal starts bash with the given arguments in the directory dir. When the test ends, bash
// and all of its child processes are killed.
func OpenTerminal(t *testing.T, dir string, env []string, args ...string) *Terminal {
	t.Helper()
	x := &Terminal{t: t, Cmd: exec.Command("bash", args...), Ended: make(chan struct{}), outputReady: make(chan struct{}, 1)}
	x.Cmd.Dir, x.Cmd.Env, x.Cmd.Stdout, x.Cmd.Stderr = dir, env, x, x
	x.Cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var err error
	if x.in, err = x.Cmd.StdinPipe(); err == nil {
		err = x.Cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		x.Cmd.Wait() // the exit status is ignored; only the output is checked
		close(x.Ended)
	}()
	t.Cleanup(func() {
		// The error is ignored, because the processes may have exited already.
		syscall.Kill(-x.Cmd.Process.Pid, syscall.SIGKILL)
		<-x.Ended
	})
	return x
}

// Write collects the process's output.
func (x *Terminal) Write(b []byte) (int, error) {
	x.mu.Lock()
	x.out += string(b)
	x.mu.Unlock()
	select {
	case x.outputReady <- struct{}{}:
	default:
	}
	return len(b), nil
}

func (x *Terminal) typeLine(line string) {
	x.t.Helper()
	if _, err := io.WriteString(x.in, line+"\n"); err != nil {
		x.t.Fatalf("%q can't be typed: %v", line, err)
	}
}

// Take waits for output from the terminal's process, and consumes part of it. Each time more output
// arrives, it calls split to divide the unread output in two. When split reports success, take
// returns the first part of the output and leaves the rest unread. On timeout, it returns all
// unread output and false.
func (x *Terminal) Take(split func(out string) (taken, rest string, ok bool)) (string, bool) {
	deadline := time.After(wiretest.Patience)
	for {
		x.mu.Lock()
		taken, rest, ok := split(x.out)
		if ok {
			x.out = rest
		}
		out := x.out
		x.mu.Unlock()
		if ok {
			return taken, true
		}
		select {
		case <-x.outputReady:
		case <-deadline:
			return out, false
		}
	}
}

// TakeLines waits for n lines and consumes them.
func (x *Terminal) TakeLines(n int) string {
	got, _ := x.Take(func(out string) (string, string, bool) {
		lines := strings.SplitAfterN(out, "\n", n+1)
		if len(lines) <= n {
			return "", "", false
		}
		return strings.Join(lines[:n], ""), lines[n], true
	})
	return got
}

// commandEnd is a marker that the shell prints after each command, so that the test knows where the
// command's output ends.
const commandEnd = "\x01end of command\n"

// killedJobMessage matches the message that a non-interactive shell prints about a killed job.
var killedJobMessage = regexp.MustCompile(`(?m)^bash: line \d+: +\d+ Killed\b.*\n`)

// Run types a command into the terminal's shell, and returns the command's output. The input lines,
// if any, are passed to the command on its standard input.
func (x *Terminal) Run(command string, input []string) string {
	x.t.Helper()
	if len(input) > 0 {
		const end = "end of the input"
		command += " <<'" + end + "'\n" + strings.Join(input, "\n") + "\n" + end
	}
	x.typeLine(command + "\nprintf '\\001end of command\\n'")
	got, ok := x.Take(func(out string) (string, string, bool) { return strings.Cut(out, commandEnd) })
	if !ok {
		x.t.Fatalf("waited %v for %s; it printed\n%s", wiretest.Patience, command, got)
	}
	return killedJobMessage.ReplaceAllString(got, "")
}

// Page is a documentation page that is being executed.
type Page struct {
	T             *testing.T
	File          string
	Dir           string
	Addrs         []string // the free addresses that replace the document's ports 7400, 7401, ...
	Shell         *Terminal
	terminals     map[string]*Terminal
	indexes       LogIndexes
	nodesStarting bool // true if nodes have been started since the last call of awaitNodes
	nodesStarted  int  // number of nodes started
}

var (
	pagePort       = regexp.MustCompile(`127\.0\.0\.1:740[0-5]\b`)
	startNode      = regexp.MustCompile(`\bsyncsh node .*&( \w+=\$!)?$`)
	pollingCommand = regexp.MustCompile(`^(cat|grep|psql) `)
	fileName       = regexp.MustCompile(`^\w+(\.\w+)+$`)
	// embeddedREPL matches a command that opens a REPL on its own node instead of a cluster.
	embeddedREPL = regexp.MustCompile(`^(make run|(bin/)?syncsh( \S+\.lua)*)$`)
	// externalToolCommand matches a command in a document that runs an external program, such as
	// curl or python3. The document's test is skipped if such a program is missing. In CI, the
	// script .ci/run installs all of them.
	externalToolCommand = regexp.MustCompile(`(?m)^\$ (curl|nginx|node|npm|openssl|python3|ruby) `)
	// usesPackages matches a document whose programs import the Python or npm package.
	usesPackages = regexp.MustCompile(`--runtime import|-c 'from syncsh import|syncsh-\*\.(tgz|whl)`)
)

// RunDocument runs the commands in a Markdown document, given by its path in the checkout, and checks
// their output. It returns the number of steps executed and of nodes started. env is added to its shell's environment.
func RunDocument(t *testing.T, file string, env ...string) (steps, nodes int) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../..", file))
	if err != nil {
		t.Fatal(err)
	}
	if at := externalToolCommand.FindIndex(text); at != nil && effort.Quick() {
		// make test ends the document at the first command that needs an external program.
		text = append(text[:at[0]], "```"...)
	}
	// Find the external programs that the document needs. Include the script "setup" next to the
	// document, if there is one, because it runs such programs too.
	commands := string(text)
	if setup, err := os.ReadFile(filepath.Join("../../../..", filepath.Dir(file), "setup")); err == nil {
		commands += strings.ReplaceAll(string(setup), "\n", "\n$ ")
	}
	for _, m := range externalToolCommand.FindAllStringSubmatch(commands, -1) {
		if _, err := exec.LookPath(m[1]); err != nil || (m[1] == "npm" && !nodetest.Exists(clienttest.NodeModulesDir)) {
			t.Skipf("needs curl, openssl, nginx, node, python3, ruby and 'npm ci --prefix .ci' to run %s", file)
		}
	}
	p := &Page{T: t, File: file, Dir: NewFakeCheckout(t), Addrs: wiretest.Addrs(t, 6), terminals: map[string]*Terminal{}}
	if usesPackages.MatchString(commands) && !effort.Quick() {
		clienttest.LinkPackages(t, filepath.Join(p.Dir, "packages"))
	}
	if strings.Contains(commands, "$ python3 examples/pysyncobj/") {
		LinkPySyncObj(t, filepath.Join(p.Dir, "packages"))
	}
	p.Shell = OpenTerminal(t, p.Dir, append(p.Env(), env...))
	for _, s := range ParsePage(string(text)) {
		if p.RunStep(s) {
			steps++
		}
		if t.Failed() {
			p.PrintLogs()
			return steps, p.nodesStarted
		}
	}
	// If the document stops its nodes with "examples/nodes stop", check that no background job is
	// still running afterwards.
	if strings.Contains(string(text), "$ examples/nodes stop") {
		running := ""
		for deadline := time.Now().Add(wiretest.Patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
			// Run a foreground command first, because the shell may not notice that a job has
			// exited until it waits for another process.
			if running = p.Shell.Run("env true; jobs -r", nil); running == "" {
				break
			}
		}
		if running != "" {
			t.Errorf("%s leaves running\n%s", file, running)
		}
	}
	for name, x := range p.terminals {
		x.in.Close() // closing a pipe can't fail
		select {
		case <-x.Ended:
		case <-time.After(wiretest.Patience):
			t.Errorf("%s: terminal %s does not end", file, name)
		}
		x.mu.Lock()
		if x.out != "" {
			t.Errorf("%s: terminal %s also printed\n%s", file, name, x.out)
		}
		x.mu.Unlock()
	}
	for _, log := range p.files("*.log") {
		nodetest.CheckLog(t, filepath.Base(log), nodetest.MustReadFile(t, log))
	}
	return steps, p.nodesStarted
}

// NewFakeCheckout returns a temporary directory that looks like the repository's root to the
// commands in the documentation.
func NewFakeCheckout(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	goTool, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}
	for link, to := range map[string]string{"bin/syncsh": nodetest.Binary, "scripts": filepath.Join(root, "scripts"), "examples": filepath.Join(root, "examples")} {
		if err = os.MkdirAll(filepath.Dir(filepath.Join(dir, link)), 0o755); err == nil {
			err = os.Symlink(to, filepath.Join(dir, link))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	stubs := map[string]string{
		// Use a stub Makefile, because the real one would write its build output into the
		// repository. It ignores the REPL's exit code: an error ends one that reads a pipe, but not the reader's.
		"Makefile": "build wheel npm:\n\t@:\nrun:\n\t@" + MakeRunCommand(t) + " || true\n",
		// Replace npm with a stub that only links to the packages that .ci/run has already
		// installed, or to those of linkPackages, which include them. Replace go with a stub that
		// runs "go build -o FILE PACKAGE" in the real repository.
		"tools/npm": fmt.Sprintf("#!/bin/sh\nfrom='%s'\n[ -d \"$from\" ] || from='%s'\nexec ln -sfn \"$from\" node_modules\n",
			filepath.Join(dir, "packages/node_modules"), filepath.Join(root, ".ci/node_modules")),
		"tools/go": fmt.Sprintf("#!/bin/sh\nout=$PWD/$3\ncd '%s' && exec '%s' build -buildvcs=false -ldflags=-w -o \"$out\" \"$4\"\n", root, goTool),
	}
	if _, err := exec.LookPath("make"); err != nil { // a plain go test needs only Go
		stubs["tools/make"] = "#!/bin/sh\n[ \"$1\" != run ] || exec " + MakeRunCommand(t) + "\n"
	}
	for name, text := range stubs {
		file := filepath.Join(dir, name)
		if err = os.MkdirAll(filepath.Dir(file), 0o755); err == nil {
			err = os.WriteFile(file, []byte(text), 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// MakeRunCommand returns the command that "make run" executes once it has built bin/syncsh.
func MakeRunCommand(t *testing.T) string {
	t.Helper()
	recipe := regexp.MustCompile(`\nrun: build.*\n\t@(.*)\n\n`).FindStringSubmatch(nodetest.MustReadFile(t, "../../../../Makefile"))
	if recipe == nil {
		t.Fatal("the Makefile has no target run that builds and then executes one command")
	}
	return recipe[1]
}

// Env returns the environment for a document's commands. Normally it sets SYNCSH_CONNECT to the
// first node. It leaves the variable unset for documents that show another way to choose the node,
// such as syncsh login.
func (p *Page) Env() []string {
	// A reader's make is not nested in the one that runs this test, and so prints no directories.
	unset := []string{"SYNCSH_CONNECT", "MAKEFLAGS", "MAKELEVEL", "MFLAGS"}
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(unset, name)
	})
	if p.File != "docs/SECURITY.md" {
		env = append(env, "SYNCSH_CONNECT="+p.Addrs[0])
	}
	configRoot := filepath.Join(p.Dir, "config")
	configVariable, _ := wiretest.ConfigUnder(configRoot)
	return append(env, "NPM_CONFIG_UPDATE_NOTIFIER=false", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH="+filepath.Join(p.Dir, "packages"),
		configVariable+"="+configRoot, "PATH="+filepath.Join(p.Dir, "tools")+":"+filepath.Join(p.Dir, "bin")+":"+os.Getenv("PATH"))
}

// ToTestAddrs replaces the document's fixed addresses, such as 127.0.0.1:7400, with the free
// addresses that the test has reserved.
func (p *Page) ToTestAddrs(text string) string {
	return pagePort.ReplaceAllStringFunc(text, func(a string) string { return p.Addrs[a[len(a)-1]-'0'] })
}

// toDocumentAddrs replaces the test's addresses in a command's output with the ones written in the
// document.
func (p *Page) toDocumentAddrs(text string) string {
	for i, a := range p.Addrs {
		text = strings.ReplaceAll(text, a, fmt.Sprintf("127.0.0.1:740%d", i))
	}
	return text
}

// RunStep executes one command or input from the document, and checks its output. It returns false
// if s contains nothing to execute.
func (p *Page) RunStep(s Step) bool {
	p.T.Helper()
	s.Command = p.indexes.Translate(p.ToTestAddrs(s.Command))
	for i := range s.Input {
		s.Input[i] = p.ToTestAddrs(s.Input[i])
	}
	switch {
	case commentPrefixes[s.Kind] != "":
		name, ok := strings.CutPrefix(s.Want[0], commentPrefixes[s.Kind])
		if !ok || !fileName.MatchString(name) {
			return false
		}
		p.Shell.Run("cat >"+name, strings.Split(p.ToTestAddrs(strings.Join(s.Want, "\n")), "\n"))
		return true
	case s.Kind == "repl":
		s.Command = "bin/syncsh"
	case s.Kind != "console" && s.Kind != "cluster":
		return false
	case s.Name != "":
		return p.runInNamedTerminal(s)
	case s.Command == "":
		return false // this step only marks the start of a code block
	}
	if startNode.MatchString(s.Command) {
		p.nodesStarting = true
		p.nodesStarted++
	} else {
		p.awaitNodes()
	}
	if embeddedREPL.MatchString(s.Command) {
		// Only this test sets SYNCSH_CONNECT, not the document's reader. The REPL would refuse
		// the test's pipe.
		s.Command = "env -u SYNCSH_CONNECT " + s.Command
	}
	for i, line := range s.Want {
		// A reader types at a terminal. With the test's pipe, an error begins with the program's name.
		if len(s.Input) > 0 && strings.HasPrefix(line, "script: ") {
			s.Want[i] = "syncsh: " + line
		}
	}
	got := p.Shell.Run(s.Command, s.Input)
	deadline := time.Now().Add(wiretest.Patience)
	for pollingCommand.MatchString(s.Command) && !Matches(p.toDocumentAddrs(got), s.Want) && time.Now().Before(deadline) {
		time.Sleep(20 * time.Millisecond)
		got = p.Shell.Run(s.Command, s.Input)
	}
	p.compare(s, got)
	return true
}

// runInNamedTerminal executes a step from a code block that names its own terminal, such as
// "console ann". It opens that terminal on first use, and returns false if the step is empty.
func (p *Page) runInNamedTerminal(s Step) bool {
	if s.Command == "" && len(s.Input)+len(s.Want) == 0 {
		return false
	}
	x := p.terminals[s.Name]
	if x == nil {
		if s.Command == "" {
			p.T.Fatalf("%s:%d: terminal %s has no command yet", p.File, s.Line, s.Name)
		}
		x = OpenTerminal(p.T, p.Dir, p.Env(), "-c", "exec "+s.Command)
		p.terminals[s.Name] = x
	}
	for _, line := range s.Input {
		x.typeLine(line)
	}
	p.compare(s, x.TakeLines(len(s.Want)))
	return true
}

func (p *Page) compare(s Step, got string) {
	p.T.Helper()
	if got = p.toDocumentAddrs(got); !p.indexes.Match(got, s.Want) {
		p.T.Errorf("%s:%d: %s\ngot:\n%swant:\n%s", p.File, s.Line, s.Command, got, strings.Join(append(s.Want, ""), "\n"))
	}
}

// awaitNodes waits until all running nodes have a leader.
func (p *Page) awaitNodes() {
	if !p.nodesStarting {
		return
	}
	p.nodesStarting = false
	c := &nodetest.Cluster{T: p.T}
	for _, dir := range []string{p.Dir, strings.TrimSpace(p.Shell.Run("pwd", nil))} {
		if key := filepath.Join(dir, "cluster.key"); nodetest.Exists(key) {
			c.Key = key
		}
	}
	for _, addr := range p.Addrs {
		c.Nodes = append(c.Nodes, &nodetest.Member{Addr: addr})
	}
	c.Await("a leader of all nodes that run", func() bool {
		// Run a foreground command first, because the shell may not notice that a job has exited
		// until it waits for another process.
		running := strings.Count(p.Shell.Run("env true; jobs -r", nil), "syncsh node ")
		s := c.Status()
		return s != nil && s.Health != "unhealthy" && nodetest.CountAlive(s) == running
	})
}

// files returns the files that match a pattern, in the document's directory or directly below it.
func (p *Page) files(pattern string) []string {
	below, _ := filepath.Glob(filepath.Join(p.Dir, "*", pattern))
	here, _ := filepath.Glob(filepath.Join(p.Dir, pattern))
	return append(below, here...)
}

// PrintLogs prints the logs of the nodes that the document's commands started, to help diagnose a
// failure.
func (p *Page) PrintLogs() {
	for _, f := range p.files("n?.log") {
		text, _ := os.ReadFile(f)
		p.T.Logf("%s:\n%s", filepath.Base(f), nodetest.Tail(string(text), 20))
	}
}
