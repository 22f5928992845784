//go:build unix

package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// failureRecorder notes errors instead of failing the test.
type failureRecorder struct {
	testing.TB
	failed bool
}

func (r *failureRecorder) Error(...any)          { r.failed = true }
func (r *failureRecorder) Errorf(string, ...any) { r.failed = true }

// A node that crashes after a test's last check fails that test. One that the test stops does not.
func TestFinishNoticesCrashes(t *testing.T) {
	t.Parallel()
	dieOf := func(p *nodetest.Member, signal syscall.Signal) {
		for p.Signal(signal); p.Pid() != 0; {
			time.Sleep(10 * time.Millisecond)
		}
	}
	for _, k := range []struct {
		name  string
		end   func(p *nodetest.Member)
		fails bool
	}{
		{"running", func(*nodetest.Member) {}, false},
		{"stopped", func(p *nodetest.Member) { p.Stop(t) }, false},
		{"killed by the test", func(p *nodetest.Member) { p.Kill() }, false},
		{"killed by the kernel", func(p *nodetest.Member) { dieOf(p, syscall.SIGKILL) }, true},
		{"aborted and restarted", func(p *nodetest.Member) {
			dieOf(p, syscall.SIGABRT)
			p.MustStart(t)
		}, true},
	} {
		c := &nodetest.Cluster{T: t, Dir: t.TempDir()}
		p := c.Add("127.0.0.1:0", "--expect", "1")
		p.MustStart(t)
		p.AwaitLine(t, "msg=ready")
		k.end(p)
		recorder := &failureRecorder{TB: t}
		nodetest.Finish(recorder, p)
		if recorder.failed != k.fails {
			t.Errorf("%s: the test failed: %v, want %v", k.name, recorder.failed, k.fails)
		}
	}
}
