package luatest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// If a program fails, its result starts with one of these prefixes: errorPrefix if it failed while
// running, and refusedPrefix if the state machine refused to deploy it.
const (
	errorPrefix   = "error: "
	refusedPrefix = "refused: "
)

// A test program runs in the same way in the state machine, in the client and in real Lua: the
// method "run" of the script's object is called with the arguments below. The outcome is a string,
// which is either the return value or "error: " followed by the error message.

// arguments is the Lua source of the arguments that every program's "run" method receives.
// encodedArguments returns the same values in the state machine's binary encoding.
const arguments = `"arg", 3, nil, "b", 2.5`

func encodedArguments() []byte {
	b := codec.AppendArrayLen(nil, 5)
	b = codec.AppendInt(codec.AppendString(b, "arg"), 3)
	return codec.AppendNumber(codec.AppendString(codec.AppendNil(b), "b"), 2.5)
}

// machineRunner deploys scripts to a state machine, and runs them as replicated calls or as
// queries.
type machineRunner struct {
	m *luafsm.Machine
	q *luafsm.Querier
}

func newMachineRunner() *machineRunner {
	m := &machineRunner{luafsm.NewCurrent(luafsm.Options{}), luafsm.NewQuerier()}
	// Raise the instruction limit, because some files of Lua's own test suite run for a long time.
	m.apply(command.AppendSetting(nil, 0, 0, "instructions", 1e8))
	return m
}

func (m *machineRunner) run(env Environment, script string) string {
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "p.lua", Source: script}})
	if r := m.apply(deploy); r.Code != command.CodeOK {
		return refusedPrefix + r.Message
	}
	defer m.apply(command.AppendDrop(nil, 0, 0, "p"))
	if env == Replicated {
		return textOf(m.apply(command.AppendCall(nil, 0, 0, "p", "run", encodedArguments())))
	}
	v := m.m.Publish()
	defer v.Release()
	return textOf(decode(m.q.Query(v, command.AppendQuery(nil, "p", "run", encodedArguments()), nil)))
}

func (m *machineRunner) apply(cmd []byte) command.Result {
	data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: 1000, Seed: 1, Count: 1}), cmd)
	var res luafsm.Results
	m.m.Apply(raft.Entry{Index: m.m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &res)
	return decode(res.At(0))
}

func decode(b []byte) command.Result {
	d := codec.NewDecoder(b)
	r, err := command.DecodeResult(&d)
	if err != nil {
		panic(err)
	}
	return r
}

func textOf(r command.Result) string {
	if r.Code != command.CodeOK {
		return errorPrefix + r.Message
	}
	d := codec.NewDecoder(r.Values)
	if n, err := d.ArrayLen(); n == 0 || err != nil {
		return ""
	}
	s, err := d.String()
	if err != nil {
		return "no text: " + err.Error()
	}
	return s
}

// clientRunner runs Lua scripts in a local shell session, as the REPL and the command "syncsh run"
// do.
type clientRunner struct {
	out  bytes.Buffer
	s    *shell.Session
	runs int
}

func (c *clientRunner) run(script string) string { return c.runChunk(appendRunCall(script, "print")) }

// runChunk runs Lua source code in the shell session, and returns what the code prints.
func (c *clientRunner) runChunk(source string) string {
	if c.runs++; c.runs%200 == 1 {
		c.close()
		c.s = shell.New(shell.Config{Cluster: emptyCluster{}, Out: &c.out, Err: &c.out, Instructions: 1e8})
	}
	c.out.Reset()
	if err := c.s.Run(context.Background(), "p.lua", source, nil); err != nil {
		// Use a new shell for the next chunk, because this one may have exhausted its instruction
		// budget.
		c.runs = 0
		return errorPrefix + err.Error()
	}
	return strings.TrimSuffix(c.out.String(), "\n")
}

func (c *clientRunner) close() {
	if c.s != nil {
		c.s.Close()
	}
}

// appendRunCall takes a script that was generated for a plain Lua interpreter, and appends code
// that calls the "run" method of the script's object. The method's results are passed to consumer,
// which is either the name of a Lua function, such as "print", or the keyword "return".
func appendRunCall(script, consumer string) string {
	return strings.TrimSuffix(script, "return X\n") + "X:init()\n" + consumer + "(X:run(" + arguments + "))\n"
}

// emptyCluster is a fake cluster that has no objects. A shell session can't run without a cluster,
// because it checks whether each undefined global in the Lua code is the name of a replicated
// object.
type emptyCluster struct{}

func (emptyCluster) Do(_ wire.Op, _ wire.Mode, _ time.Duration, _ []byte, done func(command.Result, error)) {
	done(command.Result{Values: command.AppendDescription(codec.AppendArrayLen(nil, 1), command.Description{})}, nil)
}

func (emptyCluster) Exec(context.Context, wire.Op, wire.Mode, []byte) (command.Result, error) {
	return command.Result{}, errors.New("not asked for")
}

// realLua is an interpreter process that runs scripts one after another.
type realLua struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

func startLua(name string) (*realLua, error) {
	cmd := exec.Command(name, "testdata/driver.lua")
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &realLua{cmd, in, bufio.NewReader(out)}, cmd.Start()
}

func (l *realLua) run(script string) (string, error) {
	script = appendRunCall(script, "return ")
	if _, err := fmt.Fprintf(l.in, "%d\n%s", len(script), script); err != nil {
		return "", err
	}
	line, err := l.out.ReadString('\n')
	if err != nil {
		return "", err
	}
	n, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		return "", err
	}
	result := make([]byte, n)
	_, err = io.ReadFull(l.out, result)
	return string(result), err
}

func (l *realLua) close() {
	l.in.Close()
	l.cmd.Wait()
}
