package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The check at the end of a call.
//
// Before the call the tables in the state form a tree. The log has every edge
// (a table, a table in it) that the call removed or added, so the old tree
// falls into pieces: a piece starts at a section, at a table that lost its
// place, or at a table that got another one, and ends where the next piece
// starts. Tables that are new to the state are pieces of their own. The edges
// between pieces are then followed from the sections: a piece reached twice
// sits in two places, one that is never reached is garbage, whatever it holds.
// No table is looked at but those written, those that are new, and those above
// them.

// ErrTree is what Commit returns, for errors.Is, when the call leaves the state no
// tree of values.
var ErrTree = errors.New("state is not a tree of values")

// textError is one of the package's errors with a text of its own.
type textError struct {
	is   error
	text string
}

func (e *textError) Error() string { return e.text }
func (e *textError) Unwrap() error { return e.is }

func treeError(format string, args ...any) error {
	return &textError{ErrTree, fmt.Sprintf(format, args...)}
}

// check is the working space of one check, kept for the next.
type check struct {
	nodes  []checkNode
	deltas []delta
	edges  []edge
	queue  []int32
}

// checkNode is a table that the check came across. Nodes are numbered in the order
// of the log, which is the same on every replica.
type checkNode struct {
	t       *Table
	fresh   bool  // not in the state before
	lost    bool  // its old place is gone
	cut     bool  // starts a piece
	placed  bool  // reached
	scanned bool  // for values that must not be
	parent  int32 // node it was reached from
	first   int32 // first of its piece's edges, -1 if none
	last    int32
}

// delta is one edge that the log added or removed.
type delta struct {
	from, to int32
	by       int32
	at       int32 // position in the log
}

// edge of a piece to another, or to a value that must not be.
type edge struct {
	from *Table
	to   int32 // node; -1 for a fault
	next int32 // of the same piece

	key   key    // of the fault; noKey: the table itself
	fault string // what is wrong
}

// fault adds what must not be in the state: in t, at k or, with noKey, t itself.
func (c *check) fault(t *Table, k key, text string) {
	c.edges = append(c.edges, edge{from: t, to: -1, key: k, fault: text})
}

// badValue is the fault of a value that is no data.
func badValue(v lua.LValue) string { return plural(v) + " can't be replicated" }

// settle makes the headers and the digest right after the writes of f, or says
// why they can't be.
func (s *Store) settle(f *frame) error {
	if s.collect(f) {
		if err := s.checkTree(); err != nil {
			return err
		}
	}
	s.rekey(f)
	for i, n := f.touched, len(s.touched); i < n; i++ {
		s.climb(s.touched[i].t)
	}
	s.Work += uint64(len(s.log) - f.log)
	return nil
}

// nodeOf gives t a node.
func (s *Store) nodeOf(t *Table) int32 {
	c := &s.check
	r := s.touch(t)
	if int(r.node) >= len(c.nodes) || c.nodes[r.node].t != t {
		r.node = int32(len(c.nodes))
		c.nodes = append(c.nodes, checkNode{t: t, fresh: !t.inState, parent: -1, first: -1, last: -1})
	}
	return r.node
}

// checked is the node of t, nil if the check has not come across it.
func (s *Store) checked(t *Table) *checkNode {
	c := &s.check
	if r := s.touchedOf(t); r != nil && int(r.node) < len(c.nodes) && c.nodes[r.node].t == t {
		return &c.nodes[r.node]
	}
	return nil
}

// collect takes the edges from the log; false says that there are none, nor
// values that must not be.
func (s *Store) collect(f *frame) bool {
	c := &s.check
	c.reset()
	faults := false
	for i := f.log; i < len(s.log); i++ {
		e := &s.log[i]
		if t, ok := TableOf(e.old); ok {
			from := s.nodeOf(e.t)
			c.deltas = append(c.deltas, delta{from, s.nodeOf(t), -1, int32(i)})
		}
		if plain(e.new) {
			continue
		}
		if t, ok := TableOf(e.new); ok {
			from := s.nodeOf(e.t)
			c.deltas = append(c.deltas, delta{from, s.nodeOf(t), 1, int32(i)})
		} else {
			faults = true
		}
	}
	if faults {
		s.collectFaults(f)
	}
	return faults || len(c.deltas) > 0
}

