//go:build !race

package memory

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	_ "github.com/syncsh/syncsh/internal/test/uncached" // these tests start processes
)

func stackKiB(t *testing.T) uint64 {
	var stack unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_STACK, &stack); err != nil {
		t.Fatal(err)
	}
	return stack.Cur >> 10
}

// Under a small ulimit -d, the program starts again with small stacks for its threads. Its children get the original limit.
func TestSmallDataLimitShrinksTheStacks(t *testing.T) {
	const variable = "MEMORY_TEST_CHILD"
	if os.Getenv(variable) != "" {
		atStart := stackKiB(t)
		SetLimit()
		fmt.Printf("%d KiB at the start, then %d%s\n", atStart, stackKiB(t), os.Getenv(stackVariable))
		return
	}
	if stackKiB(t) < 4096 {
		t.Skip("skipped: ulimit -s is below 4 MiB")
	}
	child := exec.Command("sh", "-c", `ulimit -S -s 4096 && ulimit -d 524288 && exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"=1", "GODEBUG=")
	out, err := child.CombinedOutput()
	if want := "1024 KiB at the start, then 4096\n"; err != nil || !strings.HasPrefix(string(out), want) {
		t.Errorf("got %v and %q, want %q", err, out, want)
	}
}
