package dryrun

import (
	"io"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	_ "github.com/syncsh/syncsh/internal/test/uncached"
)

// faultVariable names what the child does before its trial.
const faultVariable = "TEST_DRYRUN_FAULT"

var faults = map[string]func(){
	"":          func() {},
	"panic":     func() { panic("out of memory is only its text") },
	"interrupt": func() { signalSelf(syscall.SIGINT) },
	"terminate": func() { signalSelf(syscall.SIGTERM) },
	"list": func() {
		if names, _ := os.ReadDir(os.TempDir()); len(names) > 0 {
			panic("a kill would leave " + names[0].Name())
		}
	},
}

func signalSelf(s os.Signal) {
	self, _ := os.FindProcess(os.Getpid())
	self.Signal(s)
	time.Sleep(time.Second)
	os.Exit(1) // the signal is ignored, or the system can't send it
}

func TestMain(m *testing.M) {
	if IsChild() {
		faults[os.Getenv(faultVariable)]()
		os.Exit(Child())
	}
	os.Exit(m.Run())
}

func TestEndedTrialFails(t *testing.T) {
	for _, fault := range []string{"panic", "interrupt", "terminate"} {
		t.Setenv(faultVariable, fault)
		inScene(t, func(s *scene) {
			if report, err := s.run(migrating("")); err == nil {
				s.t.Errorf("%s: got %q, want an error", fault, report)
			}
		})
	}
}

func TestOnlyTheKernelsKillIsExcused(t *testing.T) {
	for _, byKernel := range []bool{false, true} {
		if got, err := (earlyEnd{signal: syscall.SIGKILL, kernelKilled: byKernel}).outcome(); (err == nil) != byKernel {
			t.Errorf("killed by the kernel: %v; got %+v and %v", byKernel, got, err)
		}
	}
}

func TestDownloadHasNoName(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the file keeps its name until the process ends")
	}
	t.Setenv(faultVariable, "list")
	inScene(t, func(s *scene) { s.passes(migrating(""), "all tried") })
}

func TestCorruptDownloadIsNotTried(t *testing.T) {
	got, err := job{SnapshotBytes: 1 << 20}.runInChild(t.Context(), strings.NewReader(strings.Repeat("x", 1<<20)), progressOn(nil, io.Discard))
	if want := "failed to copy the state"; err != nil || !strings.HasPrefix(got.Untried, want) {
		t.Errorf("got %+v and %v, want %q", got, err, want)
	}
}

func TestProgressWithoutATerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		progress := progressOn(nil, &log)
		for second := range int64(25) {
			progress(max(second-15, 0))
			time.Sleep(time.Second)
		}
		if want := "dry run: preparing a copy of the state\ndry run: step 5 on a copy of the state\n"; log.String() != want {
			t.Errorf("got %q, want %q", log.String(), want)
		}
	})
}
