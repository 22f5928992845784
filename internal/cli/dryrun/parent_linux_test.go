//go:build !race

package dryrun

import (
	"runtime"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/history/space"
)

func init() {
	faults["exhaust"] = func() {
		const limit = 1 << 30
		if err := syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: limit, Max: limit}); err != nil {
			panic(err)
		}
		runtime.KeepAlive(make([]byte, limit))
	}
}

func TestTrialRunsOutOfMemory(t *testing.T) {
	t.Setenv(faultVariable, "exhaust")
	inScene(t, func(s *scene) {
		s.passes(migrating(""), "only the first step", "not all steps were tried: "+space.ErrMemory.Error())
	})
}