// collectFaults adds an edge for each value in the log that must not be and is
// still there.
func (s *Store) collectFaults(f *frame) {
	c := &s.check
	for i := f.log; i < len(s.log); i++ {
		e := &s.log[i]
		if _, ok := TableOf(e.new); ok || plain(e.new) {
			continue
		}
		n := s.nodeOf(e.t)
		if e.op == opSet && e.t.at(nil).get(e.key, e.key.index()) == e.new {
			c.fault(e.t, e.key, badValue(e.new))
		}
		if e.op == opSet || c.nodes[n].scanned {
			continue
		}
		c.nodes[n].scanned = true // what was inserted may have moved since
		s.Work += uint64(e.t.Count(nil))
		e.t.at(nil).eachValue(func(k key, v lua.LValue) bool {
			if _, ok := TableOf(v); !ok && !plain(v) {
				c.fault(e.t, k, badValue(v))
			}
			return true
		})
	}
}

func plain(v lua.LValue) bool {
	switch v.(type) {
	case nil, lua.LNumber, lua.LString, lua.LBool:
		return true
	}
	return false
}

func (c *check) reset() {
	if len(c.nodes)+len(c.deltas)+len(c.edges)+len(c.queue) == 0 { // after most calls
		return
	}
	c.nodes, c.deltas, c.edges, c.queue = dropAll(c.nodes), dropAll(c.deltas), dropAll(c.edges), dropAll(c.queue)
}

func (s *Store) checkTree() error {
	s.sumDeltas()
	if err := s.walkFresh(); err != nil {
		return err
	}
	s.group()
	if err := s.place(); err != nil {
		return err
	}
	return s.relink()
}

// sumDeltas turns the deltas into edges: what is added and not removed again.
func (s *Store) sumDeltas() {
	c := &s.check
	slices.SortFunc(c.deltas, func(a, b delta) int {
		return cmp.Or(cmp.Compare(a.to, b.to), cmp.Compare(a.from, b.from), cmp.Compare(a.at, b.at), cmp.Compare(a.by, b.by))
	})
	sums := c.deltas[:0]
	for _, d := range c.deltas {
		if n := len(sums); n > 0 && sums[n-1].to == d.to && sums[n-1].from == d.from {
			sums[n-1].by += d.by
			continue
		}
		sums = append(sums, d)
	}
	slices.SortFunc(sums, func(a, b delta) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.by, b.by), cmp.Compare(a.from, b.from))
	})
	for _, d := range sums {
		to := &c.nodes[d.to]
		if d.by < 0 {
			to.lost = true
		}
		for ; d.by > 0; d.by-- {
			c.edges = append(c.edges, edge{from: c.nodes[d.from].t, to: d.to})
		}
	}
}

// walkFresh adds the edges out of tables that are new to the state, and what
// must not be in them.
func (s *Store) walkFresh() error {
	c := &s.check
	for i := 0; i < len(c.nodes); i++ { // nodes grow as the walk goes on
		n := &c.nodes[i]
		if !n.fresh {
			continue
		}
		t := n.t
		if s.Fresh != nil {
			if err := s.Fresh(t.Count(nil)); err != nil {
				return err
			}
		}
		if t.Metatable() != nil {
			c.fault(t, noKey, "tables with a metatable can't be replicated")
		}
		if t.frozen {
			c.fault(t, noKey, "tables of the script can't be replicated; use copy(t)")
			continue
		}
		s.Work += uint64(t.Count(nil))
		t.at(nil).eachValue(func(k key, v lua.LValue) bool {
			if k.isRef() {
				c.fault(t, noKey, plural(t.luaKey(k))+" can't be keys in replicated state")
			}
			if plain(v) {
				return true
			}
			if sub, ok := TableOf(v); ok {
				c.edges = append(c.edges, edge{from: t, to: s.nodeOf(sub)})
			} else {
				c.fault(t, k, badValue(v))
			}
			return true
		})
	}
	return nil
}

// group finds where the pieces start and gives each its edges.
func (s *Store) group() {
	c := &s.check
	for i := range c.edges {
		if to := c.edges[i].to; to >= 0 {
			c.nodes[to].cut = true
		}
	}
	for i := range c.nodes {
		n := &c.nodes[i]
		n.cut = n.cut || n.lost || n.fresh || n.t.is(section)
	}
	for i, n := 0, len(c.nodes); i < n; i++ { // the old place of a table that got another
		if m := &c.nodes[i]; m.cut && !m.fresh && !m.lost && m.t.h.parent != nil {
			c.edges = append(c.edges, edge{from: m.t.h.parent, to: int32(i)})
		}
	}
	for i := range c.edges {
		top := s.nodeOf(s.top(c.edges[i].from))
		c.edges[i].next = -1
		if n := &c.nodes[top]; n.last < 0 {
			n.first, n.last = int32(i), int32(i)
		} else {
			c.edges[n.last].next = int32(i)
			n.last = int32(i)
		}
	}
}

