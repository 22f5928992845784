package persist

import (
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// noise returns a dump of the given size that does not compress.
func noise(size int64) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.CopyN(w, rand.NewChaCha8([32]byte{}), size)
		return err
	}
}

var copyMeta = raft.SnapshotMeta{Index: 1, Term: 1}

func memberWithHistory(t *testing.T) (*historyMember, *MemFS) {
	fs := NewMemFS()
	k := newHistoryMember(t, fs, Options{History: History{Bytes: 1 << 30}})
	for range 5 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	must(t, k.d.Reserve())
	return k, fs
}

func (k *historyMember) allFiles() []string {
	own, err := k.fs.List("n")
	must(k.t, err)
	history, err := k.fs.List(filepath.Join("n", HistoryDir))
	must(k.t, err)
	return append(own, history...)
}

func (k *historyMember) wantFiles(want []string) {
	k.t.Helper()
	if got := k.allFiles(); !slices.Equal(got, want) {
		k.t.Errorf("got the files %v, want %v", got, want)
	}
}

func TestCopyLastsUntilItsLastReader(t *testing.T) {
	k, _ := memberWithHistory(t)
	before := k.allFiles()
	c, err := k.d.WriteCopy(copyMeta, noise(1000))
	must(t, err)
	first, second := c.Open(), c.Open()
	c.Close()
	first.Close()
	first.Close()
	must(t, readFull(second, make([]byte, second.Meta.Bytes), 0))
	second.Close()
	k.wantFiles(before)

	_, err = k.d.WriteCopy(copyMeta, noise(1000))
	must(t, err)
	must(t, k.d.Close())
	k.wantFiles(before)
}

func TestCopyThatDoesNotFitPrunesNothing(t *testing.T) {
	k, fs := memberWithHistory(t)
	before := k.allFiles()
	fs.SetSpace(10_000)
	_, err := k.d.WriteCopy(copyMeta, noise(20_000))
	wantErr(t, err, syscall.ENOSPC)
	must(t, k.d.Reserve()) // this shortens the log if a snapshot has lacked space
	k.wantFiles(before)
}

// The log and the snapshots take the space of a copy rather than that of the history, whether the
// copy is being written or read.
func TestCopyYieldsItsSpace(t *testing.T) {
	for name, needSpace := range map[string]func(*historyMember){
		"log":      func(k *historyMember) { k.appendEntries(100) },
		"snapshot": func(k *historyMember) { k.snapshot(20_000) },
	} {
		t.Run(name, func(t *testing.T) {
			k, fs := memberWithHistory(t)
			c, err := k.d.WriteCopy(copyMeta, noise(50_000))
			must(t, err)
			hung := c.Open()
			fs.SetSpace(0)
			needSpace(k)
			wantErr(t, readFull(hung, make([]byte, 1), 0), errCopyDeleted)

			fs.SetSpace(-1)
			_, err = k.d.WriteCopy(copyMeta, func(w io.Writer) error {
				must(t, noise(snapshotBlockBytes)(w))
				fs.SetSpace(0)
				needSpace(k)
				return nil
			})
			wantErr(t, err, errCopyDeleted)
			k.checkReadable(0)
		})
	}
}

// Deleting a small copy would not make room for a segment, so its backup continues.
func TestCopyIsNotDeletedInVain(t *testing.T) {
	m := NewMemFS()
	d, _ := mustOpen(t, testOptions(m))
	fill(t, d, 1, 7, 1, 300)
	m.SetSpace(1000)
	c, err := d.WriteCopy(copyMeta, noise(100))
	must(t, err)
	wantErr(t, d.Reserve(), ErrNoSpace)
	must(t, c.verify())
}

func TestPruningHelpsOnlyIfItMakesRoom(t *testing.T) {
	k, fs := memberWithHistory(t)
	before := k.allFiles()
	const free = 1 << 20
	fs.SetSpace(free)
	history := k.d.PrunableBytes()
	for name, c := range map[string]struct {
		err  error
		size int64
		want bool
	}{
		"part of the history is enough": {syscall.ENOSPC, free + history/2, true},
		"the log took the space":        {errCopyDeleted, free + history/2, true},
		"all of it is too little":       {syscall.ENOSPC, free + history, false},
		"the free space is overstated":  {syscall.ENOSPC, 2 * history, false},
		"another error":                 {syscall.EIO, 1, false},
	} {
		if got := k.d.PruningHelps(c.err, copyMeta, noise(c.size)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
	k.wantFiles(before)
}
