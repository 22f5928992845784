package main

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// A node that stops over a bad snapshot from the leader is restarted, because its own data is intact.
func TestExitCodeOfARunningNode(t *testing.T) {
	f := nodeFlags{badDataExitCode: 78}
	for cause, want := range map[error]int{
		persist.ErrDamage: exitUsage,
		luafsm.ErrBadDump: exitUsage,
		node.ErrRefused:   exitUsage,
		luafsm.ErrVersion: 78,
	} {
		if got := exitCode(f.stopError(fmt.Errorf("stopped: %w", cause))); got != want {
			t.Errorf("%v: exit code %d, want %d", cause, got, want)
		}
	}
}
