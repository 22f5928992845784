package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

func TestMain(m *testing.M) {
	testscript.Main(testRunner{m}, map[string]func(){"syncsh": func() {
		shell.CompleteTimeout = wiretest.Patience
		main()
	}})
}

// testRunner wraps testing.M with setup that only the tests need. The setup is skipped when
// testscript runs this binary as the syncsh command.
type testRunner struct{ *testing.M }

func (m testRunner) Run() int {
	wiretest.ForgetEnv()
	wiretest.Waiting()
	// Under nohup, SIGHUP is ignored and child processes would inherit that. Installing a handler
	// restores the default for the commands that the tests start.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	return m.M.Run()
}

// TestScripts runs the testscript files in testdata/script. The scripts can use testscript's
// built-in commands, and the commands defined by the functions storageCmds, codeCmds and
// reportCmds. They can also use the commands below.
//
// "long", as a script's first line, leaves it to make integration: see effort.Long.
//
// "exits CODE COMMAND..." runs COMMAND, which must exit with CODE.
//
// "late CODE TEXT COMMAND..." runs a COMMAND that is expected to time out. It must exit with CODE,
// and its standard error must match the regular expression TEXT. The argument TIME in COMMAND is
// replaced by a short timeout. Because a busy host may be too slow for that timeout, an unexpected
// result causes a retry with a longer one.
//
// "cluster [FILE...]" starts a single node with its data in $WORK/n1, deploys the given Lua files
// (by default counter, kv and lock), and sets SYNCSH_CONNECT to the node's address.
//
// "lie" sends that node an invalid Raft message, and waits until the node raises an alarm.
//
// "off" stops that node as a crash would, and "on" restarts it with its data.
//
// "secured" starts a node that requires either the key in the file cluster.key or a login, and sets
// $SECURED to its address.
//
// "cutoff FILE" removes the last byte of FILE.
//
// "capture NAME REGEXP" sets a variable to the group that REGEXP matches in the last standard output.
//
// The variable $NOBODY holds an address at which nothing listens, and $CONFIG the user's configuration directory.
func TestScripts(t *testing.T) {
	cmds := map[string]func(ts *testscript.TestScript, neg bool, args []string){
		"long":    cmdLong,
		"exits":   cmdExits,
		"late":    cmdLate,
		"cutoff":  cmdCutoff,
		"capture": cmdCapture,
		"cluster": withCluster((*testCluster).bootstrap),
		"lie":     withCluster((*testCluster).sendInvalidRaftMessage),
		"secured": cmdSecured,
		"off":     withCluster(func(c *testCluster, _ *testscript.TestScript, _ []string) error { c.kill(); return nil }),
		"on":      withCluster(func(c *testCluster, _ *testscript.TestScript, _ []string) error { return c.start() }),
	}
	maps.Copy(cmds, storageCmds())
	maps.Copy(cmds, codeCmds())
	maps.Copy(cmds, reportCmds())
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script",
		Setup: func(e *testscript.Env) error {
			e.Vars = append(e.Vars, "XDG_STATE_HOME="+filepath.Join(e.WorkDir, "state"),
				"SCRIPTS="+scriptsDir(t), "NOBODY="+wiretest.Addrs(t, 1)[0])
			configRoot := filepath.Join(e.WorkDir, "config")
			configVariable, configDir := wiretest.ConfigUnder(configRoot)
			e.Setenv(configVariable, configRoot)
			e.Setenv("CONFIG", configDir)
			e.Setenv("GOGC", "400") // saves a fifth of the CPU time of these short commands
			e.Values[clusterKey{}] = &testCluster{dir: filepath.Join(e.WorkDir, "n1"), addr: wiretest.Addrs(t, 1)[0]}
			e.Values[threeKey{}] = new(threeNodes)
			e.Values[testKey{}] = e.T()
			e.Defer(func() { e.Values[clusterKey{}].(*testCluster).kill() })
			return nil
		},
		Cmds: cmds,
	})
}

func scriptsDir(t *testing.T) string {
	dir, err := filepath.Abs("../../scripts")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// testKey is the key of a script's own test among its values.
type testKey struct{}

func cmdLong(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) > 0 {
		ts.Fatalf("usage: long")
	}
	t := ts.Value(testKey{}).(testing.TB)
	// make test takes the last line of the log for the reason of a skip, and testscript logs after it.
	t.Cleanup(func() {
		if t.Skipped() && effort.Quick() {
			t.Log("run by make integration")
		}
	})
	effort.Long(t)
}

