package lint

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// This file works out which helper functions run only on clients.

// clientOnly returns the helpers used only by local methods and by other such helpers. They
// never run in the state machine.
func (c *checker) clientOnly() map[*checkedFunc]bool {
	out := map[*checkedFunc]bool{}
	used := c.users()
	for changed := true; changed; { // atClient consults the result, so iterate to a fixed point
		changed = false
		for _, h := range slices.Backward(c.helpers) { // a helper's users usually come after it
			by := used[h]
			if out[h] || by == nil || slices.ContainsFunc(by, func(f *checkedFunc) bool { return !c.atClient(f, h, out) }) {
				continue
			}
			out[h], changed = true, true
		}
	}
	return out
}

func (c *checker) users() map[*checkedFunc][]*checkedFunc {
	used := map[*checkedFunc][]*checkedFunc{}
	for by, names := range c.refs {
		for l := range names {
			used[l.body] = append(used[l.body], by)
		}
	}
	return used
}

// atClient reports whether f, or an enclosing function, runs only on clients. The self
// argument is the helper being classified. It counts as client-only, so that recursion does
// not disqualify it.
func (c *checker) atClient(f, self *checkedFunc, out map[*checkedFunc]bool) bool {
	for ; f != nil; f = f.outer {
		if f.method == command.Local || out[f] || f == self {
			return true
		}
	}
	return false
}
