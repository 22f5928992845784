// Package piece encodes runs of committed log entries for a backup destination.
//
// A piece is a sequence of frames with consecutive entries, so pieces are merged by concatenation.
// A piece has no checksum of its own: package backup keeps that in the file's name.
// docs/internals/FORMATS.md describes the bytes.
package piece

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

const (
	magicS2   = "SLS1" // for uploads: S2 takes much less CPU time
	magicZstd = "SLZ1" // for merged pieces: zstd takes less space

	// The offsets of the header's fields.
	offsetLength = 4
	offsetAfter  = 8
	offsetLast   = 16
	offsetClock  = 24
	offsetDigest = 32
	headerBytes  = 48

	// bodyBytesMax bounds a frame's entries after decompression. It is well above the largest entry.
	bodyBytesMax = 256 << 20
)

// ErrInvalid is returned for bytes that are not a piece.
var ErrInvalid = errors.New("not a piece of the log, or one of a later release")

// A Frame holds the entries in (After, Last].
type Frame struct {
	After, Last uint64
	Clock       int64    // the last timestamp in its entries, or 0 if they have none
	Digest      [16]byte // of the uploader's state after Last; zero if it is unknown
	Bytes       []byte   // the encoded frame, including its header
}

var zstdEncoders = sync.Pool{New: func() any {
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false)) // the options are valid
	return e
}}

var zstdDecoders = sync.Pool{New: func() any {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(bodyBytesMax)) // the options are valid
	return d
}}

// Encode returns a frame of one or more consecutive entries.
func Encode(entries []raft.Entry, digest [16]byte) Frame {
	f := Frame{After: uint64(entries[0].First() - 1), Last: uint64(entries[len(entries)-1].Index), Digest: digest}
	for i := len(entries) - 1; i >= 0 && f.Clock == 0; i-- {
		f.Clock = Clock(entries[i])
	}
	body := encodeEntries(entries)
	// A Snappy block is also an S2 block. The encoder for the rest of S2 is deprecated.
	b := make([]byte, headerBytes+s2.MaxEncodedLen(len(body)))
	f.Bytes = b[:headerBytes+len(s2.EncodeSnappy(b[headerBytes:], body))]
	f.putHeader(magicS2)
	return f
}

func encodeEntries(entries []raft.Entry) []byte {
	size := 0
	for _, e := range entries {
		size += len(e.Data) + 16 // an estimate of the four numbers
	}
	body := make([]byte, 0, size)
	for _, e := range entries {
		body = binary.AppendUvarint(body, uint64(e.Term))
		body = binary.AppendUvarint(body, uint64(e.Span))
		body = binary.AppendUvarint(body, uint64(e.Kind))
		body = binary.AppendUvarint(body, uint64(len(e.Data)))
		body = append(body, e.Data...)
	}
	return body
}

func (f Frame) putHeader(magic string) {
	copy(f.Bytes, magic)
	binary.LittleEndian.PutUint32(f.Bytes[offsetLength:], uint32(len(f.Bytes)-headerBytes))
	binary.LittleEndian.PutUint64(f.Bytes[offsetAfter:], f.After)
	binary.LittleEndian.PutUint64(f.Bytes[offsetLast:], f.Last)
	binary.LittleEndian.PutUint64(f.Bytes[offsetClock:], uint64(f.Clock))
	copy(f.Bytes[offsetDigest:], f.Digest[:])
}

func hasMagic(b []byte, magic string) bool { return string(b[:len(magic)]) == magic }

// IsShrunk reports whether the frame has the compression that Shrink gives it.
func (f Frame) IsShrunk() bool { return hasMagic(f.Bytes, magicZstd) }

// Shrink returns the frames compressed with zstd, which is slower than Encode and takes less space.
func Shrink(frames []Frame) ([]Frame, error) {
	frames = slices.Clone(frames)
	for i, f := range frames {
		if f.IsShrunk() {
			continue
		}
		body, err := f.body()
		if err != nil {
			return nil, ErrInvalid
		}
		encoder := zstdEncoders.Get().(*zstd.Encoder)
		frames[i].Bytes = encoder.EncodeAll(body, make([]byte, headerBytes, len(f.Bytes)))
		zstdEncoders.Put(encoder)
		frames[i].putHeader(magicZstd)
	}
	return frames, nil
}

