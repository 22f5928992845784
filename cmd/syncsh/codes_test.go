package main

import (
	"bytes"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// codeCmds returns testscript commands for testing the exit codes that syncsh never returns in
// normal use, such as those for a timeout or a signal.
//
// "mute" starts a fake node that opens sessions but responds to no other request.
//
// "refusing" starts a fake node that refuses every client.
//
// "signals SIGNAL CODE N COMMAND..." starts a mute node and runs COMMAND. Once the node has
// received N requests, it sends SIGNAL (INT, TERM or HUP) to COMMAND, which must exit with CODE.
//
// "until TEXT SIGNAL CODE COMMAND..." is like "signals", but starts no node, and sends the signal
// once the output of COMMAND contains TEXT.
//
// Starting a fake node sets SYNCSH_CONNECT to its address. For "signals" and "until", the script's
// variable INPUT supplies the standard input of COMMAND.
func codeCmds() map[string]func(ts *testscript.TestScript, neg bool, args []string) {
	return map[string]func(ts *testscript.TestScript, neg bool, args []string){
		"mute": func(ts *testscript.TestScript, _ bool, _ []string) { startMuteNode(ts) },
		"refusing": func(ts *testscript.TestScript, _ bool, _ []string) {
			startFakeNode(ts, &wiretest.Node{Refuse: "no clients today"})
		},
		"signals": cmdSignals,
		"until":   cmdUntil,
	}
}

// requestChannelSize is the capacity of the channel on which startMuteNode reports each request
// that its fake node receives. It is large enough that the channel never fills during a test.
const requestChannelSize = 1 << 12

// sessionID is the id that the fake node of startMuteNode assigns to every session.
const sessionID = 2

// startMuteNode starts a fake node that responds only to requests that open a session. The returned
// channel receives a value for each request, whether or not the node responds to it.
func startMuteNode(ts *testscript.TestScript) <-chan struct{} {
	received := make(chan struct{}, requestChannelSize)
	n := &wiretest.Node{Welcome: wire.Welcome{Cluster: strings.Repeat("c", 32), NodeName: "mute", NodeID: 1, Build: "test"}}
	n.Handle = func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
		received <- struct{}{}
		// Respond only to requests that open a session. Without a session the client would never
		// send its call, and the test needs a call that was sent and has an unknown outcome.
		if !bytes.Equal(r.Payload, command.AppendOpenPrivate(nil)) {
			return b
		}
		id := codec.AppendUint(codec.AppendArrayLen(nil, 1), sessionID)
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, sessionID, id))
	}
	startFakeNode(ts, n)
	return received
}

// startFakeNode starts a fake node and sets SYNCSH_CONNECT, so that the script's commands connect
// to it by default.
func startFakeNode(ts *testscript.TestScript, n *wiretest.Node) {
	addr, err := n.Start()
	ts.Check(err)
	ts.Defer(n.Stop)
	ts.Setenv("SYNCSH_CONNECT", addr)
}

func cmdSignals(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 4 {
		ts.Fatalf("usage: signals INT|TERM|HUP CODE N COMMAND...")
	}
	requests, err := strconv.Atoi(args[2])
	ts.Check(err)
	// Use a new node, because the previous one may still have unread requests from
	// an earlier command.
	received := startMuteNode(ts)
	checkExitOnSignal(ts, args[0], args[1], args[3:], func(*outputBuffer) bool {
		for range requests {
			select {
			case <-received:
			case <-time.After(patience):
				return false
			}
		}
		return true
	})
}

func cmdUntil(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 4 {
		ts.Fatalf("usage: until TEXT INT|TERM|HUP CODE COMMAND...")
	}
	checkExitOnSignal(ts, args[1], args[2], args[3:], func(out *outputBuffer) bool {
		for deadline := time.After(patience); ; {
			wrote := out.nextWriteIfMissing(args[0])
			if wrote == nil {
				return true
			}
			select {
			case <-wrote:
			case <-deadline:
				return false
			}
		}
	})
}

// checkExitOnSignal runs a command, sends it the named signal, and checks that it exits with
// wantCode. Before sending the signal, it calls awaitBusy, which must block until the command is
// ready to be interrupted, and return false if the command never gets that far.
func checkExitOnSignal(ts *testscript.TestScript, signalName, wantCode string, command []string, awaitBusy func(*outputBuffer) bool) {
	s, ok := map[string]os.Signal{"INT": os.Interrupt, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP}[signalName]
	want, err := strconv.Atoi(wantCode)
	if !ok || err != nil {
		ts.Fatalf("no signal %s or exit code %s", signalName, wantCode)
	}
	out := &outputBuffer{written: make(chan struct{})}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = append(os.Environ(), "TMPDIR="+ts.Getenv("TMPDIR"))
	if connect := ts.Getenv("SYNCSH_CONNECT"); connect != "" {
		cmd.Env = append(cmd.Env, "SYNCSH_CONNECT="+connect)
	}
	cmd.Stdin = strings.NewReader(ts.Getenv("INPUT"))
	cmd.Stdout, cmd.Stderr = out, out
	ts.Check(cmd.Start())
	// Kill the command if it hangs. cmd.Wait then returns an error, which fails the test.
	defer time.AfterFunc(patience, func() { cmd.Process.Kill() }).Stop()
	if !awaitBusy(out) {
		cmd.Process.Kill()
		cmd.Wait() // the error only says that the process was killed
		ts.Fatalf("%v is not busy within %v: %s", command, patience, out)
	}
	ts.Check(cmd.Process.Signal(s))
	got := 0
	if err := cmd.Wait(); err != nil {
		got = cmd.ProcessState.ExitCode()
	}
	if got != want {
		ts.Fatalf("%s: exit code %d, want %d\n%s", signalName, got, want, out)
	}
	// An interrupted command must not print an error. The one exception is the notice that a call
	// was in flight, which appears only if the signal arrived after the call was sent.
	rest := strings.Replace(out.String(), "syncsh: "+shell.ErrInterruptedWrite.Error(), "", 1)
	if want == exitInterrupted && strings.Contains(rest, "syncsh: ") {
		ts.Fatalf("an interrupt is told as an error: %s", out)
	}
}

// outputBuffer collects a command's output, and lets other goroutines wait for more of it.
type outputBuffer struct {
	mu  sync.Mutex
	all []byte
	// written wakes goroutines that wait for more output. Each write closes this channel and
	// replaces it with a new one.
	written chan struct{}
}

func (o *outputBuffer) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = append(o.all, b...)
	close(o.written)
	o.written = make(chan struct{})
	return len(b), nil
}

// nextWriteIfMissing returns nil if the output already contains the given text. Otherwise it
// returns a channel that is closed on the next write, so that the caller can wait and check again.
func (o *outputBuffer) nextWriteIfMissing(text string) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if bytes.Contains(o.all, []byte(text)) {
		return nil
	}
	return o.written
}

func (o *outputBuffer) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.all)
}
