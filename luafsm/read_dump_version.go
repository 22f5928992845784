package luafsm

import (
	"io"
	"math"

	"github.com/syncsh/syncsh/luafsm/state"
)

// VersionOfDump returns the machine version of a dump, or 0 if it is unreadable. It stops before the
// objects, and so does not verify the dump.
func VersionOfDump(r io.Reader) (version int) {
	rest := &io.LimitedReader{R: r, N: math.MaxInt64}
	// The error is usually that of the shortened input.
	_, _ = state.RestorePacked(rest, func(name string, section *state.Table) bool {
		if name == sectionMachine {
			version = versionInEffect(section)
			rest.N = 0
		}
		return false
	})
	return version
}
