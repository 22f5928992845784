package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Piece is a file with the entries in (After, Last]. Its name includes its checksum, so a name is
// never reused for other content.
type Piece struct {
	After, Last uint64
	Clock       int64 // the last timestamp in its entries, or 0 if they have none
	Sum         uint64
	Size        int64
}

const pieceSuffix = ".log"

// String returns the piece's file name.
func (p Piece) String() string {
	return fmt.Sprintf("%016d-%016d-%d-%016x%s", p.After+1, p.Last, p.Clock, p.Sum, pieceSuffix)
}

// parsePiece accepts exactly the names that Piece.String returns.
func parsePiece(f File) (Piece, bool) {
	fields := strings.Split(strings.TrimSuffix(f.Name, pieceSuffix), "-")
	if len(fields) != 4 {
		return Piece{}, false
	}
	first, _ := strconv.ParseUint(fields[0], 10, 64)
	p := Piece{After: first - 1, Size: f.Size}
	p.Last, _ = strconv.ParseUint(fields[1], 10, 64)
	p.Clock, _ = strconv.ParseInt(fields[2], 10, 64)
	p.Sum, _ = strconv.ParseUint(fields[3], 16, 64)
	return p, p.After < p.Last && p.String() == f.Name
}

// sortPieces orders pieces by their start, and then the longest first.
func sortPieces(pieces []Piece) {
	slices.SortFunc(pieces, func(a, b Piece) int {
		return cmp.Or(cmp.Compare(a.After, b.After), cmp.Compare(b.Last, a.Last), cmp.Compare(a.Sum, b.Sum))
	})
}

// cover returns the sorted pieces without those that lie within another. In such a chain, both bounds increase.
func cover(pieces []Piece) (chain []Piece) {
	for _, p := range pieces {
		if len(chain) == 0 || p.Last > chain[len(chain)-1].Last {
			chain = append(chain, p)
		}
	}
	return chain
}

// A Range is the log indexes in (After, Last].
type Range struct{ After, Last uint64 }

func (r Range) contains(other Range) bool { return r.After <= other.After && other.Last <= r.Last }

func (r Range) overlaps(other Range) bool { return r.After < other.Last && other.After < r.Last }

// pairsOf returns ranges as a status has them.
func pairsOf(ranges []Range) (pairs [][2]uint64) {
	for _, r := range ranges {
		pairs = append(pairs, [2]uint64{r.After, r.Last})
	}
	return pairs
}

func rangesOf(pairs [][2]uint64) (ranges []Range) {
	for _, pair := range pairs {
		ranges = append(ranges, Range{pair[0], pair[1]})
	}
	return ranges
}

// holes returns the ranges within (from, to] that a chain lacks.
func holes(chain []Piece, from, to uint64) (missing []Range) {
	for _, p := range chain {
		if p.After > from && from < to {
			missing = append(missing, Range{from, min(p.After, to)})
		}
		from = max(from, p.Last)
	}
	if from < to {
		missing = append(missing, Range{from, to})
	}
	return missing
}
