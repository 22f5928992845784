package nodetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const poll = 20 * time.Millisecond

// Binary is the path of the command under test.
var Binary string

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

// Main implements the TestMain of a suite. The argument runs comes from package effort, and says whether
// any test may run. If so, Main sets Binary. It builds the command with the flags, unless
// there are none and the variable TEST_BINARY names a build.
func Main(m *testing.M, runs bool, flags ...string) {
	Binary = os.Getenv("TEST_BINARY")
	if runs && (Binary == "" || len(flags) > 0) {
		dir, err := os.MkdirTemp("", "syncsh-test")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		Binary = filepath.Join(dir, "syncsh")
		if err := Build(Binary, flags...); err != nil {
			panic(err)
		}
	}
	wiretest.ForgetEnv()
	wiretest.Waiting()
	// nginx is installed in /usr/sbin, which is often not on a user's PATH.
	os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	m.Run()
}
