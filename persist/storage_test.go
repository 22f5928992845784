package persist

import (
	"errors"
	"fmt"
	"math/rand"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

// These tests corrupt or interrupt storage at every possible position. That is slow, so they do it
// only in the release tier. In the others, they corrupt only
// every 101st byte or bit, and the crash test uses a single random workload.

// fullLog is a log with one 64 KiB segment, full of records that were synced one by one.
type fullLog struct {
	fs            *MemFS
	opt           Options
	path          string
	bytes         []byte
	entries       []raft.Entry // the log's entries, one per record
	recordOffsets []int64      // offset of each record
	endOffset     int64        // offset after the last record
}

const fullLogBytes = 64 << 10

func buildFullLog(t testing.TB) *fullLog {
	t.Helper()
	x := &fullLog{fs: NewMemFS(), path: filepath.Join(testPath, segmentName(1))}
	x.opt = Options{FS: x.fs, SegmentBytes: fullLogBytes, Sync: true}
	d, _ := mustOpen(t, x.opt)
	for i := raft.Index(1); ; i++ {
		e := entry(i, 1, 100+int(i*37%500))
		hs := raft.HardState{Term: raft.Term(i), Vote: 1}
		s := raft.Save{HardState: &hs, Entries: []raft.Entry{e}}
		if d.log.offset+recordHeadBytes+int64(len(e.Data))+2*itemHeadMax+sealBytes > d.log.size {
			break
		}
		x.recordOffsets = append(x.recordOffsets, d.log.offset)
		must(t, d.Append(s))
		must(t, d.Sync())
		x.entries = append(x.entries, e)
	}
	x.endOffset = d.log.offset
	if len(d.log.segments) != 1 || d.log.size != fullLogBytes || x.endOffset < fullLogBytes*95/100 {
		t.Fatalf("%d segments, %d bytes, used to %d", len(d.log.segments), d.log.size, x.endOffset)
	}
	must(t, d.Close())
	var err error
	x.bytes, err = x.fs.ReadFile(x.path)
	must(t, err)
	return x
}

// loadOutcome is the outcome of loading corrupt storage.
type loadOutcome string

const (
	loadRefused    loadOutcome = "refused" // the load fails with an error that names the file and offset
	loadComplete   loadOutcome = "whole"   // the load finds every entry
	lossReported   loadOutcome = "cut"     // the last entries are missing, and the load reports that
	lossUnreported loadOutcome = "silent"  // the last entries are missing, and the load does not report that
)

// load loads the log from corruptFS, and returns the outcome and the number of entries found. It
// returns an error if the result is never acceptable, for example if the load returns an entry that
// was never written, or fails without saying where the corruption is.
func (x *fullLog) load(corruptFS *MemFS) (loadOutcome, int, error) {
	o := x.opt
	o.FS = corruptFS
	d, rec, err := openLoad(o)
	if err != nil {
		var at *DamageError
		if (!errors.As(err, &at) && !errors.Is(err, ErrFormat)) || (at != nil && at.File != segmentName(1)) {
			return "", 0, fmt.Errorf("refused without a place: %w", err)
		}
		return loadRefused, 0, nil
	}
	defer d.Close()
	n := len(rec.Entries)
	if n > len(x.entries) || !sameEntries(rec.Entries, x.entries[:n]) {
		return "", n, fmt.Errorf("invented: %s", formatEntries(rec.Entries))
	}
	if n > 0 && rec.HardState.Term != raft.Term(rec.Entries[n-1].Index) {
		return "", n, fmt.Errorf("hard state %+v behind entry %d", rec.HardState, rec.Entries[n-1].Index)
	}
	switch {
	case rec.Torn != nil && (rec.Torn.File != segmentName(1) || (n < len(x.recordOffsets) && rec.Torn.Offset != x.recordOffsets[n])):
		return "", n, fmt.Errorf("%d entries are left, but said to be cut: %v", n, rec.Torn)
	case n == len(x.entries):
		return loadComplete, n, nil
	case rec.Torn != nil:
		return lossReported, n, nil
	}
	return lossUnreported, n, nil
}

// stride returns the step between the byte or bit offsets at which the tests corrupt a file. A
// stride of 1 means that they corrupt every byte or bit in turn.
func stride() int { return effort.Pick(101, 101, 1) }

// runSharded divides the positions 0 to n-1 (byte or bit offsets in a file) among parallel
// subtests. Only every stride()-th position is used. Each subtest calls runShard once, and passes
// it an iterator over that subtest's share of the positions.
func runSharded(t *testing.T, n int, runShard func(t *testing.T, forEachPosition func(visit func(i int)))) {
	const shards = 8
	t.Run("shards", func(t *testing.T) {
		for s := range shards {
			t.Run(fmt.Sprint(s), func(t *testing.T) {
				t.Parallel()
				runShard(t, func(visit func(int)) {
					for i := s * stride(); i < n && !t.Failed(); i += shards * stride() {
						visit(i)
					}
				})
			})
		}
	})
}

// TestStorageFlips flips each bit of a full 64 KiB log. A flip in any record, including the last,
// must be rejected, and a flip outside the records must change nothing (scenarios 54 and 78 in
// raft/testdata/README.md).
func TestStorageFlips(t *testing.T) {
	effort.Integration(t) // slow under the race detector, and shares nothing between goroutines
	x := buildFullLog(t)
	counts := newTally(t, "bits flipped")
	runSharded(t, fullLogBytes*8, func(t *testing.T, forEachPosition func(func(int))) {
		c := x.fs.Clone()
		forEachPosition(func(bit int) {
			must(t, c.FlipBit(x.path, int64(bit)))
			got, n, err := x.load(c)
			at := int64(bit / 8)
			switch {
			case err != nil:
				t.Errorf("bit %d: %v", bit, err)
			case got == lossUnreported, got == lossReported, got == loadComplete && at < x.endOffset:
				t.Errorf("bit %d of byte %d: %s with %d of %d entries", bit%8, at, got, n, len(x.entries))
			}
			counts.add(string(got))
			// Undo the corruption. A refused load leaves the file unchanged, so flipping the bit
			// back is enough.
			if got == loadRefused {
				must(t, c.FlipBit(x.path, int64(bit)))
			} else {
				c.WriteFile(x.path, x.bytes)
			}
		})
	})
}

// TestStorageCuts does two things at each byte offset of a segment file. First it truncates the
// file there, which Load must reject. Then it instead zeroes the rest of the file, as if the disk
// had lost the last writes. Load must not invent entries, and must report any data that it discards
// unless that data is all zeros. docs/internals/FORMATS.md describes these rules.
func TestStorageCuts(t *testing.T) {
	effort.Long(t)
	x := buildFullLog(t)
	counts, zeroed := newTally(t, "file cut at byte"), newTally(t, "zeros from byte on")
	runSharded(t, fullLogBytes, func(t *testing.T, forEachPosition func(func(int))) {
		c := x.fs.Clone()
		forEachPosition(func(n int) {
			c.WriteFile(x.path, x.bytes[:n])
			got, _, err := x.load(c)
			if err != nil || got != loadRefused {
				t.Errorf("cut at byte %d: %s, %v", n, got, err)
			}
			counts.add(string(got))

			z := make([]byte, fullLogBytes)
			copy(z, x.bytes[:n])
			c.WriteFile(x.path, z)
			got, left, err := x.load(c)
			if err != nil {
				t.Errorf("zeros from byte %d: %v", n, err)
			}
			if got == lossUnreported && !allZero(z[x.recordOffsets[left]:]) {
				t.Errorf("zeros from byte %d: %d entries and not a word", n, left)
			}
			zeroed.add(string(got))
		})
	})
}

// TestStoragePrefixes stops a workload at each file operation in turn, and then discards none, some
// or all of the unsynced writes. Recovery must find everything that was acknowledged, and nothing
// that was never written (scenarios 49, 53, 54 and 76 in raft/testdata/README.md). The workload appends
// and truncates entries, starts and reuses segments, writes and installs snapshots, and compacts
// the log.
func TestStoragePrefixes(t *testing.T) {
	seeds := effort.Pick[int64](1, 1, 6)
	lossSeeds := effort.Pick(1, 1, 5)
	step := effort.Pick(5, 1, 1)
	counts := newTally(t, "prefixes of operations")
	for seed := int64(1); seed <= seeds; seed++ {
		t.Run(fmt.Sprintf("workload %d", seed), func(t *testing.T) {
			t.Parallel()
			ops := runCrashAtOperation(t, seed, 1<<30, lossNone, 0)
			for n := 1; n <= ops && !t.Failed(); n += step {
				for lossMode := lossNone; lossMode <= lossSome; lossMode++ {
					repeats := 1
					if lossMode == lossSome {
						repeats = lossSeeds
					}
					for i := range repeats {
						runCrashAtOperation(t, seed, n, lossMode, int64(i))
						counts.add([]string{"kept", "dropped", "torn"}[lossMode])
					}
				}
			}
		})
	}
}

// runCrashAtOperation runs the random workload with the given seed, and makes file operation number
// failAt and all later ones fail. It then simulates a crash, checks the recovery, and returns the
// number of file operations that the workload attempted. The crash loses none, some or all of the
// unsynced data, depending on lossMode. If it loses some, lossSeed varies which data that is.
func runCrashAtOperation(t *testing.T, seed int64, failAt, lossMode int, lossSeed int64) int {
	c := &crashRun{t: t, highestTerm: 1, r: rand.New(rand.NewSource(seed)), fs: NewMemFS(), coverage: map[string]int{},
		where: fmt.Sprintf("seed %d with TEST_TIER=release, stopped at operation %d, loss %d, torn %d", seed, failAt, lossMode, lossSeed)}
	c.opt = Options{FS: c.fs, SegmentBytes: 4096, Sync: true}
	c.model = model{states: []modelState{{}}}
	r := rand.New(rand.NewSource(seed<<32 + int64(failAt)<<8 + lossSeed))
	c.fs.SetFault(func(i int, _ Op, _ string) (int, error) {
		if i < failAt {
			return 0, nil
		}
		return []int{1 << 30, 0, r.Intn(2000)}[lossMode], syscall.EIO
	})
	c.runOperations()
	ops := c.fs.Ops()
	c.fs.SetSpace(-1)
	c.fs.crash(r, func() int { return lossMode })
	c.recover()
	c.recover() // a second recovery checks that the first one's repair was durable
	return ops
}
