package persist

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// The helpers below build data files by following the format specification in docs/internals/FORMATS.md,
// without using any function or constant of this package. If the test fails, the specification and
// the code disagree.

type byteBuilder []byte

func (b *byteBuilder) u32(v uint32)           { *b = binary.LittleEndian.AppendUint32(*b, v) }
func (b *byteBuilder) u64(v uint64)           { *b = binary.LittleEndian.AppendUint64(*b, v) }
func (b *byteBuilder) raw(p ...byte)          { *b = append(*b, p...) }
func (b *byteBuilder) text(s string)          { *b = append(*b, s...) }
func (b *byteBuilder) checksumFrom(from int)  { b.u32(crc32c((*b)[from:])) }
func crc32c(b []byte) uint32                  { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }
func (b *byteBuilder) msgpackStr(s string)    { b.raw(0xa0 | byte(len(s))); b.text(s) } // for up to 31 bytes
func (b *byteBuilder) msgpackStr8(s string)   { b.raw(0xd9, byte(len(s))); b.text(s) }
func (b *byteBuilder) msgpackUint64(v uint64) { b.raw(0xcf); *b = binary.BigEndian.AppendUint64(*b, v) }

const (
	sampleNodeID    = 0x1122334455667788
	sampleClusterID = "0123456789abcdef0123456789abcdef"
)

func handEncodedIdentity() []byte {
	var payload, b byteBuilder
	payload.raw(0x94) // a MessagePack array of four fields
	payload.msgpackUint64(sampleNodeID)
	payload.msgpackStr("n1")
	payload.msgpackStr8(sampleClusterID)
	payload.raw(0xc3) // true, which means that the log has been created
	b.text("SYNCSHID")
	b.u32(3)
	b.u32(uint32(len(payload)))
	b.raw(payload...)
	b.checksumFrom(0)
	return b
}

// handEncodedSegment returns segment 1, which is 4096 bytes long and has one record per payload.
func handEncodedSegment(payloads ...[]byte) []byte {
	var b byteBuilder
	b.text("SYNCSHWL")
	b.u32(1) // format version
	b.u32(1) // flags: all earlier segments were synced
	b.u64(sampleNodeID)
	b.u64(1) // segment number
	b.u64(4096)
	b.u64(0) // end of the previous segment
	b.u32(0) // checksum of the previous segment's last record header
	b.u64(0)
	b.checksumFrom(0)
	prev, synced := binary.LittleEndian.Uint32(b[60:]), uint64(64)
	for _, p := range payloads {
		at := uint64(len(b))
		var checksummed, head byteBuilder
		checksummed.u64(sampleNodeID)
		checksummed.u64(1)
		checksummed.u64(at)
		var rest byteBuilder
		rest.raw(p...)
		for len(rest)%8 != 7 {
			rest.raw(0)
		}
		rest.raw(0xa5)
		checksummed.u32(uint32(len(p)))
		checksummed.u32(crc32c(rest))
		checksummed.u32(prev)
		checksummed.u32(uint32(synced))
		checksummed.raw(0, 0, 0, 0xa5) // the number of all-zero disk sectors (0), then 0xa5 to mark the header as written
		sum := crc32c(checksummed)
		head.u32(uint32(len(p)))
		head.u32(sum)
		head.u32(crc32c(rest))
		head.u32(prev)
		head.u32(uint32(synced))
		head.raw(0, 0, 0, 0xa5)
		b.raw(head...)
		b.raw(rest...)
		prev, synced = sum, at
	}
	return append(b, make([]byte, 4096-len(b))...)
}

func handEncodedSnapshot() []byte {
	var meta, b byteBuilder
	meta.raw(0x95, 5, 2)             // an array of five fields, starting with index 5 and term 2
	meta.raw(0x91, 0x94)             // a list of one member, which has four fields
	meta.msgpackUint64(sampleNodeID) // the member's id
	meta.raw(1)                      // the member's role: voter
	meta.msgpackStr("n1")            // the member's name
	meta.msgpackStr("127.0.0.1:1")   // the member's address
	meta.raw(0x90, 0x91, 9)          // outgoing voters: an empty list; removed members: the list [9]
	b.text("SYNCSHSN")               // magic string
	b.u32(1)                         // format version
	b.u32(uint32(len(meta)))         // length of the metadata
	b.raw(meta...)                   // the metadata built above
	b.checksumFrom(0)                // checksum of the header
	blocks := [][]byte{[]byte("the "), []byte("state")}
	appendBlock := func(number uint64, kind uint32, data []byte, contentSize int) {
		var checksummed, head byteBuilder
		head.u32(kind)
		head.u32(uint32(len(data)))
		head.u32(uint32(contentSize))
		checksummed.u64(number)
		checksummed.raw(head...)
		checksummed.raw(data...)
		head.u32(crc32c(checksummed))
		b.raw(head...)
		b.raw(data...)
	}
	for i, data := range blocks {
		appendBlock(uint64(i), 2, data, len(data)) // kind 2 is an uncompressed block
	}
	var end byteBuilder
	end.u64(2)
	end.u64(9)
	appendBlock(2, 3, end, 0)
	return b
}