// top is the table at which the piece of t starts.
func (s *Store) top(t *Table) *Table {
	for {
		if n := s.checked(t); n != nil && n.cut || t.h.parent == nil {
			return t
		}
		t = t.h.parent
		s.Work++
	}
}

// place follows the edges from the sections.
func (s *Store) place() error {
	c := &s.check
	for i := range c.nodes {
		if c.nodes[i].t.is(section) {
			c.nodes[i].placed = true
			c.queue = append(c.queue, int32(i))
		}
	}
	for q := 0; q < len(c.queue); q++ {
		for i := c.nodes[c.queue[q]].first; i >= 0; i = c.edges[i].next {
			e := &c.edges[i]
			if e.to < 0 {
				return treeError("%s: %s", s.pathOf(e.from, e.key), e.fault)
			}
			from := s.nodeOf(e.from) // may move the nodes
			to := &c.nodes[e.to]
			if to.placed {
				return s.twoPlaces(e)
			}
			to.placed, to.parent = true, from
			c.queue = append(c.queue, e.to)
		}
	}
	return nil
}

// relink makes the headers follow: old places are left, then new ones taken,
// from the leaves up, so that heights and sums of new tables are complete when
// they are counted.
func (s *Store) relink() error {
	c := &s.check
	for i := range c.nodes {
		n := &c.nodes[i]
		p := n.t.h.parent
		if p == nil || !n.lost && (!n.placed || c.nodes[n.parent].t == p) {
			continue
		}
		s.touch(p)
		r := s.touch(n.t)
		p.h.sum = p.h.sum.sub(r.counted)
		n.t.h.parent, r.counted = nil, total{}
		s.countKid(p, n.t.height(), -1)
	}
	for q := len(c.queue) - 1; q >= 0; q-- {
		n := &c.nodes[c.queue[q]]
		if n.fresh {
			s.adopt(n.t)
		}
		if n.t.is(section) || n.t.h.parent != nil {
			continue
		}
		p := c.nodes[n.parent].t
		if n.t.height() > DepthMax {
			return tooDeep(s.objectPath(n.t))
		}
		s.touch(n.t)
		n.t.h.parent = p
		s.countKid(p, n.t.height(), 1)
	}
	for i := range c.nodes {
		if t := c.nodes[i].t; t.is(section) && t.height() > DepthMax+1 {
			return tooDeep(s.highest(t))
		}
	}
	return nil
}

func tooDeep(path string) error {
	return treeError("%s: tables are nested deeper than %d", path, DepthMax)
}

// highest is the path of the first table in a section that is nested too deep.
func (s *Store) highest(sec *Table) (path string) {
	sec.at(nil).eachValue(func(k key, v lua.LValue) bool {
		if sub := s.tableIn(v); sub != nil && sub.h.parent == sec && sub.height() > DepthMax {
			path = s.pathOf(sec, k)
		}
		return path == ""
	})
	return path
}

// adopt computes the sum of a table that comes into the state. The tables in it
// were adopted before it.
func (s *Store) adopt(t *Table) {
	s.touch(t)
	t.inState = true
	t.trim()
	if e := t.rare(); e.refs != nil && !s.KeepRemovedKeys {
		e.refs = nil // all of them were removed, and a dump doesn't have them
	}
	t.at(nil).eachValue(func(k key, v lua.LValue) bool {
		if sub, ok := TableOf(v); ok {
			r := s.touch(sub)
			sub.h.place = placeOf(k)
			r.counted = sub.contribution()
			t.h.sum = t.h.sum.add(r.counted)
		} else {
			t.h.sum = t.h.sum.add(scalar(placeOf(k), v))
		}
		return true
	})
}

// rekey tells the tables that sit under another key than before.
func (s *Store) rekey(f *frame) {
	for i := f.log; i < len(s.log); i++ {
		e := &s.log[i]
		if e.op != opSet {
			if e.t.height() > 1 {
				s.rekeyRange(e.t, e.key.index(), e.at+1)
			}
			continue
		}
		if sub, ok := TableOf(e.new); ok && sub.h.parent == e.t && e.t.at(nil).get(e.key, e.key.index()) == e.new {
			s.rekeyOne(sub, e.key)
		}
	}
}

