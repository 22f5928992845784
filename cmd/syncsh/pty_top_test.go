package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/scripts"
)

// awaitFrame waits until "syncsh top" has drawn a frame (a complete screen) whose lines satisfy the
// condition, and discards the output up to that point. If that takes too long, the test fails with
// a message that includes the description.
func (p *terminalUser) awaitFrame(description string, condition func(lines []string) bool) {
	p.t.Helper()
	p.await(func() bool {
		for {
			begin, end := bytes.Index(p.unmatched, []byte("\x1b[H")), bytes.Index(p.unmatched, []byte("\x1b[J"))
			if begin < 0 || end < 0 {
				return false
			}
			picture := p.unmatched[begin:max(begin, end)]
			p.unmatched = p.unmatched[end+len("\x1b[J"):]
			if condition(strings.Split(string(controlSequences.ReplaceAll(picture, nil)), "\n")) {
				return true
			}
		}
	}, func() string {
		return fmt.Sprintf("did not see %s; after the last picture %q", description, p.unmatched)
	})
}

// hasLineWith returns a predicate that reports whether any line of the screen contains all the given
// words, in order.
func hasLineWith(words ...string) func(lines []string) bool {
	return func(lines []string) bool {
		for _, l := range lines {
			rest, found := l, true
			for _, w := range words {
				var after string
				_, after, found = strings.Cut(rest, w)
				if !found {
					break
				}
				rest = after
			}
			if found {
				return true
			}
		}
		return false
	}
}

