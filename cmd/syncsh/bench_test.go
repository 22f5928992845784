package main

import (
	"errors"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A faultyCounter is a fake node that serves one counter object, and misbehaves as described by the
// string in its fault field, such as "a call is lost".
type faultyCounter struct {
	fault        string
	calls, value atomic.Int64
}

func (c *faultyCounter) handle(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
	reply := func(n int64) []byte {
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, 1, codec.AppendInt(codec.AppendArrayLen(nil, 1), n)))
	}
	fail := func(code command.Code) []byte {
		return wire.AppendReply(b, r.ID, command.AppendError(nil, 0, code, "planted", "", nil))
	}
	head, _, _ := command.Split(r.Payload)
	switch {
	case c.fault == "access ends" && c.calls.Load() > 0:
		return fail(command.CodeDenied)
	case r.Op == wire.OpQuery && command.QueryKind(r.Payload[1]) == command.Catalog:
		methods := []command.Method{{Name: "get", Kind: command.QueryOnly}, {Name: "inc", Kind: command.Replicated}, {Name: "touch", Kind: command.Replicated}}
		d := command.Description{Objects: []command.Object{{Name: "counter", Methods: methods}}}
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, 1, command.AppendCatalogResult(nil, command.CatalogResult{Description: d})))
	case r.Op == wire.OpQuery:
		return reply(c.value.Load())
	case r.Op != wire.OpPropose:
		return fail(command.CodeDenied)
	case head.Kind == command.Open:
		return reply(1)
	case c.fault == "every call fails":
		return fail(command.CodeScript)
	}
	step := int64(1)
	if c.calls.Add(1) == 1 {
		step += map[string]int64{"a call is lost": -1, "a call runs twice": 1}[c.fault]
	}
	return reply(c.value.Add(step))
}

// For each fault injected into the node, syncsh bench must exit with an error and still print its
// report.
func TestBenchFaults(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	for _, c := range []struct {
		fault, method string
		code          int
		check         string
	}{
		{"none", "inc", exitOK, "ok"},
		{"none", "touch", exitOK, "skipped"},
		{"a call is lost", "inc", exitFailed, "failed"},
		{"a call runs twice", "inc", exitFailed, "failed"},
		{"every call fails", "inc", exitFailed, "skipped"},
		{"access ends", "inc", exitDenied, "incomplete"},
		{"the node dies", "inc", exitNoLeader, "incomplete"},
		{"the node dies", "touch", exitNoLeader, "incomplete"},
	} {
		for _, format := range []string{"--json=false", "--json"} {
			t.Run(c.fault+","+c.method+format, func(t *testing.T) {
				t.Parallel()
				// Start with a short timeout, so that bench does not wait long for a dead node. On
				// a busy host that timeout may expire before the fault begins, so after an
				// unexpected result the test tries again with a longer one.
				for timeout := 200 * time.Millisecond; ; timeout *= 4 {
					code, out := benchWithFault(t, c.fault, timeout, "--method", c.method, format)
					// If the last request was sent just before the node died, bench reports a
					// timeout instead of "no leader". Accept either exit code.
					if code == exitTimeout && c.code == exitNoLeader {
						code = exitNoLeader
					}
					if code == c.code && (strings.Contains(out, "check    "+c.check) || strings.Contains(out, `"check":"`+c.check)) {
						return
					}
					if timeout > 10*time.Second || (code == exitOK && c.fault == "the node dies") {
						t.Fatalf("exit code %d, want %d and the check %q:\n%s", code, c.code, c.check, out)
					}
				}
			})
		}
	}
}

func benchWithFault(t *testing.T, fault string, timeout time.Duration, args ...string) (code int, stdout string) {
	counter := &faultyCounter{fault: fault}
	node := &wiretest.Node{}
	stop := sync.OnceFunc(node.Stop)
	node.Handle = func(conn *wiretest.Conn, r wire.Request, b []byte) []byte {
		if fault == "the node dies" && counter.calls.Load() > 0 {
			go stop()
			return b
		}
		return counter.handle(conn, r, b)
	}
	addr, err := node.Start()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	args = append([]string{"bench", "-c", addr, "--clients", "1", "--pipeline", "1", "--duration", "100ms", "--timeout", timeout.String()}, args...)
	out, err := exec.Command("syncsh", args...).Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		return exit.ExitCode(), string(out)
	} else if err != nil {
		t.Fatal(err)
	}
	return exitOK, string(out)
}
