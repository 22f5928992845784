package state

import (
	"slices"
	"sync/atomic"

	lua "github.com/yuin/gopher-lua"
)

// DepthMax is how deep tables may be nested in an object's state, the object's
// table being the first.
const DepthMax = 100

// ObjectsSection is the section that Root returns.
const ObjectsSection = "objects"

// Store is the tables of one machine and the versions of its state.
type Store struct {
	// Bytes counts the lengths of long strings put into tables, as keys and as
	// values, and of those they replace in the state: a string that sits in many
	// places is hashed, encoded and dumped as often as that.
	Bytes uint64
	// Overwritten is the part of Bytes that was in the state before, and so takes no new memory.
	Overwritten uint64
	// Slots counts entries created, Work entries moved within a sequence by Insert
	// and Remove, looked at by Commit, and for keys without an order of their own.
	// Moves counts entries that joined or left a sequence because a hole before them
	// was filled or made, in the state twice; that takes no time, but machine
	// version 1 has a price for it. The machine charges for them and sets them back.
	Slots, Work, Moves uint64

	// Fresh is asked by Commit for each table that is new to the state, with the
	// count of its entries; its error ends the Commit. nil is never asked.
	Fresh func(entries int) error

	// Admit is asked by Commit last, when the sizes include the writes of the
	// call; its error ends the Commit. nil is never asked.
	Admit func() error

	// KeepRemovedKeys lets a table that enters the state remember the tables and
	// functions that were once its keys, as machine versions 1 and 2 do.
	KeepRemovedKeys bool

	sections []root // sorted by name; replaced, never changed in place
	sum      total

	// epoch is that of present writes, live that of the newest version held:
	// what is newer than live no version can see. live < epoch.
	epoch, live uint64
	changed     bool // since the last Publish
	versions    []*Version
	retained    int64       // sum of their shares
	released    atomic.Bool // some version was
	shadow      []*Table    // tables with a content that only versions see
	sweep       []*Table    // others of them, which Sweep has yet to look at
	stale       bool        // a version was released since shadow was looked at
	added       int         // to shadow since the last Begin or Publish

	frames  []frame
	log     []entry
	touched []touched
	check   check

	observer Observer // nil: nobody watches
	fork     *fork    // nil: the store is none
	changes  changes
}

type root struct {
	name string
	t    *Table
}

// frame is an open transaction.
type frame struct {
	log, touched int
	sum          total
}

type op uint8

const (
	opSet op = iota
	opInsert
	opRemove
)

// entry of the undo log: one write to a table that is in the state.
type entry struct {
	op       op
	t        *Table
	key      key
	at       int // length of the sequence before an insert or remove
	old, new lua.LValue
}

// NewStore returns an empty store.
func NewStore() *Store { return &Store{epoch: 1} }

// Root is the table of objects: their names and their states.
func (s *Store) Root() *Table { return s.Section(ObjectsSection) }

// Section is a root of the state: versioned, digested and dumped like all
// others. A section that is empty counts as none.
func (s *Store) Section(name string) *Table {
	i, ok := findSection(s.sections, name)
	if ok {
		return s.sections[i].t
	}
	t := s.NewTable(0, 0)
	t.traits, t.inState, t.h.place = section, true, placeOf(stringKey(name))
	s.sections = slices.Insert(slices.Clone(s.sections), i, root{name, t})
	s.changed = true
	return t
}

func findSection(l []root, name string) (int, bool) {
	for i := range l {
		if l[i].name >= name {
			return i, l[i].name == name
		}
	}
	return len(l), false
}

// Digest is that of the state after the last Commit or Rollback.
func (s *Store) Digest() Digest { return s.sum.hash.digest() }

// Begin starts a call. Calls nest: all that was committed within an outer
// transaction goes when that is rolled back, which makes a dry run.
func (s *Store) Begin() {
	s.tidy()
	s.frames = append(s.frames, frame{log: len(s.log), touched: len(s.touched), sum: s.sum})
}

// Commit ends a call and keeps what it wrote. It looks at what the call wrote
// only and adds to Work what it did. An error is ErrTree or that of Fresh or Admit;
// the caller then calls Rollback.
func (s *Store) Commit() error {
	f := &s.frames[len(s.frames)-1]
	if err := s.settle(f); err != nil {
		return err
	}
	if s.Admit != nil {
		if err := s.Admit(); err != nil {
			return err
		}
	}
	if s.observer != nil && len(s.frames) == 1 {
		s.observe()
	}
	if len(s.versions) > 0 && len(s.frames) == 1 {
		s.retainOverwritten()
	}
	s.end()
	return nil
}

// end closes the innermost transaction.
func (s *Store) end() {
	if len(s.frames) == 1 {
		s.log, s.touched = dropAll(s.log), dropAll(s.touched)
	}
	s.frames = s.frames[:len(s.frames)-1]
}

// dropAll empties a list for the next call. What one huge call made of it isn't kept.
func dropAll[T any](l []T) []T {
	const keepMax = 1 << 14 // about what a call writes in a third of the default budget
	if cap(l) > keepMax {
		return nil
	}
	clear(l)
	return l[:0]
}

// Rollback ends a call and undoes what it wrote.
func (s *Store) Rollback() {
	f := &s.frames[len(s.frames)-1]
	slots, work, moves := s.Slots, s.Work, s.Moves
	for i := len(s.log) - 1; i >= f.log; i-- {
		s.undo(&s.log[i])
	}
	for i := len(s.touched) - 1; i >= f.touched; i-- {
		s.touched[i].restore()
	}
	clear(s.log[f.log:])
	clear(s.touched[f.touched:])
	s.log, s.touched = s.log[:f.log], s.touched[:f.touched]
	s.sum = f.sum
	s.Slots, s.Work, s.Moves = slots, work, moves
	s.end()
}

func (s *Store) undo(e *entry) {
	t := e.t
	switch e.op {
	case opSet:
		t.set(e.key, e.key.index(), e.old)
	case opInsert:
		s.shiftDown(t.mut(), e.key.index(), e.at+1)
		t.set(indexKey(e.at+1), e.at+1, nil)
	case opRemove:
		t.set(indexKey(e.at), e.at, s.shiftUp(t.mut(), e.key.index(), e.at-1, e.old))
	}
}
