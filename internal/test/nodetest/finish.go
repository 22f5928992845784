package nodetest

import (
	"regexp"
	"testing"
)

// runtimeFailure matches the runtime's report of a panic, a fatal signal or a data race.
var runtimeFailure = regexp.MustCompile(`(?m)panic:|fatal error:|DATA RACE|^SIG[A-Z]+: `)

// A Node is a *Process, or a type that embeds a Process.
type Node interface{ process() *Process }

func (p *Process) process() *Process { return p }

// Finish kills the nodes at the end of a test. It fails the test if one had exited unexpectedly, or if
// CheckLog objects to any of its runs. If the test has failed, it prints the end of each log.
func Finish[N Node](t testing.TB, nodes ...N) {
	t.Helper()
	for _, n := range nodes {
		p := n.process()
		p.Kill()
		if err := p.Crash(); err != nil {
			t.Error(err)
		}
		CheckLog(t, p.Name, p.Log())
	}
	if t.Failed() {
		for _, n := range nodes {
			p := n.process()
			t.Logf("log of %s:\n%s", p.Name, Tail(p.Log(), 60))
		}
	}
}

// CheckLog fails the test if a process's log reports a panic, a fatal signal or a data race.
func CheckLog(t testing.TB, name, log string) {
	t.Helper()
	if runtimeFailure.MatchString(log) {
		t.Errorf("%s crashed, or has a data race:\n%s", name, log)
	}
}
