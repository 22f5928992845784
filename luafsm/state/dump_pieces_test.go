package state

import (
	"bytes"
	"errors"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A failingWriter calls between for each write, and fails once it has accepted so many writes.
type failingWriter struct {
	writes  int
	between func()
}

var errWriteFailed = errors.New("the write failed")

func (w *failingWriter) Write(p []byte) (int, error) {
	if w.writes--; w.writes < 0 {
		return 0, errWriteFailed
	}
	w.between()
	return len(p), nil
}

// Trees with several levels are dumped whole while updates drop their pieces, also after a dump that has failed halfway.
// A version that is published meanwhile keeps all of its data.
func TestFinalDumpOfDeepTrees(t *testing.T) {
	effort.Long(t)
	const halfway = 16 // in chunks, of the shortest dump
	for _, kind := range []string{"map", "list", "set"} {
		s, update := newScatteredStore(kind)
		updateSome := func() {
			for range 30 {
				update()
			}
			s.Retained() // drops the finished pieces
		}
		failed := s.PublishForDump()
		if err := failed.Dump(&failingWriter{halfway, updateSome}); err != errWriteFailed {
			t.Fatalf("%s: the first dump ended with %v", kind, err)
		}
		updateSome()
		failed.Release()

		ordinary := s.Publish()
		want := snapshotOf(t, ordinary)
		ordinary.Release()

		v := s.PublishForDump()
		var got, laterWant []byte
		var later *Version
		chunks := 0
		must(v.Dump(writerFunc(func(p []byte) {
			got = append(got, p...)
			updateSome()
			if chunks++; chunks == halfway {
				later = s.Publish()
				laterWant = snapshotOf(t, later)
			}
		})))
		if !bytes.Equal(got, want) {
			t.Errorf("%s: the dump has %d bytes, and differs from the ordinary one of %d", kind, len(got), len(want))
		}
		if !bytes.Equal(snapshotOf(t, later), laterWant) {
			t.Errorf("%s: a later version has changed", kind)
		}
		v.Release()
		later.Release()
	}
}

// Only a tree of indexes with four levels is cut below the children of its root.
func TestPiecesCoverALongList(t *testing.T) {
	effort.Long(t)
	const length = intsMax*intsMax*intsMax + 1
	s, list := NewStore(), wideLayout(trees{})
	for i := 1; i <= length; i++ {
		s.intsSet(list, i, lua.LTrue)
	}
	root, next := flatInts(list.ints), 1
	for i, piece := range root.kids {
		if piece.first != next || root.kidFor(next) != i {
			t.Fatalf("piece %d starts at %d, and index %d belongs to piece %d", i, piece.first, next, root.kidFor(next))
		}
		next += piece.count
	}
	if next-1 != length || len(root.kids) < piecesMin {
		t.Errorf("%d pieces have %d of %d entries", len(root.kids), next-1, length)
	}
}
