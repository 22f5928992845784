package persist

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

// tailLog is a log with one segment, for tests that corrupt or partly erase its last record.
type tailLog struct {
	fs              *MemFS
	opt             Options
	path            string
	contents        []byte
	lastRecordStart int64 // the file offset at which the last record starts
	lastRecordEnd   int64
	lastIndex       raft.Index // the log index of the entry in the last record
}

// buildTailLog builds a log with two records, the second of which holds an entry with the given
// data. The first record is lengthened by shift*8 bytes, which lets tests vary how the second
// record is aligned with disk sectors.
func buildTailLog(t testing.TB, shift int, data []byte) *tailLog {
	t.Helper()
	x := &tailLog{fs: NewMemFS(), path: filepath.Join(testPath, segmentName(1)), lastIndex: 2}
	x.opt = Options{FS: x.fs, SegmentBytes: 16 << 10, Sync: true}
	d, _ := mustOpen(t, x.opt)
	must(t, d.Append(save(entry(1, 1, 8+8*shift))))
	must(t, d.Sync())
	x.lastRecordStart = d.log.offset
	must(t, d.Append(save(raft.Entry{Index: 2, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: data})))
	must(t, d.Sync())
	x.lastRecordEnd = d.log.offset
	must(t, d.Close())
	var err error
	x.contents, err = x.fs.ReadFile(x.path)
	must(t, err)
	return x
}

// atomicRanges splits the last record at sector boundaries, and returns the start and end offset of
// each part. A disk writes each such part either completely or not at all.
func (x *tailLog) atomicRanges() (out [][2]int64) {
	for at := x.lastRecordStart; at < x.lastRecordEnd; {
		next := min((at/sectorBytes+1)*sectorBytes, x.lastRecordEnd)
		out = append(out, [2]int64{at, next})
		at = next
	}
	return out
}

// load loads a copy of the log in which the segment file's contents are replaced by the given
// bytes. It returns the number of entries found. If the load discarded an incomplete last record,
// torn describes that record.
func (x *tailLog) load(contents []byte) (entries int, torn *Torn, err error) {
	o := x.opt
	c := x.fs.Clone()
	c.WriteFile(x.path, contents)
	o.FS = c
	d, rec, err := openLoad(o)
	if err != nil {
		return 0, nil, err
	}
	defer d.Close()
	// Check that the repair is durable: a second load must find the same entries and no torn tail.
	if err := d.Close(); err != nil {
		return 0, nil, err
	}
	again, rec2, err := openLoad(o)
	if err != nil || rec2.Torn != nil || len(rec2.Entries) != len(rec.Entries) {
		return 0, nil, fmt.Errorf("after the repair: %v, %v", rec2, err)
	}
	defer again.Close()
	return len(rec.Entries), rec.Torn, nil
}

// tailPayloads returns entry data for the log's last record, with runs of zeros in various places.
// Zeros matter because the unwritten part of an interrupted write also reads as zeros.
func tailPayloads() map[string][]byte {
	some := []byte(strings.Repeat("data", 500))
	zeros := make([]byte, 2000)
	return map[string][]byte{
		"small":       []byte("x"),
		"small zeros": make([]byte, 9),
		"letters":     some,
		"zeros":       zeros,
		"zeros last":  append(some[:900:900], zeros[:1100]...),
		"zeros first": append(zeros[:1100:1100], some[:900]...),
		"zeros within": append(append(some[:500:500], zeros[:1200]...),
			some[:300]...),
	}
}

// loopStep returns the increment for a loop over record alignments or file offsets. It returns
// normalStep, except in the quick tier (also used with the race detector), where it returns the
// larger quickStep to save time.
func loopStep(normalStep, quickStep int) int {
	if effort.Quick() {
		return quickStep
	}
	return normalStep
}

// TestTornTail simulates an incomplete write of the last record, by zeroing some of its sectors or
// all its bytes from some offset on. Loading must discard that record (scenario 54 in
// raft/testdata/README.md).
func TestTornTail(t *testing.T) {
	for name, data := range tailPayloads() {
		t.Run(name, func(t *testing.T) {
			for shift := 0; shift < 64; shift += loopStep(1, 13) {
				x := buildTailLog(t, shift, data)
				wantDiscarded := func(b []byte, description string) {
					t.Helper()
					if string(b) == string(x.contents) {
						return // the erased bytes were already zero, so nothing is torn
					}
					n, cut, err := x.load(b)
					if err != nil || n != 1 || cut == nil != allZero(b[x.lastRecordStart:]) || (cut != nil && cut.Offset != x.lastRecordStart) {
						t.Fatalf("shift %d: %s: %d entries, torn %v, %v", shift, description, n, cut, err)
					}
				}
				parts := x.atomicRanges()
				for kept := range 1 << len(parts) {
					b := append([]byte(nil), x.contents...)
					for i, p := range parts {
						if kept&(1<<i) == 0 {
							clear(b[p[0]:p[1]])
						}
					}
					wantDiscarded(b, fmt.Sprintf("of the parts %v those of %b are there", parts, kept))
				}
				if shift%16 != 0 {
					continue
				}
				for from := x.lastRecordStart; from < x.lastRecordEnd; from += 1 + int64(len(data))/200 {
					b := append([]byte(nil), x.contents...)
					clear(b[from:x.lastRecordEnd])
					wantDiscarded(b, fmt.Sprintf("zeros from byte %d of %d to %d", from, x.lastRecordStart, x.lastRecordEnd))
				}
			}
		})
	}
}

