package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const poll = 20 * time.Millisecond

// Build compiles the syncsh command and writes the binary to the given file. It omits debugging
// information, which is slow to link. As in a release, cgo is disabled, unless the first flag is -race.
// The quick tier keeps the caller's setting, to reuse the packages that go test has compiled.
func Build(file string, flags ...string) error {
	args := append([]string{"build", "-buildvcs=false", "-ldflags=-w", "-o", file}, flags...)
	build := exec.Command("go", append(args, "github.com/syncsh/syncsh/cmd/syncsh")...)
	switch {
	case len(flags) > 0 && flags[0] == "-race":
		build.Env = append(os.Environ(), "CGO_ENABLED=1")
	case !effort.Quick():
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
	}
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building syncsh: %w\n%s", err, out)
	}
	return nil
}

// Main implements TestMain. It builds the command, sets *binary and runs the tests.
func Main(m *testing.M, binary *string, flags ...string) {
	dir, err := os.MkdirTemp("", "syncsh-test")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	*binary = filepath.Join(dir, "syncsh")
	if err := Build(*binary, flags...); err != nil {
		panic(err)
	}
	wiretest.ForgetEnv()
	m.Run()
}

// Status runs a `syncsh status --json` command. It returns nil if no node responds.
func Status(cmd *exec.Cmd) *client.Status {
	out, _ := cmd.Output() // an unhealthy cluster exits non-zero but still prints its status
	var s client.Status
	if json.Unmarshal(out, &s) != nil {
		return nil
	}
	return &s
}

// Await polls until the done function returns true. It fails the test if a node crashes or
// the wait times out, printing the given description and the cluster's status.
func Await[P interface{ Crash() error }](t testing.TB, nodes []P, status func() *client.Status, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(wiretest.Patience); !done(); time.Sleep(poll) {
		for _, p := range nodes {
			if err := p.Crash(); err != nil {
				t.Fatalf("waiting for %s: %v", what, err)
			}
		}
		if time.Now().After(deadline) {
			s, _ := json.Marshal(status())
			t.Fatalf("waited %v for %s; status %s", wiretest.Patience, what, s)
		}
	}
}

// Dial connects a client. It retries until a node responds, since the host may be busy.
func Dial(ctx context.Context, t testing.TB, conf client.Config) *client.Client {
	t.Helper()
	for deadline := time.Now().Add(wiretest.Patience); ; {
		c, err := client.Dial(ctx, conf)
		if err == nil {
			return c
		}
		if ctx.Err() != nil || time.Now().After(deadline) || client.CodeOf(err) != client.CodeNoLeader {
			t.Fatal(err)
		}
	}
}
