package gossip

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
)

// Seats is a set of seats. A seat is the name and address of a member that votes or may be
// promoted. Only one node at a time can have a seat, so a node without a log that has a
// member's seat shows that the member is no longer running there.
//
// The value is the seats' digests, sorted and concatenated. That keeps Meta small and
// comparable.
type Seats string

const (
	// seatBytes is the size of a digest. A node has a given seat by accident with a probability
	// of 2^-32.
	seatBytes = 4
	// seatsMax bounds a set. A founding set has at most ExpectMax nodes, so it can't fill a
	// larger set, however many seats were dropped from it.
	seatsMax = ExpectMax + 1
	// unknownSeat stands for the members of a cluster whose seats were not published. No node has it.
	unknownSeat Seats = "\x00\x00\x00\x00"
)

// Seat returns the set that holds one seat.
func Seat(name, addr string) Seats {
	sum := sha256.Sum256(codec.AppendString(codec.AppendString(nil, name), addr))
	return Seats(sum[:seatBytes])
}

func (m Member) seat() Seats { return Seat(m.Name, m.Meta.Addr) }

// Union returns the seats that are in s or in other.
func (s Seats) Union(other Seats) Seats {
	all := slices.Concat(s.digests(), other.digests())
	slices.Sort(all)
	all = slices.Compact(all)
	return Seats(strings.Join(all[:min(len(all), seatsMax)], ""))
}

func (s Seats) digests() []string {
	var list []string
	for ; len(s) >= seatBytes; s = s[seatBytes:] {
		list = append(list, string(s[:seatBytes]))
	}
	return list
}

// has reports whether m has one of the seats.
func (s Seats) has(m Member) bool { return slices.Contains(s.digests(), string(m.seat())) }

// filledBy reports whether the given nodes have all the seats.
func (s Seats) filledBy(nodes []Member) bool {
	for _, digest := range s.digests() {
		if !slices.ContainsFunc(nodes, func(m Member) bool { return m.seat() == Seats(digest) }) {
			return false
		}
	}
	return true
}
