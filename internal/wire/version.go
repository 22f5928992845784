package wire

import (
	"fmt"
	"math"

	"github.com/syncsh/syncsh/internal/codec"
)

// Version of the protocol of clients and that of peers.
const Version = 6

// greeting is the version of the preamble and of where hellos have their Versions. It
// does not change: by it two sides find out that they can't talk.
const greeting = 4

// Versions of the protocol that a side speaks, both included.
type Versions struct{ Lowest, Highest int }

// oldest is the version of the first release. Released nodes and clients must keep working,
// so it never rises.
const oldest = 4

// Spoken returns the protocol versions that this program supports: those of every release.
//
// What a version adds is sent only to a side that speaks it. docs/ARCHITECTURE.md lists
// what a new message needs.
func Spoken() Versions { return Versions{oldest, Version + len(ahead)} }

// ahead has a letter for each version that a test build is ahead of this one.
var ahead string

func (v Versions) String() string {
	if v.Lowest == v.Highest {
		return fmt.Sprint(v.Lowest)
	}
	return fmt.Sprintf("%d-%d", v.Lowest, v.Highest)
}

// Pick is the version that this side and one that speaks theirs will use.
func Pick(theirs Versions) (int, error) {
	own := Spoken()
	if v := min(own.Highest, theirs.Highest); v >= own.Lowest && v >= theirs.Lowest {
		return v, nil
	}
	return 0, fmt.Errorf("local protocol %v, remote %v: %w", own, theirs, ErrVersion)
}

func appendVersions(b []byte, v Versions) []byte {
	return codec.AppendUints(b, uint64(v.Lowest), uint64(v.Highest))
}

func readVersions(r *codec.Reader) Versions { return Versions{readVersion(r), readVersion(r)} }

func readVersion(r *codec.Reader) int { return int(r.UintIn("protocol version", 0, math.MaxInt32)) }
