//go:build unix

package interrupt

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	_ "github.com/syncsh/syncsh/internal/test/uncached"
)

func TestSignalCleansUpBeforeTheExit(t *testing.T) {
	const inChild = "TEST_SIGNAL_CHILD"
	if os.Getenv(inChild) != "" {
		CleanUpOnSignal(func() { fmt.Print("too late") })()
		CleanUpOnSignal(func() { fmt.Print("cleaned up") })
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		select {}
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), inChild+"=1")
	out, err := child.Output()
	if string(out) != "cleaned up" || child.ProcessState.ExitCode() != 143 {
		t.Errorf("the process printed %q, and ended with %v", out, err)
	}
}
