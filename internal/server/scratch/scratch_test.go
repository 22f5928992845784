package scratch

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"

	_ "github.com/syncsh/syncsh/internal/test/uncached"
	"github.com/syncsh/syncsh/persist"
)

const mib = 1 << 20

type page struct {
	at   int64
	size int
	seed uint64
}

func (p page) content() []byte {
	b := make([]byte, p.size)
	for i := 0; i < len(b); i += 61 {
		b[i] = byte(p.seed>>(i%8)) + byte(i)
	}
	return b
}

// pages is a File with a record of what it should hold.
type pages struct {
	*File
	t    *testing.T
	rand *rand.Rand
	live []page
}

func newPages(t *testing.T, o Options) *pages {
	dir := t.TempDir()
	if o.FS != nil {
		if err := o.FS.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	if o.Lost == nil {
		o.Lost = func(err error) { t.Fatal(err) }
	}
	p := &pages{File: New(dir, o), t: t, rand: rand.New(rand.NewPCG(1, 2))}
	t.Cleanup(func() { p.Close() })
	return p
}

func (p *pages) add(size int) bool {
	added := page{size: size, seed: p.rand.Uint64()}
	at, ok := p.Write(added.content())
	added.at = at
	if ok {
		p.live = append(p.live, added)
	}
	return ok
}

func (p *pages) fill(bytes, size int) {
	p.t.Helper()
	for range bytes / size {
		if !p.add(size) {
			p.t.Fatal(p.Err())
		}
	}
}

func (p *pages) remove(from, to int) {
	for _, old := range p.live[from:to] {
		p.Free(old.at, old.size)
	}
	p.live = slices.Delete(p.live, from, to)
}

func (p *pages) removeAny() {
	i := p.rand.IntN(len(p.live))
	p.remove(i, i+1)
}

func (p *pages) check() {
	p.t.Helper()
	for _, want := range p.live {
		got := make([]byte, want.size)
		p.ReadAhead(want.at, want.at+int64(want.size))
		p.Read(got, want.at)
		if !bytes.Equal(got, want.content()) {
			p.t.Fatalf("the page %+v has changed", want)
		}
	}
}

func onBothFileSystems(t *testing.T, test func(*testing.T, persist.FS)) {
	t.Run("os", func(t *testing.T) { test(t, persist.OSFS()) })
	t.Run("memory", func(t *testing.T) { test(t, persist.NewMemFS()) })
}

// Pages are replaced at random, by ones of ever different sizes. The file reuses the gaps, and has no name.
func TestSpaceIsReusedAcrossSizes(t *testing.T) {
	onBothFileSystems(t, func(t *testing.T, fs persist.FS) {
		const live = 4 * mib
		p := newPages(t, Options{FS: fs})
		for _, most := range []int{1000, 9000, 40_000, 3000} {
			for written := 0; written < 2*live; {
				size := 1 + p.rand.IntN(most)
				p.fill(size, size)
				written += size
				for p.Usage().Used > live {
					p.removeAny()
				}
			}
			p.check()
		}
		if got := p.Usage().Allocated; got > live*5/2 {
			t.Errorf("%d bytes of pages take %d", live, got)
		}
		if names, err := fs.List(p.dir); (err != nil || len(names) > 0) && runtime.GOOS != "windows" {
			t.Errorf("the directory has %q, %v", names, err)
		}
	})
}

func TestLargestPage(t *testing.T) {
	p := newPages(t, Options{})
	p.fill(2*PageBytesMax, PageBytesMax)
	p.check()
	if p.add(PageBytesMax+1) || !errors.Is(p.Err(), ErrFull) {
		t.Errorf("a larger page gives %v", p.Err())
	}
}

// The file shrinks at its end and, on Linux, in its middle. It keeps a few regions until it is empty.
func TestSpaceIsReturned(t *testing.T) {
	onBothFileSystems(t, func(t *testing.T, fs persist.FS) {
		const size = mib/4 - sumBytes
		p := newPages(t, Options{FS: fs, Headroom: 1})
		expect := func(when string, want int64) {
			t.Helper()
			p.Tidy()
			p.check()
			if got := p.Usage().Allocated; got != want {
				t.Errorf("%s: the file takes %d bytes, want %d", when, got, want)
			}
		}
		p.fill(12*4*size, size)
		p.remove(8*4, 12*4)
		expect("without its last third", 11*mib)
		if runtime.GOOS == "linux" && fs == persist.OSFS() {
			p.remove(0, 6*4)
			expect("without its first half", 5*mib)
			p.fill(4*4*size, size)
			p.check()
			if length, err := p.file.Size(); err != nil || length > 8*mib {
				t.Errorf("the length is %d, %v; want the holes to be used again", length, err)
			}
		}
		p.remove(0, len(p.live))
		expect("without pages", 0)
		if length, err := p.file.Size(); err != nil || length != 0 {
			t.Errorf("the length of the empty file is %d, %v", length, err)
		}
	})
}

// Whatever limits the file, it reports that while it still has its headroom. It goes on replacing pages, and
// recovers once enough are freed.
func TestLowPrecedesFull(t *testing.T) {
	const limit, headroom, size = 8 * mib, 2 * mib, 8000
	for name, limited := range map[string]func(*Options){
		"the disk":    func(o *Options) { o.FS.(*persist.MemFS).SetSpace(limit + 1000) },
		"its maximum": func(o *Options) { o.BytesMax = limit },
		"a reserve": func(o *Options) {
			left := int64(limit)
			o.MayGrow = func(bytes int64) bool { left -= bytes; return left >= 0 }
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{FS: persist.NewMemFS(), Headroom: headroom}
			limited(&o)
			p := newPages(t, o)
			for !p.Low() {
				p.fill(size, size)
			}
			if used := p.Usage().Used; used < limit-headroom-2*mib || used > limit-headroom+2*size {
				t.Errorf("low at %d bytes, want about %d", used, limit-headroom)
			}
			for range len(p.live) {
				p.fill(size, size)
				p.removeAny()
			}
			for p.add(size) {
			}
			p.Tidy()
			if u := p.Usage(); !errors.Is(p.Err(), ErrFull) || !p.Low() || u.Allocated != limit || u.Used < limit*95/100 {
				t.Errorf("when full: %v, low %v, %+v", p.Err(), p.Low(), u)
			}
			p.remove(0, len(p.live)*3/4)
			p.Tidy()
			p.Tidy()
			if p.Err() != nil || p.Low() {
				t.Errorf("after deletions: %v, low %v", p.Err(), p.Low())
			}
			p.check()
		})
	}
}

