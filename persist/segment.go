package persist

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/raft"
)

// formatVersion is the format version of segments and snapshots. Newer files are rejected.
const formatVersion = 1

const (
	segmentMagic      = "SYNCSHWL"
	segmentHeadBytes  = 64
	recordHeadBytes   = 24
	recordAlign       = 8
	segmentSuffix     = ".wal"
	spareSuffix       = ".free"
	spareName         = "000001" + spareSuffix
	tmpSuffix         = ".tmp"
	segmentRoundBytes = 4096

	// writtenMark is the last byte of every record and record header. Segments start out
	// zeroed, so a zero in its place means that the write was incomplete. No single bit
	// flip can turn it into zero.
	writtenMark = 0xa5

	// flagSynced means that all earlier segments were synced before this one was created.
	flagSynced = 1 << 0
	flagsAll   = flagSynced
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segmentHead is the header of a segment file. It is synced before the file is renamed into
// place, and never changes.
type segmentHead struct {
	node    raft.ID
	number  uint64
	size    int64  // file size, fully allocated
	prevEnd int64  // offset at which the previous segment's records end; 0 in the first segment
	prevSum uint32 // header checksum of the previous segment's last record
	flags   uint32
}

func (h segmentHead) append(b []byte) []byte {
	start := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, h.flags)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.node))
	b = binary.LittleEndian.AppendUint64(b, h.number)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.size))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.prevEnd))
	b = binary.LittleEndian.AppendUint32(b, h.prevSum)
	b = append(b, make([]byte, 8)...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// parseSegmentHead decodes a segment header and checks its node and number. The returned
// checksum starts the chain of record checksums.
func parseSegmentHead(b []byte, node raft.ID, number uint64) (h segmentHead, sum uint32, err error) {
	file := segmentName(number)
	if len(b) < segmentHeadBytes || string(b[:8]) != segmentMagic {
		return h, 0, damage(file, 0, "not a log segment")
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v > formatVersion {
		return h, 0, fmt.Errorf("%s: format %d, but this build reads only formats up to %d: %w", file, v, formatVersion, ErrFormat)
	}
	sum = binary.LittleEndian.Uint32(b[60:])
	if crc32.Checksum(b[:60], castagnoli) != sum || binary.LittleEndian.Uint32(b[8:]) != formatVersion {
		return h, 0, damage(file, 0, "corrupt segment header")
	}
	h = segmentHead{
		flags:   binary.LittleEndian.Uint32(b[12:]),
		node:    raft.ID(binary.LittleEndian.Uint64(b[16:])),
		number:  binary.LittleEndian.Uint64(b[24:]),
		size:    int64(binary.LittleEndian.Uint64(b[32:])),
		prevEnd: int64(binary.LittleEndian.Uint64(b[40:])),
		prevSum: binary.LittleEndian.Uint32(b[48:]),
	}
	switch {
	case h.node != node:
		return h, 0, fmt.Errorf("%s: written by node %v, but this directory belongs to node %v: %w", file, h.node, node, ErrIdentity)
	case h.number != number:
		return h, 0, damage(file, 24, "file contains segment %d, expected %d", h.number, number)
	case h.flags&^flagsAll != 0 || h.size < segmentHeadBytes || h.prevEnd < 0:
		return h, 0, damage(file, 12, "invalid segment header")
	}
	return h, sum, nil
}

type recordHead struct {
	length uint32 // payload length, never 0
	sum    uint32 // CRC32C of the payload and trailer
	prev   uint32 // checksum of the previous record's header, or of the segment header if this is the first record
	synced int64  // the segment was synced up to this offset before this record was written
	zeros  uint32 // number of sectors in the record that legitimately hold only zeros
}

// zerosMax is the limit of the 24-bit zeros field. No record has that many sectors.
const zerosMax = 1<<24 - 1

// place is the location of a record. The header checksum covers it, so that a misdirected
// write is never accepted as a valid record.
type place struct {
	node    raft.ID
	segment uint64
	offset  int64
}

func (h recordHead) headSum(at place) uint32 {
	var b [44]byte
	binary.LittleEndian.PutUint64(b[0:], uint64(at.node))
	binary.LittleEndian.PutUint64(b[8:], at.segment)
	binary.LittleEndian.PutUint64(b[16:], uint64(at.offset))
	binary.LittleEndian.PutUint32(b[24:], h.length)
	binary.LittleEndian.PutUint32(b[28:], h.sum)
	binary.LittleEndian.PutUint32(b[32:], h.prev)
	binary.LittleEndian.PutUint64(b[36:], h.tail())
	return crc32.Checksum(b[:], castagnoli)
}

func (h recordHead) tail() uint64 {
	return uint64(uint32(h.synced)) | uint64(h.zeros)<<32 | writtenMark<<56
}

// put encodes the header into b and returns its checksum.
func (h recordHead) put(b []byte, at place) uint32 {
	headSum := h.headSum(at)
	binary.LittleEndian.PutUint32(b[0:], h.length)
	binary.LittleEndian.PutUint32(b[4:], headSum)
	binary.LittleEndian.PutUint32(b[8:], h.sum)
	binary.LittleEndian.PutUint32(b[12:], h.prev)
	binary.LittleEndian.PutUint64(b[16:], h.tail())
	return headSum
}

// putRecord fills in the header of rec, which already holds an n-byte payload and its
// trailer, and returns the header checksum.
func putRecord(rec []byte, n int, prev uint32, synced int64, at place) (headSum uint32) {
	h := recordHead{
		length: uint32(n),
		sum:    crc32.Checksum(rec[recordHeadBytes:], castagnoli),
		prev:   prev,
		synced: synced,
		zeros:  zeroSectors(rec, at.offset),
	}
	return h.put(rec, at)
}

// newRecord returns a complete record and its header checksum.
func newRecord(payload []byte, prev uint32, synced int64, at place) (rec []byte, headSum uint32) {
	rec = endRecord(append(make([]byte, recordHeadBytes), payload...))
	return rec, putRecord(rec, len(payload), prev, synced, at)
}

// endRecord appends a record's trailer: zero padding and writtenMark, ending at a multiple
// of recordAlign. b must start at an aligned offset.
func endRecord(b []byte) []byte {
	for len(b)%recordAlign != recordAlign-1 {
		b = append(b, 0)
	}
	return append(b, writtenMark)
}

// zeroSectors counts the all-zero sectors that follow a record's header. The offset
// argument is the record's position in its segment.
func zeroSectors(rec []byte, offset int64) (n uint32) {
	first := (offset + recordHeadBytes + sectorBytes - 1) / sectorBytes * sectorBytes
	for at := first - offset; at+sectorBytes <= int64(len(rec)); at += sectorBytes {
		if allZero(rec[at : at+sectorBytes]) {
			n++
		}
	}
	return min(n, zerosMax)
}

// parseRecordHead decodes the record header at the given place in seg. ok reports whether
// the header is valid; the payload may still be torn.
func parseRecordHead(seg []byte, at place) (h recordHead, headSum uint32, ok bool) {
	if at.offset+recordHeadBytes > int64(len(seg)) {
		return h, 0, false
	}
	return parseHeadIn(seg[at.offset:], at, int64(len(seg))-at.offset)
}

// parseHeadIn is like parseRecordHead, but b starts at the header. The room argument is the
// number of bytes from the header to the end of the segment.
func parseHeadIn(b []byte, at place, room int64) (h recordHead, headSum uint32, ok bool) {
	h = recordHead{
		length: binary.LittleEndian.Uint32(b[0:]),
		sum:    binary.LittleEndian.Uint32(b[8:]),
		prev:   binary.LittleEndian.Uint32(b[12:]),
		synced: int64(binary.LittleEndian.Uint32(b[16:])),
		zeros:  binary.LittleEndian.Uint32(b[20:]) & zerosMax,
	}
	// Check the bounds before the checksum: they are cheap and reject nearly all
	// non-headers.
	badFrame := b[recordHeadBytes-1] != writtenMark || h.length == 0 || recordBytes(int(h.length)) > room
	if badFrame || h.synced < segmentHeadBytes || h.synced > at.offset {
		return h, 0, false
	}
	headSum = binary.LittleEndian.Uint32(b[4:])
	return h, headSum, h.headSum(at) == headSum
}

// recordBytes returns the size of a record with an n-byte payload, including header and
// trailer.
func recordBytes(n int) int64 {
	return (recordHeadBytes + int64(n) + recordAlign) &^ (recordAlign - 1)
}

func segmentName(number uint64) string { return fmt.Sprintf("%06d%s", number, segmentSuffix) }

func parseNumber(name, suffix string) (uint64, bool) {
	digits, found := strings.CutSuffix(name, suffix)
	if !found {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0 && fmt.Sprintf("%06d", n) == digits
}
