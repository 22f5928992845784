package scratch

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/persist"
)

// A corruptingFS passes what is read from its scratch file to a function.
type corruptingFS struct {
	persist.FS
	corrupt func(b []byte)
}

type corruptedFile struct {
	persist.File
	fs *corruptingFS
}

func (fs *corruptingFS) CreateUnnamed(dir string) (persist.File, error) {
	f, err := fs.FS.CreateUnnamed(dir)
	return corruptedFile{f, fs}, err
}

func (f corruptedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	if f.fs.corrupt != nil {
		f.fs.corrupt(b)
	}
	return n, err
}

const spilledKeys = 300

func spilledKey(i int) lua.LValue { return lua.LString(fmt.Sprintf("%05d", i)) }

// spilledVersion returns a state whose objects, and whose index "o i", are all in f.
func spilledVersion(t *testing.T, f *File) *state.Version {
	s := state.NewStore()
	s.SetSpill(state.NewSpill(f, 0), 1)
	indexes := s.Section(state.IndexesSection)
	set := indexes.NewTableFor("o i")
	s.Begin()
	err := indexes.SetString("o i", set)
	for i := 1; i <= spilledKeys; i++ {
		text := lua.LString(fmt.Sprintf("%0200d", i))
		err = errors.Join(err, s.Root().SetIndex(i, text), s.Root().Set(spilledKey(i), text), set.Set(spilledKey(i), lua.LTrue))
	}
	if err = errors.Join(err, s.Commit()); err != nil {
		t.Fatal(err)
	}
	for s.Spill(); s.SpillAhead(); {
	}
	return s.Publish()
}

// The state's decoders trust their input. So whichever way the state reads a corrupt page, that must be reported
// before anything is decoded.
func TestCorruptPagesNeverReachTheState(t *testing.T) {
	fs := &corruptingFS{FS: persist.OSFS()}
	f := New(t.TempDir(), Options{FS: fs, Lost: func(err error) { panic(err) }})
	defer f.Close()
	v := spilledVersion(t, f)
	defer v.Release()
	setIn := func(indexes *state.Table, view *state.Version) *state.Table {
		return indexes.GetString(view, "o i").(*state.Table)
	}
	inFork := func(write func(*state.Store, *state.Version)) {
		fork, view := v.Fork()
		fork.Begin()
		write(fork, view)
	}
	reads := []struct {
		name string
		do   func(i int)
	}{
		{"an index", func(i int) { v.Root().GetIndex(v, i) }},
		{"a key", func(i int) { v.Root().Get(v, spilledKey(i)) }},
		{"a member", func(i int) { setIn(v.Section(state.IndexesSection), v).Get(v, spilledKey(i)) }},
		{"next", func(i int) { v.Root().Next(v, spilledKey(i-1)) }},
		{"a dump", func(int) { v.Dump(io.Discard) }},
		{"a removal", func(i int) {
			inFork(func(s *state.Store, _ *state.Version) { s.Root().SetIndex(i, lua.LNil) })
		}},
		{"a member's removal", func(i int) {
			inFork(func(s *state.Store, view *state.Version) {
				setIn(s.Section(state.IndexesSection), view).Set(spilledKey(i), lua.LNil)
			})
		}},
	}
	random := rand.New(rand.NewPCG(1, 2))
	faults := []func(b []byte){
		func(b []byte) { b[random.IntN(len(b))] ^= 1 << random.IntN(8) }, // a flipped bit
		func(b []byte) { clear(b[random.IntN(len(b)-sumBytes):]) },       // a torn write
		func(b []byte) { copy(b, b[1+random.IntN(len(b)-1):]) },          // a misplaced write
	}
	for _, read := range reads {
		for round := range effort.Pick(30, 300, 3000) {
			fs.corrupt = faults[round%len(faults)]
			func() {
				defer func() {
					got := recover()
					if err, _ := got.(error); !errors.Is(err, errChecksum) {
						t.Fatalf("%s, round %d: got %v, want %v", read.name, round, got, errChecksum)
					}
				}()
				read.do(1 + random.IntN(spilledKeys))
			}()
		}
	}
}
