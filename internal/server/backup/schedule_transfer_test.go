package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"testing/iotest"
	"time"

	"github.com/syncsh/syncsh/persist"
)

// A download returns what arrives of a file, and the size that was announced for it.
type download func(content []byte) (io.Reader, int)

// proxiedStore is a backup directory whose files are intact, but some of which arrive changed.
type proxiedStore struct {
	Dir
	affected func(name string) bool
	download download
}

func (p proxiedStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if !p.affected(name) {
		return p.Dir.Open(ctx, name)
	}
	content, err := os.ReadFile(p.Location(name))
	if err != nil {
		return nil, 0, err
	}
	r, size := p.download(content)
	return io.NopCloser(r), int64(size), nil
}

// A backup is neither deleted nor reported as corrupt unless all of its listed bytes have arrived.
func TestFailedDownloadIsNoCorruption(t *testing.T) {
	page := []byte("<html><body>Please sign in to continue</body></html>")
	for name, d := range map[string]download{
		"no size":               func(b []byte) (io.Reader, int) { return bytes.NewReader(b), -1 },
		"empty":                 func([]byte) (io.Reader, int) { return bytes.NewReader(nil), 0 },
		"the beginning":         func(b []byte) (io.Reader, int) { return bytes.NewReader(b[:20]), 20 },
		"all but the last byte": func(b []byte) (io.Reader, int) { return bytes.NewReader(b[:len(b)-1]), len(b) - 1 },
		"a page":                func([]byte) (io.Reader, int) { return bytes.NewReader(page), len(page) },
		"a page without length": func(b []byte) (io.Reader, int) { return bytes.NewReader(page), len(b) },
		"a longer page":         func(b []byte) (io.Reader, int) { return bytes.NewReader(bytes.Repeat(page, len(b))), len(b) },
		"a page that breaks off": func(b []byte) (io.Reader, int) {
			return io.MultiReader(bytes.NewReader(page), iotest.ErrReader(errors.New("connection reset"))), len(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScheduleCluster(t, 1)
			s := r.schedules[0]
			s.Keep.Newest = 3
			r.advanceAndCheck(0, "", 0)
			r.write()
			r.advanceAndCheck(time.Hour, "", 0, 60)
			r.write()
			r.advanceAndCheck(time.Hour, "", 0, 60, 120)

			began := r.now
			s.intact = File{} // as on a new leader, which reads the newest backup in full
			s.Store = proxiedStore{r.store.Dir, func(name string) bool {
				n, _ := parseName(name)
				return !n.Time.After(began)
			}, d}
			r.write()
			r.advanceAndCheck(time.Hour, "", 60, 120, 180)
		})
	}
}

// A corrupt backup is recognized through a symbolic link, although the link has another size.
func TestCorruptBackupBehindALink(t *testing.T) {
	dir := Dir(t.TempDir())
	if err := os.WriteFile(dir.Location("target"), make([]byte, 1000), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("target", dir.Location("link.snap")); err != nil {
		t.Skip(err)
	}
	if _, err := checkStored(t.Context(), dir, "link.snap"); !errors.Is(err, persist.ErrDamage) {
		t.Errorf("got %v, want corruption", err)
	}
}