// awaitExit waits for the command to exit and returns its final output.
func (p *terminalUser) awaitExit(cmd *exec.Cmd) string {
	p.t.Helper()
	// Kill the command if it hangs. cmd.Wait then returns an error, which fails the test.
	defer time.AfterFunc(patience, func() { cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); err != nil {
		p.t.Fatalf("%s: %v", cmd.Args[1], err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// The command has exited, but its last output may not have been read from the terminal yet.
	for !p.outputEnded {
		p.cond.Wait()
	}
	return string(p.unmatched)
}

// startInProcessNodes starts a cluster of n in-memory nodes inside the test process, and deploys
// the default objects, such as counter and kv. The optional function configure can modify each
// node's configuration first.
func startInProcessNodes(t *testing.T, n int, configure func(*node.Config)) (nodes []*node.Node) {
	t.Helper()
	nodes = cluster.Start(t, n, func(_ int, conf *node.Config) {
		conf.Build = "test"
		if configure != nil {
			configure(conf)
		}
	}).Nodes
	if err := deployWhenReady(t.Context(), nodes[0], scripts.Default()); err != nil {
		t.Fatal(err)
	}
	return nodes
}

func dialNode(t *testing.T, n *node.Node) *client.Client {
	t.Helper()
	return cluster.Dial(t, client.Config{Addrs: []string{n.Addr()}})
}

const leftScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"

// syncsh top must update its screen after method calls, terminal resizes and node failures. It must
// keep running when all nodes are down, and must restore the terminal when it exits.
func TestTop(t *testing.T) {
	t.Parallel()
	nodes := startInProcessNodes(t, 3, nil)
	cl := dialNode(t, nodes[0])
	// callUntilListed returns a condition for awaitFrame, which reports whether the screen lists
	// the given method of the counter. The condition also calls that method each time it is
	// checked, so the calls continue until they appear on the screen.
	callUntilListed := func(method string) func([]string) bool {
		return func(lines []string) bool {
			cl.Call(context.Background(), "counter", method) // the error is ignored: some calls are meant to fail
			return hasLineWith("counter  "+method, " 1")(lines)
		}
	}
	p, cmd := startREPL(t, "top", "-c", nodes[0].Addr(), "--interval", "100ms")
	p.awaitFirstFrame()
	p.awaitFrame("three nodes", func(lines []string) bool {
		return hasLineWith("healthy: leader n")(lines) && hasLineWith("n1 ", " ok")(lines) && hasLineWith("n2 ", " ok")(lines) && hasLineWith("n3 ", " ok")(lines) &&
			len(lines) == 24 && lines[23] == "q to quit"
	})
	p.awaitFrame("calls of inc", callUntilListed("inc"))
	if _, err := cl.Call(context.Background(), "counter", "inc", "much"); client.CodeOf(err) != client.CodeBadArgument {
		t.Fatal(err)
	}
	p.awaitFrame("a call that failed", hasLineWith("counter:inc", "n1 ", "bad_argument: "))
	p.awaitFrame("the slowest", hasLineWith("SLOWEST"))

	if err := pty.Setsize(p.tty, &pty.Winsize{Rows: 10, Cols: 30}); err != nil {
		t.Fatal(err)
	}
	p.awaitFrame("a small picture", func(lines []string) bool {
		for _, l := range lines {
			if len(l) > 30 {
				return false
			}
		}
		return len(lines) == 10 && lines[9] == "q to quit"
	})
	if err := pty.Setsize(p.tty, &pty.Winsize{Rows: 40, Cols: 120}); err != nil {
		t.Fatal(err)
	}
	p.awaitFrame("a large picture", func(lines []string) bool { return len(lines) == 40 })

	nodes[2].Kill()
	p.awaitFrame("a lost node", hasLineWith("n3 ", "lost"))
	nodes[1].Kill()
	p.awaitFrame("that nobody leads", func(lines []string) bool {
		return hasLineWith("unhealthy: no leader")(lines) && hasLineWith("n1 ", "no leader")(lines) && hasLineWith("n2 ", "lost")(lines)
	})
	nodes[0].Kill()
	p.awaitFrame("that nobody answers", hasLineWith("no response: "))
	p.typeKeys("q")
	if rest := p.awaitExit(cmd); !strings.HasSuffix(rest, leftScreen) {
		t.Errorf("the terminal is left with %q", rest)
	}
}

// awaitFirstFrame waits until the command has drawn a complete screen, whatever its contents.
func (p *terminalUser) awaitFirstFrame() {
	p.t.Helper()
	p.awaitFrame("a picture", func([]string) bool { return true })
}

// Ctrl-C and SIGTERM exit syncsh top just as the q key does. With NO_COLOR set, top prints no
// colours.
func TestTopExits(t *testing.T) {
	nodes := startInProcessNodes(t, 1, nil)
	for _, tc := range []struct {
		name, noColor string
		quit          func(p *terminalUser, cmd *exec.Cmd)
	}{
		{"Ctrl-C", "", func(p *terminalUser, _ *exec.Cmd) { p.typeKeys("\x03") }},
		{"SIGTERM", "1", func(p *terminalUser, cmd *exec.Cmd) { cmd.Process.Signal(syscall.SIGTERM) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Setenv("NO_COLOR", tc.noColor)
			p, cmd := startREPL(t, "top", "-c", nodes[0].Addr(), "--interval", "100ms")
			p.awaitRawMatch(regexp.MustCompile("healthy"))
			if hasGreen := bytes.Contains(p.unmatched, []byte("\x1b[32m")); hasGreen != (tc.noColor == "") {
				t.Errorf("NO_COLOR=%s: %q", tc.noColor, p.unmatched)
			}
			tc.quit(p, cmd)
			rest := p.awaitExit(cmd)
			if !strings.HasSuffix(rest, leftScreen) {
				t.Errorf("the terminal is left with %q", rest)
			}
		})
	}
}

// With --watch, the status and members commands redraw their output in place, and keep running when
// no node responds.
func TestWatchedStatus(t *testing.T) {
	for _, name := range []string{"status", "members"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startInProcessNodes(t, 1, nil)
			p, cmd := startREPL(t, name, "--watch", "--timeout", "1s", "-c", nodes[0].Addr())
			p.awaitRawMatch(regexp.MustCompile("\x1b\\[[0-9]+A\r\x1b\\[J(?s:.*)n1  "))
			nodes[0].Kill()
			p.awaitText("no_leader: no node reachable: " + nodes[0].Addr())
			p.awaitRawMatch(regexp.MustCompile("\x1b\\[1A\r\x1b\\[J"))
			p.typeKeys("\x03")
			p.awaitExit(cmd)
		})
	}
}

// awaitRawMatch waits until the raw output, with its escape sequences, matches the pattern.
func (p *terminalUser) awaitRawMatch(want *regexp.Regexp) {
	p.t.Helper()
	p.await(func() bool { return want.Match(p.unmatched) }, func() string { return fmt.Sprintf("nothing like %v in %q", want, p.unmatched) })
}