// TestDamagedTail flips a bit in the log's last record, for various alignments and contents of that
// record. Loading must report corruption instead of discarding the record as a torn write, because
// the record was fully written and may have been acknowledged (scenario 54 in raft/testdata/README.md).
func TestDamagedTail(t *testing.T) {
	for name, data := range tailPayloads() {
		t.Run(name, func(t *testing.T) {
			for shift := 0; shift < 64; shift += loopStep(9, 31) {
				x := buildTailLog(t, shift, data)
				sampleStep := int64(1)
				if len(data) > 100 {
					sampleStep = 41
				}
				// Flip every bit in the record's header and in its last bytes, and a sample of the
				// bits in between.
				for bit := x.lastRecordStart * 8; bit < x.lastRecordEnd*8; bit += int64(loopStep(1, 5)) {
					if at := bit / 8; at > x.lastRecordStart+40 && at < x.lastRecordEnd-16 && bit%sampleStep != 0 {
						continue
					}
					b := append([]byte(nil), x.contents...)
					b[bit/8] ^= 1 << (bit % 8)
					_, torn, err := x.load(b)
					if !errors.Is(err, ErrDamage) {
						t.Fatalf("shift %d, bit %d of byte %d of the record: torn %v, %v", shift, bit%8, bit/8-x.lastRecordStart, torn, err)
					}
					wantErr(t, err, ErrDamage, fmt.Sprintf("wal 000001.wal@%d: corrupt record: fully written", x.lastRecordStart))
				}
			}
		})
	}
}

// Load wipes a torn record at the end of the log by overwriting it with zeros. TestWipeInterrupted
// makes each file operation of the wipe fail in turn, and varies how many bytes a failing write
// stores. It then simulates a killed process or a power failure. The next Load must always succeed.
func TestWipeInterrupted(t *testing.T) {
	effort.Integration(t) // slow under the race detector, and shares nothing between goroutines
	for shift := 0; shift < 64; shift += loopStep(7, 31) {
		x := buildTailLog(t, shift, tailPayloads()["letters"])
		parts := x.atomicRanges()
		torn := append([]byte(nil), x.contents...)
		clear(torn[parts[1][0]:parts[1][1]])
		for op, ended := 1, false; !ended; op++ {
			for _, keep := range []int{0, 1, 2, 3, 4, 5, 8, 15, 16, 20, 22, 23, 24, 40, 100, 600, 1 << 20} {
				for seed := range int64(4) {
					c := x.fs.Clone()
					c.WriteFile(x.path, torn)
					o := x.opt
					o.FS = c
					c.SetFault(func(n int, _ Op, _ string) (int, error) {
						if n >= op {
							return keep, syscall.EIO
						}
						return 0, nil
					})
					d, _, err := openLoad(o)
					if ended = err == nil; ended {
						must(t, d.Close())
					}
					if seed == 0 {
						c.Kill()
					} else {
						c.Crash(seed)
					}
					d, rec, err := openLoad(o)
					if err != nil || len(rec.Entries) != 1 {
						t.Fatalf("shift %d, interrupted at operation %d after %d bytes, seed %d: %v", shift, op, keep, seed, err)
					}
					must(t, d.Close())
				}
			}
		}
	}
}

// An all-zero sector in the last record usually indicates a torn write, but a record's data may
// also be zeros. The record's header must therefore store the number of all-zero sectors. Without
// that number, a flipped bit in such a record would be mistaken for a torn write.
func TestZerosCounted(t *testing.T) {
	x := buildTailLog(t, 0, make([]byte, 2000))
	h, _, ok := parseRecordHead(x.contents, place{node: testNode, segment: 1, offset: x.lastRecordStart})
	if !ok || h.zeros != 3 {
		t.Fatalf("head %+v, good %v", h, ok)
	}
}
