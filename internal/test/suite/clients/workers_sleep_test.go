//go:build linux || darwin

package clients

import (
	"testing"
)

// A holder whose host has slept learns of its loss long before its next renewal is due, and one whose
// wall clock was set keeps its lock. Packages client and scripts test Go and Lua.
func TestHoldersAfterClockJump(t *testing.T) {
	runLocalPrograms(t, "slept", "../../../../scripts/lock.lua")
}
