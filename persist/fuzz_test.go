package persist

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// A fuzzer can't guess a checksum, so random bytes would never get as far as the decoders. The fuzz
// targets in this file therefore wrap their input in valid headers and checksums. They then corrupt
// the resulting file, to test the validation of those headers and checksums too.

// corrupted returns a copy of file in which mask is XORed into the bytes from offset on.
func corrupted(file []byte, offset uint16, mask []byte) []byte {
	file = bytes.Clone(file)
	for i, bits := range mask {
		if at := int(offset) + i; at < len(file) {
			file[at] ^= bits
		}
	}
	return file
}

func isBadData(err error) bool {
	return errors.Is(err, ErrDamage) || errors.Is(err, ErrFormat) || errors.Is(err, ErrIdentity)
}

// buildSegmentFile builds the contents of a log's first segment file, with one synced record for
// each payload. It skips payloads that are empty or don't fit in the segment.
func buildSegmentFile(payloads ...[]byte) []byte {
	head := segmentHead{node: testNode, number: 1, size: segmentRoundBytes, flags: flagSynced}
	file, prev := encodeStart(head, mark{})
	for _, payload := range payloads {
		offset := int64(len(file))
		if len(payload) == 0 || offset+recordBytes(len(payload)) > head.size {
			continue
		}
		var record []byte
		record, prev = newRecord(payload, prev, offset, place{node: testNode, segment: 1, offset: offset})
		file = append(file, record...)
	}
	return append(file, make([]byte, int(head.size)-len(file))...)
}

// FuzzLog loads a log with arbitrary records. Load must either report bad data or return entries
// without gaps, and a second Load must return the same entries. Inspect, which only reads the
// directory, must predict both whether Load fails and which entries it returns.
func FuzzLog(f *testing.F) {
	one, two := entry(1, 1, 10), entry(2, 1, 600)
	batch := raft.Entry{Index: 7, Term: 2, Span: 5, Kind: raft.EntryBatch, Data: []byte("five")}
	start := appendEntry(appendEntry(appendHardState(nil, raft.HardState{Term: 1, Vote: testNode, Commit: 1}), &one), &two)
	for _, second := range [][]byte{
		appendEntry(nil, &batch),
		appendEntry(appendItem(nil, itemTruncate, 1), &two),
		appendItem(appendEntry(nil, &batch), itemTruncate, 4),
		appendEntry(appendItem(nil, itemReset, 0), &one),
		appendItem(nil, itemReset, 9),
		appendItem(nil, itemSeal, 2),
		appendHead(nil, 2, 1),
	} {
		f.Add(start, second, uint16(0), []byte(nil))
	}
	for _, offset := range []uint16{8, 20, segmentHeadBytes, 110, 300, 770, 2000} {
		f.Add(start, appendEntry(nil, &batch), offset, []byte{writtenMark})
	}
	empty := NewMemFS()
	d, _ := mustOpen(f, testOptions(empty))
	must(f, d.Close())

	f.Fuzz(func(t *testing.T, first, second []byte, offset uint16, mask []byte) {
		m := empty.Clone()
		m.WriteFile(filepath.Join(testPath, segmentName(1)), corrupted(buildSegmentFile(first, second), offset, mask))
		contents, err := Inspect(testPath, InspectOptions{FS: m})
		must(t, err)
		d, loaded, err := openLoad(testOptions(m))
		if stops := contents.Stops(); (err != nil) != (len(stops) > 0) {
			t.Fatalf("Load returned %v, but Inspect predicted %v", err, stops)
		}
		if err != nil {
			if !isBadData(err) {
				t.Fatalf("the error does not report bad data: %v", err)
			}
			return
		}
		must(t, d.Close())
		if !sameEntries(contents.Entries, loaded.Entries) {
			t.Fatalf("Load found %s, but Inspect found %s", formatEntries(loaded.Entries), formatEntries(contents.Entries))
		}
		var last raft.Entry
		for _, e := range loaded.Entries {
			if e.First() != last.Index+1 || e.Term < last.Term {
				t.Fatalf("the entries are out of order: %s", formatEntries(loaded.Entries))
			}
			last = e
		}
		d, again := mustOpen(t, testOptions(m))
		must(t, d.Close())
		if !sameEntries(again.Entries, loaded.Entries) || again.HardState != loaded.HardState || again.Torn != nil {
			t.Fatalf("the first Load found %+v, the second %+v", loaded, again)
		}
	})
}

