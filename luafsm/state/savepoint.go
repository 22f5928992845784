package state

import lua "github.com/yuin/gopher-lua"

// A savepoint lets a transaction take back its later writes. While one is open, each write records its inverse, and
// Restore applies those as further, ordinary writes. So the barrier, the witness, packing and Commit need not know of
// savepoints, and the undo log has both the writes and their inverses.
//
// A savepoint covers the tables that were in the state when the transaction began, and the pending ones: those that
// the transaction had stored, at any depth, before the savepoint. A table stays pending if it is removed again. Other
// tables belong to the script, like its variables, and keep their content.

// A Savepoint is a position in the open transaction.
type Savepoint struct{ inverses, pending, log int }

// savepoints is what the open transaction keeps for its savepoints.
type savepoints struct {
	open     int
	paused   bool // writes record no inverse
	inverses pile[inverse]

	// The undo log omits the writes to new tables, so Save finds those. It resumes where the last one has stopped.
	pending []*Table
	scanned int // the tables that so many entries of the undo log have stored are pending
	walked  int // so are the tables within so many of the pending ones
}

// An inverse takes back one write.
type inverse struct {
	op     op    // of the write
	length int32 // of the sequence before an Insert
	t      *Table
	key    key
	old    word
}

// These charges are part of the machine version.
const (
	heldInverse     = 48 // against the allowance, for each inverse, until no savepoint needs it
	restoredPerWork = 8  // the entries of the undo log that Restore marks for one unit of Store.Work
)

// Save opens a savepoint, which Release must close. It counts the entries of the tables that have become pending
// in Store.Work.
func (s *Store) Save() Savepoint {
	sv := &s.savepoints
	for i := max(sv.scanned, s.frames[len(s.frames)-1].log); i < s.log.n; i++ {
		if w := s.log.item(i).new; !w.isNumberOrString() {
			s.addPending(w.value())
		}
	}
	sv.scanned = s.log.n
	for ; sv.walked < len(sv.pending); sv.walked++ {
		c := sv.pending[sv.walked].at(nil)
		s.Work += uint64(c.count())
		c.eachValue(func(_ key, v lua.LValue) bool {
			s.addPending(v)
			return true
		})
	}
	sv.open++
	return Savepoint{inverses: sv.inverses.n, pending: len(sv.pending), log: s.log.n}
}

// Release closes the newest savepoint. Those around it can still take back its writes.
func (s *Store) Release() {
	s.savepoints.open--
	if s.savepoints.open == 0 {
		s.cutInverses(0)
	}
}

// WrittenSince reports whether Restore has anything to take back.
func (s *Store) WrittenSince(sp Savepoint) bool { return s.savepoints.inverses.n > sp.inverses }

// Derive starts or ends writes that follow from others, such as those to an index. Restore leaves them to their author.
func (s *Store) Derive(on bool) { s.savepoints.paused = on }

// Restore takes back the writes since sp, the newest savepoint, and calls charge after each. If that fails, the
// transaction must be rolled back.
func (s *Store) Restore(sp Savepoint, charge func() error) error {
	sv := &s.savepoints
	s.forgetPending(sp.pending)
	if !s.WrittenSince(sp) {
		return nil
	}
	sv.paused = true
	defer func() { sv.paused = false }()
	for i := sv.inverses.n - 1; i >= sp.inverses; i-- {
		if e := sv.inverses.item(i); e.t.isCovered() {
			e.apply()
			if err := charge(); err != nil {
				return err
			}
		}
	}
	s.cutInverses(sp.inverses)
	for i := sp.log; i < s.log.n; i++ {
		s.log.item(i).restored = true
	}
	sv.scanned = s.log.n
	s.Work += uint64(s.log.n-sp.log) / restoredPerWork
	return nil
}

// apply ignores errors, since the inverse of a write that has succeeded can't fail.
func (e *inverse) apply() {
	t, old := e.t, e.old.value()
	switch e.op {
	case opSet:
		_ = t.put(e.key, e.key.index(), old)
	case opRemove:
		_ = t.Insert(e.key.index(), old)
	case opInsert:
		// If the insert has filled a hole, Remove would also shift the entries that have joined the sequence.
		beyond := int(e.length) + 2
		joined := t.GetIndex(nil, beyond)
		if joined != lua.LNil {
			_ = t.SetIndex(beyond, nil)
		}
		_, _ = t.Remove(e.key.index())
		if joined != lua.LNil {
			_ = t.SetIndex(beyond, joined)
		}
	case opMetatable:
		m, _ := TableOf(old)
		_ = t.SetMetatable(m)
	}
}

func (t *Table) isPending() bool { return t.use&pending != 0 }

func (t *Table) isCovered() bool { return t.inState || t.isPending() }

// addPending notes that v has been stored.
func (s *Store) addPending(v lua.LValue) {
	t, isTable := TableOf(v)
	if !isTable || s.savepoints.paused {
		return
	}
	if writable := t.Store() == s && !t.is(frozen); writable && !t.isCovered() {
		t.use |= pending
		s.savepoints.pending = append(s.savepoints.pending, t)
	}
}

// forgetPending returns the pending tables from a position on to the script.
func (s *Store) forgetPending(from int) {
	sv := &s.savepoints
	for _, t := range sv.pending[from:] {
		t.use &^= pending
	}
	clear(sv.pending[from:])
	sv.pending = sv.pending[:from]
	sv.walked = from
}

// saveInverse records a write, if a savepoint needs that.
func (s *Store) saveInverse(what op, t *Table, k key, length int, old lua.LValue) {
	if sv := &s.savepoints; sv.open > 0 && !sv.paused && t.isCovered() {
		*sv.inverses.add(s) = inverse{op: what, length: int32(length), t: t, key: k, old: wordOf(old)}
		s.Hold(heldInverse)
	}
}

// saveMetatable precedes a change of t's metatable, which a pending table may have until the commit.
func (t *Table) saveMetatable() {
	var old lua.LValue
	if m := t.Metatable(); m != nil {
		old = m
	}
	t.Store().saveInverse(opMetatable, t, noKey, 0, old)
}

func (s *Store) cutInverses(n int) {
	if inverses := &s.savepoints.inverses; n < inverses.n {
		s.Hold(-heldInverse * (inverses.n - n))
		inverses.cut(n)
	}
}

// endSavepoints is called when the transaction can write no more.
func (s *Store) endSavepoints() {
	if sv := &s.savepoints; sv.scanned > 0 || sv.open > 0 {
		s.forgetPending(0)
		s.cutInverses(0)
		*sv = savepoints{inverses: sv.inverses, pending: dropAll(sv.pending)}
	}
}