// Split returns the frames of a piece, which alias it. It checks only their headers.
func Split(b []byte) (frames []Frame, err error) {
	for len(b) > 0 {
		if len(b) < headerBytes || !(hasMagic(b, magicS2) || hasMagic(b, magicZstd)) {
			return nil, ErrInvalid
		}
		size := headerBytes + uint64(binary.LittleEndian.Uint32(b[offsetLength:]))
		if size > uint64(len(b)) {
			return nil, ErrInvalid
		}
		f := Frame{
			After:  binary.LittleEndian.Uint64(b[offsetAfter:]),
			Last:   binary.LittleEndian.Uint64(b[offsetLast:]),
			Clock:  int64(binary.LittleEndian.Uint64(b[offsetClock:])),
			Digest: [16]byte(b[offsetDigest:headerBytes]),
			Bytes:  b[:size:size],
		}
		if f.Last <= f.After || (len(frames) > 0 && frames[len(frames)-1].Last != f.After) {
			return nil, ErrInvalid
		}
		frames = append(frames, f)
		b = b[size:]
	}
	return frames, nil
}

func (f Frame) body() ([]byte, error) {
	compressed := f.Bytes[headerBytes:]
	if hasMagic(f.Bytes, magicZstd) {
		decoder := zstdDecoders.Get().(*zstd.Decoder)
		defer zstdDecoders.Put(decoder)
		return decoder.DecodeAll(compressed, nil)
	}
	if n, err := s2.DecodedLen(compressed); err != nil || n > bodyBytesMax {
		return nil, ErrInvalid
	}
	return s2.Decode(nil, compressed)
}

// Entries decodes the frame's entries that end after an index.
func (f Frame) Entries(after uint64) (entries []raft.Entry, err error) {
	body, err := f.body()
	if err != nil {
		return nil, ErrInvalid
	}
	index := f.After
	for len(body) > 0 {
		var e raft.Entry
		if e, body, err = decodeEntry(body, index); err != nil {
			return nil, err
		}
		if index = uint64(e.Index); index > after {
			entries = append(entries, e)
		}
	}
	if index != f.Last {
		return nil, ErrInvalid
	}
	return entries, nil
}

// decodeEntry decodes the entry that follows the given index.
func decodeEntry(b []byte, previous uint64) (e raft.Entry, rest []byte, err error) {
	var term, span, kind, size uint64
	for _, field := range [...]*uint64{&term, &span, &kind, &size} {
		value, n := binary.Uvarint(b)
		if n <= 0 {
			return e, nil, ErrInvalid
		}
		*field = value
		b = b[n:]
	}
	knownKind := kind >= uint64(raft.EntryNoop) && kind <= uint64(raft.EntryConfig)
	if span == 0 || span > math.MaxUint32 || !knownKind || size > uint64(len(b)) {
		return e, nil, ErrInvalid
	}
	e = raft.Entry{Index: raft.Index(previous + span), Term: raft.Term(term), Span: uint32(span), Kind: raft.EntryKind(kind), Data: b[:size:size]}
	return e, b[size:], nil
}

// Clock returns the leader's timestamp in e, or 0 if there is none.
func Clock(e raft.Entry) int64 {
	if e.Kind != raft.EntryBatch {
		return 0
	}
	batch, _ := command.ReadBatch(e.Data, e.Span) // a malformed batch has no effect
	return batch.Clock
}

// HasCommands reports whether e holds any command other than a tick.
func HasCommands(e raft.Entry) bool {
	if e.Kind != raft.EntryBatch {
		return false
	}
	batch, _ := command.ReadBatch(e.Data, e.Span) // a malformed batch has no commands
	for _, cmd := range batch.Commands() {
		if head, _, _ := command.Split(cmd); head.Kind != command.Tick {
			return true
		}
	}
	return false
}
