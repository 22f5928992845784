package state

import "slices"

// heights counts the tables that sit in a table by their height; one without
// tables in it has height 1. So the nesting of the state is known exactly,
// whatever is moved about, and a limit on it holds equally on every replica.
type heights struct {
	low  [3]uint32 // of height 1, 2, 3
	deep *[]tally  // see tall; nil: none. Behind a pointer because few tables have any
}

// tally is the number of tables of one height.
type tally struct{ height, count uint32 }

// tall are the counts of height 4 and more, ascending and none zero; replaced,
// never changed in place, as headers are saved by value.
func (h *heights) tall() []tally {
	if h.deep == nil {
		return nil
	}
	return *h.deep
}

// top is the greatest height counted, 0 if none.
func (h *heights) top() int {
	if n := len(h.tall()); n > 0 {
		return int(h.tall()[n-1].height)
	}
	for i := len(h.low); i > 0; i-- {
		if h.low[i-1] > 0 {
			return i
		}
	}
	return 0
}

// count adds by, which is 1 or -1, to the tables of the given height.
func (h *heights) count(height, by int) {
	if height <= len(h.low) {
		h.low[height-1] += uint32(by)
		return
	}
	d := withRoom(h.tall(), 1)
	i, ok := slices.BinarySearchFunc(d, height, func(t tally, height int) int { return int(t.height) - height })
	if !ok {
		d = slices.Insert(d, i, tally{height: uint32(height)})
	}
	if d[i].count += uint32(by); d[i].count == 0 {
		d = slices.Delete(d, i, i+1)
	}
	if h.deep = nil; len(d) > 0 {
		h.deep = &d
	}
}

// Most tables with tables in them have a few shallow ones or a single deep one. Those that
// need nothing else of an extra share one of these, which never change.
var (
	fewKids [8][4][4]extra
	onlyKid [DepthMax + 1]extra
)

func init() {
	for i := range uint32(8 * 4 * 4) {
		low := [3]uint32{i / 16, i / 4 % 4, i % 4}
		fewKids[low[0]][low[1]][low[2]].kids.low = low
	}
	for height := 1; height <= DepthMax; height++ {
		onlyKid[height].kids.count(height, 1)
	}
}

// shared is the shared extra with these counts, nil if there is none.
func (h *heights) shared() *extra {
	switch tall := h.tall(); {
	case tall == nil && h.low[0] < 8 && h.low[1] < 4 && h.low[2] < 4:
		return &fewKids[h.low[0]][h.low[1]][h.low[2]]
	case len(tall) == 1 && tall[0].count == 1 && tall[0].height <= DepthMax && h.low == [3]uint32{}:
		return &onlyKid[tall[0].height]
	}
	return nil
}

func (t *Table) countKids(height, by int) {
	h := t.rare().kids
	h.count(height, by)
	t.setKids(h)
}

func (t *Table) setKids(h heights) {
	if e, shared := t.rare(), h.shared(); shared != nil && *e == (extra{kids: e.kids}) {
		t.extra.Store(shared)
	} else {
		t.ownExtra().kids = h
	}
}

// height of t: 1 without tables in it.
func (t *Table) height() int { return t.rare().kids.top() + 1 }

// countKid tells t of a table of some height that comes (by 1) or goes (by -1),
// and those above t if that changes its height.
func (s *Store) countKid(t *Table, height, by int) {
	s.touchKids(t)
	before := t.height()
	t.countKids(height, by)
	after := t.height()
	for before != after && t.h.parent != nil {
		t = t.h.parent
		s.touchKids(t)
		was := t.height()
		t.countKids(before, -1)
		t.countKids(after, 1)
		before, after = was, t.height()
	}
}

// touchKids is touch, but for a fork, which also reaches tables between calls.
func (s *Store) touchKids(t *Table) {
	if len(s.frames) > 0 {
		s.touch(t)
	}
}