// rekeyRange does it for indexes that an insert or remove has moved. Some may
// have left the sequence since.
func (s *Store) rekeyRange(t *Table, from, to int) {
	c := t.at(nil)
	for i := from; i <= to; i++ {
		if sub := s.tableIn(c.index(i)); sub != nil && sub.h.parent == t {
			s.rekeyOne(sub, indexKey(i))
		}
	}
}

func (s *Store) rekeyOne(t *Table, k key) {
	if t.h.place.key() != k { // else climb counts it, if it is new
		s.touch(t)
		t.h.place = placeOf(k)
		s.recount(t)
	}
}

// climb brings a changed sum up to the section and the store.
func (s *Store) climb(t *Table) {
	for t != nil && (t.h.parent != nil || t.is(section)) && s.recount(t) {
		t = t.h.parent
	}
}

// twoPlaces is the error for an edge to a table that is placed already.
func (s *Store) twoPlaces(e *edge) error {
	to := &s.check.nodes[e.to]
	how := "in two places"
	for t := e.from; t != nil; t = s.above(t) {
		if t == to.t {
			how = "inside itself"
			break
		}
	}
	first, nth := s.pathOf(to.t, noKey), 0
	if !to.t.is(section) {
		up := s.check.nodes[to.parent].t
		first = s.pathOf(up, up.find(to.t, 0))
		if up == e.from {
			nth = 1
		}
	}
	return treeError("a table sits %s: %s and %s; use copy(t)", how, first, s.pathOf(e.from, e.from.find(to.t, nth)))
}

// above is the table that t is placed in, as far as the check knows.
func (s *Store) above(t *Table) *Table {
	if n := s.checked(t); n != nil {
		if n.parent >= 0 {
			return s.check.nodes[n.parent].t
		}
		if n.lost {
			return nil
		}
	}
	return t.h.parent
}

// find looks for the key of occurrence number nth of sub in t; only errors need it.
func (t *Table) find(sub *Table, nth int) (found key) {
	t.at(nil).eachValue(func(k key, v lua.LValue) bool {
		if t.store.tableIn(v) == sub {
			if found = k; nth == 0 {
				return false
			}
			nth--
		}
		return true
	})
	return found
}

// pathDepthMax bounds the path of an error.
const pathDepthMax = DepthMax + 2

// pathOf is the path of what t has at k, or, with noKey, of t: section.key.key, that
// of an object without its section.
func (s *Store) pathOf(t *Table, k key) string {
	var keys []key
	if k != noKey {
		keys = append(keys, k)
	}
	for !t.is(section) && len(keys) <= pathDepthMax {
		up := s.above(t)
		if up == nil {
			break
		}
		keys = append(keys, up.find(t, 0))
		t = up
	}
	p := s.sectionPath(t)
	if p == ObjectsSection && len(keys) > 0 {
		p = ""
	}
	for _, k := range slices.Backward(keys) {
		p = joinPath(p, k)
	}
	return p
}

// objectPath is the path of the object, or another entry of a section, that t is in.
func (s *Store) objectPath(t *Table) string {
	for range 1 << 20 {
		up := s.above(t)
		if up == nil || up.is(section) {
			break
		}
		t = up
	}
	return s.pathOf(t, noKey)
}

func (s *Store) sectionPath(t *Table) string {
	for _, sec := range s.sections {
		if sec.t == t {
			return sec.name
		}
	}
	return "?"
}

// pathBytesMax is about how long the path of an error gets.
const pathBytesMax = 256

// joinPath appends a key to a path as one would write it, and says "..." for
// those at which the path is long enough.
func joinPath(p string, k key) string {
	const more = "..."
	switch {
	case strings.HasSuffix(p, more):
		return p
	case len(p) > pathBytesMax:
		return p + more
	case k.isRef():
		return p + "[?]"
	case k.isString():
		if !IsName(k.s) {
			const show = 40
			if len(k.s) > show {
				return p + "[" + strconv.Quote(k.s[:show]) + "...]"
			}
			return p + "[" + strconv.Quote(k.s) + "]"
		}
		if p == "" {
			return k.s
		}
		return p + "." + k.s
	case k.isNumber():
		if i := k.index(); i != 0 {
			return p + "[" + strconv.Itoa(i) + "]"
		}
		return p + "[" + strconv.FormatFloat(k.number(), 'g', 14, 64) + "]"
	case k.n == keyTrue:
		return p + "[true]"
	}
	return p + "[false]"
}

// IsName says whether s can be a name in a script.
func IsName(s string) bool {
	const nameMax = 64
	if len(s) > nameMax {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if c != '_' && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return s != ""
}
