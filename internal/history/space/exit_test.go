package space

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	_ "github.com/syncsh/syncsh/internal/test/uncached" // these tests start processes
)

// A command whose read can't go on ends with the status 1 and one line, although a script's call would recover from a panic.
func TestReadEndsTheCommand(t *testing.T) {
	const variable = "SPACE_TEST_FAULT"
	if fault := os.Getenv(variable); fault != "" {
		defer func() { _ = recover() }()
		s := spaceIn(t, os.Getenv("SPACE_TEST_DIR"), 1<<40)
		s.hasSpare = func() bool { return fault != "memory" }
		page := make([]byte, 4096)
		at, _ := s.Write(page)
		if fault == "disk" {
			s.file().Close()
		}
		for range checkBytes / len(page) {
			s.Read(page, at)
		}
		return
	}
	for fault, want := range map[string]string{
		"none":   "",
		"memory": "syncsh: " + ErrMemory.Error(),
		"disk":   "syncsh: can't read the scratch file in ",
	} {
		child := exec.Command(os.Args[0], "-test.run=^TestReadEndsTheCommand$")
		child.Env = append(os.Environ(), variable+"="+fault, "SPACE_TEST_DIR="+t.TempDir())
		out, _ := child.CombinedOutput()
		failed := child.ProcessState.ExitCode() == 1 && strings.Count(string(out), "\n") == 1
		if failed != (want != "") || !strings.HasPrefix(string(out), want) {
			t.Errorf("%s: the process ends with %v and %q, want %q", fault, child.ProcessState, out, want)
		}
	}
}