// TestFormatTables checks that a directory built byte by byte from docs/internals/FORMATS.md loads, and has
// the contents that the document says those bytes encode.
func TestFormatTables(t *testing.T) {
	m := NewMemFS()
	m.WriteFile(filepath.Join(testPath, "identity"), handEncodedIdentity())
	m.WriteFile(filepath.Join(testPath, "snapshot-00000000000000000005-00000000000000000002.snap"), handEncodedSnapshot())
	m.WriteFile(filepath.Join(testPath, "000001.wal"), handEncodedSegment(
		// The first record starts the segment at index 0, with an empty hard state.
		[]byte{0x93, 5, 0, 0, 0x94, 1, 0, 0, 0},
		// The second record sets the hard state, resets the log to index 5, and appends one entry
		// that holds a batch of two commands. Each command in a batch has its own log index, so
		// this entry covers indexes 6 and 7. It is stored with the last of them, 7, and a span of
		// 2.
		[]byte{0x94, 1, 2, 3, 5, 0x92, 4, 5, 0x96, 3, 7, 2, 2, 2, 0xc4, 2, 'h', 'i'},
		// The third record appends an entry at index 8.
		[]byte{0x96, 3, 8, 2, 1, 1, 0xc4, 0},
		// The fourth record truncates the log to index 7, and appends a new entry at index 8 in
		// term 4.
		[]byte{0x92, 2, 7, 0x96, 3, 8, 4, 1, 1, 0xc4, 0},
	))
	d, err := Open(testPath, Options{FS: m, SegmentBytes: 4096, Sync: true})
	must(t, err)
	id := d.Identity()
	if id != (Identity{NodeID: sampleNodeID, Name: "n1", Cluster: sampleClusterID, Version: 3}) {
		t.Fatalf("identity %+v", id)
	}
	rec, err := d.Load()
	must(t, err)
	want := []raft.Entry{
		{Index: 7, Term: 2, Span: 2, Kind: raft.EntryBatch, Data: []byte("hi")},
		{Index: 8, Term: 4, Span: 1, Kind: raft.EntryNoop},
	}
	if !sameEntries(rec.Entries, want) || rec.HardState != (raft.HardState{Term: 2, Vote: 3, Commit: 5}) || rec.Torn != nil || len(rec.Notes) != 0 {
		t.Fatalf("entries %v, hard state %+v, torn %v, notes %v", rec.Entries, rec.HardState, rec.Torn, rec.Notes)
	}
	s := rec.Snapshot
	if s == nil || s.Index != 5 || s.Term != 2 || len(s.Config.Members) != 1 ||
		s.Config.Members[0] != (raft.Member{ID: sampleNodeID, Role: raft.Voter, Name: "n1", Addr: "127.0.0.1:1"}) ||
		len(s.Config.Removed) != 1 || s.Config.Removed[0] != 9 {
		t.Fatalf("snapshot %+v", s)
	}
	r, err := d.OpenSnapshot(*s)
	must(t, err)
	defer r.Close()
	if b, err := io.ReadAll(r); err != nil || string(b) != "the state" {
		t.Fatalf("content %q, %v", b, err)
	}

	// A record that this package appends must match the documented format too.
	must(t, d.Append(save(raft.Entry{Index: 9, Term: 4, Span: 1, Kind: raft.EntryBatch, Data: []byte("x")})))
	must(t, d.Sync())
	b, err := m.ReadFile(filepath.Join(testPath, "000001.wal"))
	must(t, err)
	if rest := []byte{0x96, 3, 9, 4, 1, 2, 0xc4, 1, 'x', 0, 0, 0, 0, 0, 0, 0xa5}; !bytes.Contains(b, rest) {
		t.Fatalf("no %x in the segment", rest)
	}
	recordOffset := d.log.offset
	must(t, d.Append(save(raft.Entry{Index: 10, Term: 4, Span: 1, Kind: raft.EntryBatch, Data: make([]byte, 1500)})))
	must(t, d.Sync())
	b, err = m.ReadFile(filepath.Join(testPath, "000001.wal"))
	must(t, err)
	// A record's header stores the number of all-zero 512-byte sectors in the record. That number
	// must be two here, because bytes 512 to 1535 of the file are zeros.
	if head := b[recordOffset : recordOffset+24]; recordOffset > 512-24 || !bytes.Equal(head[20:], []byte{2, 0, 0, 0xa5}) {
		t.Fatalf("head %x at %d", head, recordOffset)
	}
}