func cmdExits(ts *testscript.TestScript, neg bool, args []string) {
	want, err := strconv.Atoi(args[0])
	if err != nil || neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	if got := exitCodeOf(ts, args[1:]); got != want {
		ts.Fatalf("exit code %d, want %d\n%s%s", got, want, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
	}
}

func exitCodeOf(ts *testscript.TestScript, command []string) int {
	err := ts.Exec(command[0], command[1:]...)
	var exit *exec.ExitError
	switch {
	case err == nil:
		return 0
	case !errors.As(err, &exit):
		ts.Fatalf("%v", err)
	}
	return exit.ExitCode()
}

func cmdLate(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 4 || !slices.Contains(args, "TIME") {
		ts.Fatalf("usage: late CODE TEXT COMMAND... TIME...")
	}
	text := regexp.MustCompile("(?m)" + args[1])
	for limit := 100 * time.Millisecond; ; limit *= 3 {
		command := slices.Clone(args[2:])
		command[slices.Index(command, "TIME")] = limit.String()
		code := strconv.Itoa(exitCodeOf(ts, command))
		if code == args[0] && text.MatchString(ts.ReadFile("stderr")) {
			return
		}
		if limit > patience {
			ts.Fatalf("exit code %s, want %s and %s\n%s", code, args[0], text, ts.ReadFile("stderr"))
		}
	}
}

func cmdCutoff(ts *testscript.TestScript, _ bool, args []string) {
	file := ts.MkAbs(args[0])
	st, err := os.Stat(file)
	ts.Check(err)
	ts.Check(os.Truncate(file, st.Size()-1))
}

type clusterKey struct{}

// testCluster is the single-node cluster that one testscript file runs against.
type testCluster struct {
	dir  string
	addr string
	node *node.Node
}

func withCluster(f func(c *testCluster, ts *testscript.TestScript, args []string) error) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Check(f(ts.Value(clusterKey{}).(*testCluster), ts, args))
	}
}

func (c *testCluster) bootstrap(ts *testscript.TestScript, files []string) error {
	if err := c.start(); err != nil {
		return err
	}
	ts.Setenv("SYNCSH_CONNECT", c.addr)
	first := scripts.Default()
	if len(files) > 0 {
		for i := range files {
			files[i] = ts.MkAbs(files[i])
		}
		given, err := deploy.ReadScripts(files)
		if err != nil {
			return err
		}
		first = given
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := deployWhenReady(ctx, c.node, first)
	return err
}

func (c *testCluster) sendInvalidRaftMessage(*testscript.TestScript, []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := c.node.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	b, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RolePeer))
	b = wire.EndFrame(wire.AppendPeerHello(b, wire.PeerHello{Versions: wire.Spoken(), Cluster: c.node.Cluster(), From: 7, To: c.node.ID(), Name: "liar"}), mark)
	if _, err := conn.Write(b); err != nil {
		return err
	}
	if _, err := wire.NewReader(conn, wire.HelloFrameBytesMax).Next(); err != nil {
		return err
	}
	b, mark = wire.BeginFrame(nil)
	m := raft.Message{Kind: raft.MsgHeartbeat, From: 7, To: c.node.ID(), Term: 1 << 62}
	if _, err := conn.Write(wire.EndFrame(wire.AppendPeer(b, wire.PeerMessage{Raft: &m}), mark)); err != nil {
		return err
	}
	cl, err := client.Dial(ctx, client.Config{Addrs: []string{c.addr}})
	if err != nil {
		return err
	}
	defer cl.Close()
	for { // wait until the node raises an alarm
		if s, err := cl.NodeStatus(ctx); err != nil || len(s.Alarms) > 0 {
			return err
		}
	}
}

func (c *testCluster) start() error {
	conf := node.Config{Name: "n1", Addr: c.addr, Data: c.dir, Single: true, Build: "test"}
	n, err := node.Start(conf)
	// Retry while the directory lock or the port is still in use. A parallel test may be starting a
	// child process, which holds copies of our file descriptors until it calls exec. Those copies
	// can keep the killed node's lock and port in use for a moment.
	stillInUse := func() bool { return errors.Is(err, persist.ErrLocked) || errors.Is(err, syscall.EADDRINUSE) }
	for deadline := time.Now().Add(patience); stillInUse() && time.Now().Before(deadline); {
		runtime.Gosched()
		n, err = node.Start(conf)
	}
	if err != nil {
		return err
	}
	c.node = n
	select {
	case <-n.Ready():
		return nil
	case <-n.Done():
		return n.Err()
	case <-time.After(patience):
		return fmt.Errorf("not ready within %v", patience)
	}
}

func (c *testCluster) kill() {
	if c.node != nil {
		c.node.Kill()
		c.node = nil
	}
}

// Every command shows an example in its help.
func TestExamples(t *testing.T) {
	root := newRoot()
	for _, cmd := range append(root.Commands(), root) {
		if cmd.Example == "" {
			t.Errorf("%s: no example", cmd.Name())
		}
	}
}

func deployWhenReady(ctx context.Context, n *node.Node, scripts []client.Script) error {
	select {
	case <-n.Ready():
	case <-ctx.Done():
		return ctx.Err()
	}
	c, err := client.Dial(ctx, client.Config{Addrs: []string{n.Name()}, Dial: n.DialMember, Timeout: patience})
	if err != nil {
		return err
	}
	defer c.Close()
	_, _, err = c.Deploy(ctx, scripts)
	return err
}

func cmdCapture(ts *testscript.TestScript, _ bool, args []string) {
	m := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if m == nil {
		ts.Fatalf("no match for %s in stdout", args[1])
	}
	ts.Setenv(args[0], m[1])
}