// A write that fails in allocated space acts as a full disk until writes work again, and leaks no space.
func TestFailedWrite(t *testing.T) {
	fs := persist.NewMemFS()
	p := newPages(t, Options{FS: fs, Headroom: mib})
	p.fill(8000, 8000)
	used := p.Usage().Used
	fs.SetFault(func(int, persist.Op, string) (int, error) { return 0, syscall.EIO })
	p.add(8000)
	p.Tidy()
	if err := p.Err(); !errors.Is(err, ErrFull) || !errors.Is(err, syscall.EIO) || !p.Low() || p.Usage().Used != used {
		t.Errorf("got %v, low %v, %+v", err, p.Low(), p.Usage())
	}
	n, err := io.Copy(io.Discard, p.Guard(bytes.NewReader(make([]byte, mib)), 50_000))
	if !errors.Is(err, ErrFull) || n < 50_000 || n > 100_000 {
		t.Errorf("a guarded restore ends with %v after %d bytes", err, n)
	}
	fs.SetFault(nil)
	p.Tidy()
	p.Tidy()
	if p.Err() != nil || p.Low() {
		t.Errorf("after the fault: %v, low %v", p.Err(), p.Low())
	}
	if _, err := io.Copy(io.Discard, p.Guard(bytes.NewReader(make([]byte, mib)), 0)); err != nil {
		t.Error(err)
	}
}

func TestDamageIsNoticed(t *testing.T) {
	for name, damage := range map[string]func(*pages){
		"a changed byte": func(p *pages) { p.file.WriteAt([]byte{1}, 5) },
		"a short file":   func(p *pages) { p.file.Truncate(100) },
		"a lost write": func(p *pages) {
			old := make([]byte, 2000)
			p.file.ReadAt(old, 0)
			p.remove(0, 1)
			p.add(1000)
			p.file.WriteAt(old, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			lost := make(chan error, 1)
			p := newPages(t, Options{Lost: func(err error) {
				lost <- err
				runtime.Goexit()
			}})
			p.add(1000)
			damage(p)
			go func() {
				p.Read(make([]byte, 1000), p.live[0].at)
				lost <- nil
			}()
			if <-lost == nil {
				t.Error("the read has succeeded")
			}
		})
	}
}

func TestConcurrentUse(t *testing.T) {
	shared := newPages(t, Options{Headroom: mib})
	var group sync.WaitGroup
	for i := range uint64(4) {
		group.Go(func() {
			p := &pages{File: shared.File, t: t, rand: rand.New(rand.NewPCG(i, 0))}
			for range 4 {
				p.fill(mib, 20_000)
				p.check()
				p.remove(0, len(p.live))
				p.Tidy()
			}
		})
	}
	group.Wait()
	if u := shared.Usage(); u.Used != 0 || u.Read != u.Written {
		t.Errorf("in the end: %+v", u)
	}
}

// A finalizer may free a page after Close.
func TestUseAfterClose(t *testing.T) {
	p := newPages(t, Options{Headroom: mib})
	p.add(100)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	p.remove(0, 1)
	p.Tidy()
	if p.add(100) {
		t.Error("a closed file takes a page")
	}
}