// buildSnapshotFile returns a snapshot file with the given encoded metadata and one block, which
// claims to hold size bytes of content.
func buildSnapshotFile(meta []byte, kind uint8, block []byte, size uint32) []byte {
	le := binary.LittleEndian
	file := le.AppendUint32(le.AppendUint32([]byte(snapshotMagic), formatVersion), uint32(len(meta)))
	file = append(file, meta...)
	file = le.AppendUint32(file, crc32.Checksum(file, castagnoli))
	appendBlock := func(number uint64, kind uint32, data []byte, size uint32) {
		head := le.AppendUint32(le.AppendUint32(le.AppendUint32(nil, kind), uint32(len(data))), size)
		file = append(le.AppendUint32(append(file, head...), blockSum(number, head, data)), data...)
	}
	appendBlock(0, uint32(kind), block, size)
	appendBlock(1, blockEnd, le.AppendUint64(le.AppendUint64(nil, 1), uint64(size)), 0)
	return file
}

// readSnapshotFile returns the content of a snapshot. It fails the test unless
// CheckSnapshotFile agrees with the reader on whether the file is valid.
func readSnapshotFile(t *testing.T, file []byte) (content []byte, err error) {
	m, path := NewMemFS(), filepath.Join(testPath, "backup.snap")
	must(t, m.MkdirAll(testPath))
	m.WriteFile(path, file)
	r, err := OpenSnapshotFile(path, m)
	if err == nil {
		content, err = io.ReadAll(r)
		must(t, r.Close())
	}
	if err != nil && !isBadData(err) {
		t.Fatalf("the error does not report bad data: %v", err)
	}
	if _, checked := CheckSnapshotFile(path, m); (checked == nil) != (err == nil) {
		t.Fatalf("reading returned %v, but checking returned %v", err, checked)
	}
	return content, err
}

// FuzzSnapshot builds a snapshot file from arbitrary parts. If the file can be read, its content
// must have the size that the block header declares. Reading must then fail if the file is
// modified, truncated or extended.
func FuzzSnapshot(f *testing.F) {
	meta := raft.AppendMembers(codec.AppendUints(codec.AppendArrayLen(nil, 5), 7, 2), testConfig)
	text := bytes.Repeat([]byte("state "), 50)
	enc := encoders.Get().(*zstd.Encoder)
	compressed := enc.EncodeAll(text, nil)
	encoders.Put(enc)
	for _, offset := range []uint16{0, 8, 12, 20, 60, 80, 100} {
		f.Add(meta, uint8(blockStored), text, uint32(len(text)), offset, []byte{1})
		f.Add(meta, uint8(blockZstd), compressed, uint32(len(text)), offset, []byte{0x80})
	}
	f.Add(meta, uint8(blockZstd), compressed, uint32(5), uint16(0), []byte(nil))
	f.Add(meta, uint8(blockEnd), make([]byte, snapshotEndBytes), uint32(0), uint16(0), []byte(nil))

	f.Fuzz(func(t *testing.T, meta []byte, kind uint8, block []byte, size uint32, offset uint16, mask []byte) {
		file := buildSnapshotFile(meta, kind, block, size)
		content, err := readSnapshotFile(t, file)
		if err != nil {
			return
		}
		if len(content) != int(size) || (kind == blockStored && !bytes.Equal(content, block)) {
			t.Fatalf("a block of %d bytes was read as %q", size, content)
		}
		for _, changed := range [][]byte{corrupted(file, offset, mask), file[:int(offset)%len(file)], append(bytes.Clone(file), mask...)} {
			if _, err := readSnapshotFile(t, changed); err == nil && !bytes.Equal(changed, file) {
				t.Fatalf("the file %x is still accepted as %x", file, changed)
			}
		}
	})
}
