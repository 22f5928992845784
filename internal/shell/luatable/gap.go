package luatable

import lua "github.com/yuin/gopher-lua"

// gapMin is the length from which a run of holes is worth remembering.
const gapMin = 64

// A gap is a range of a slice, from inclusive and to exclusive, that holds only LNil. Without it,
// a loop that keeps taking a table's first entry would pass all earlier ones each time.
type gap struct{ from, to int }

func (g *gap) contains(i int) bool { return g.from <= i && i < g.to }

// skip returns the first position from start that does not hold LNil, moving by a step of 1 or -1.
// The result is outside of values if there is none. A long run of holes becomes the new gap.
func (g *gap) skip(values []lua.LValue, start, step int) int {
	i := start
	for 0 <= i && i < len(values) && isNil(values[i]) {
		switch {
		case !g.contains(i):
			i += step
		case step > 0:
			i = g.to
		default:
			i = g.from - 1
		}
	}
	switch {
	case i-start >= gapMin:
		*g = gap{start, i}
	case start-i >= gapMin:
		*g = gap{i + 1, start + 1}
	}
	return i
}

// fill records that position i now has a value. The longer side of the gap remains.
func (g *gap) fill(i int) {
	switch {
	case !g.contains(i):
	case i-g.from > g.to-i:
		g.to = i
	default:
		g.from = i + 1
	}
}
