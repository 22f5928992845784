//go:build unix

package main

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A node keeps serving and stops cleanly even if the program that reads its log output has exited
// or stalled.
func TestNodeOutlivesItsLogReader(t *testing.T) {
	for _, reader := range []string{"closed", "stalled"} {
		t.Run(reader, func(t *testing.T) {
			t.Parallel()
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			defer w.Close()
			addr := wiretest.Addrs(t, 1)[0]
			node := exec.Command("syncsh", "node", "--addr", addr, "--expect", "1", "--durability", "memory")
			node.Stderr = w
			if reader == "closed" {
				r.Close()
			} else {
				// Fill the pipe, so that the node's own writes to it block. This write returns when
				// the test closes the pipe.
				go w.Write(make([]byte, 4<<20))
			}
			if err := node.Start(); err != nil {
				t.Fatal(err)
			}
			defer node.Process.Kill() // stops the node if the test fails before it has exited
			if out, err := exec.Command("syncsh", "status", "-c", addr, "--wait", wiretest.Patience.String()).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			if out, err := exec.Command("syncsh", "status", "-c", addr, "--ready").CombinedOutput(); err != nil || !strings.HasSuffix(string(out), " is ready\n") {
				t.Errorf("%v: %s", err, out)
			}
			// The error is ignored: if the node does not stop cleanly, node.Wait reports it.
			node.Process.Signal(syscall.SIGTERM)
			if err := node.Wait(); err != nil {
				t.Error(err)
			}
		})
	}
}

// Without --name, a node keeps its stored name even if the host name has
// changed.
func TestStoredNameIsTheDefault(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	first := startProcess(t, "--data", data, "--name", "3f2a9c1b7d10")
	first.AwaitLine(t, "msg=ready")
	first.Kill()
	startNodeWith(t, nil, "--addr", "127.0.0.1:0", "--data", data).AwaitLine(t, "msg=ready node=3f2a9c1b7d10")
}
