package wire

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/syncsh/syncsh/internal/codec"
)

const (
	magic         = "SYNCSH"
	preambleBytes = len(magic) + 2

	// FirstByte is the first byte of an unencrypted connection. The node uses it to
	// distinguish this protocol from HTTP.
	FirstByte = 'S'

	// FrameHeadBytes is the size of the length prefix of a frame.
	FrameHeadBytes = 4

	// A Reader uses small chunks, so that idle connections use little memory. After a read of
	// burstBytes it takes a large one, so that busy connections rarely allocate.
	chunkBytesMin = 4 << 10
	chunkBytesMax = 64 << 10
	burstBytes    = chunkBytesMin / 8
)

var (
	// ErrPreamble is returned when the other side does not speak the syncsh protocol.
	ErrPreamble = errors.New("not a syncsh connection")
	// ErrVersion is returned when the two sides have no protocol version in common.
	ErrVersion = errors.New("no protocol version in common; upgrade the older side")
	// ErrFrameLength is returned when a frame's length is 0 or above the limit.
	ErrFrameLength = errors.New("invalid frame length")
)

// AppendPreamble appends the first bytes of a connection.
func AppendPreamble(b []byte, role Role) []byte {
	return append(append(b, magic...), byte(role), greeting)
}

// ReadPreamble reads the first bytes of an accepted connection.
func ReadPreamble(r io.Reader) (Role, error) {
	var p [preambleBytes]byte
	if n, err := io.ReadFull(r, p[:]); err != nil {
		if err == io.ErrUnexpectedEOF {
			return 0, fmt.Errorf("%w: the peer closed it after sending %d bytes (%q)", ErrPreamble, n, p[:n])
		}
		return 0, err
	}
	if string(p[:len(magic)]) != magic {
		return 0, fmt.Errorf("%w: it starts with %q", ErrPreamble, p[:])
	}
	role := Role(p[len(magic)])
	if role != RoleClient && role != RolePeer && role != RoleGossip {
		return 0, fmt.Errorf("%w: unknown role %q", ErrPreamble, byte(role))
	}
	if v := p[len(magic)+1]; v != greeting {
		return role, fmt.Errorf("handshake version is %d locally and %d remotely: %w", greeting, v, ErrVersion)
	}
	return role, nil
}

// BeginFrame appends a placeholder for a frame's length. The caller appends the body and
// then passes mark to EndFrame.
func BeginFrame(b []byte) (out []byte, mark int) {
	return append(b, 0, 0, 0, 0), len(b)
}

// EndFrame fills in the length of the frame that starts at mark.
func EndFrame(b []byte, mark int) []byte {
	binary.LittleEndian.PutUint32(b[mark:], uint32(len(b)-mark-FrameHeadBytes))
	return b
}

// Reader splits a stream into frames.
//
// It reads into buffers called chunks, and returns each frame as a slice of a chunk. Chunks
// are never overwritten, so a frame and anything that aliases it stay valid indefinitely.
// Retaining a frame retains its whole chunk. A frame too large for a chunk gets its own
// buffer, which grows as bytes arrive instead of being allocated at the declared length.
type Reader struct {
	r        io.Reader
	maxFrame int
	chunk    []byte // chunk[start:end] has been read but not yet returned
	start    int
	end      int
	large    bool                 // chunk is, or is a part of, a large one
	busy     bool                 // the last read returned at least burstBytes
	head     [FrameHeadBytes]byte // see awaitFrame
	err      error                // read error, deferred until the buffered bytes are consumed
	hold     func(n, whole int) error
	held     int // buffer size last reported to the SetHold callback
}

// NewReader returns a Reader of frames whose bodies have at most maxFrame bytes.
func NewReader(r io.Reader, maxFrame int) *Reader {
	return &Reader{r: r, maxFrame: maxFrame}
}

// SetMax changes the frame size limit. Connections use a low limit during the handshake.
func (r *Reader) SetMax(maxFrame int) { r.maxFrame = maxFrame }

// SetHold registers a callback that accounts for the memory of an incomplete frame. Before
// a frame's buffer grows beyond one chunk, the Reader calls hold with the new buffer size
// and the size of the whole frame. It calls hold(0, 0) before reading past that frame. If
// the callback returns an error, Next returns that error.
func (r *Reader) SetHold(hold func(n, whole int) error) { r.hold = hold }

// SkipRequest discards a request that the SetHold callback rejected, and returns its id.
func (r *Reader) SkipRequest() (id uint64, err error) {
	size, _ := r.bodyBytes()
	body := r.chunk[r.start+FrameHeadBytes : r.end]
	head := codec.NewReader(body)
	openRequest(&head, 6, FrameRequest)
	id, rest := head.Uint(), int64(size-len(body))
	r.chunk = nil
	r.start = 0
	r.end = 0
	if err = cmp.Or(head.Err(), r.holds(0, 0)); err == nil {
		_, err = io.CopyN(io.Discard, r.r, rest)
	}
	return id, err
}

// holds reports the buffer size n to the SetHold callback, if the size has changed.
func (r *Reader) holds(n, whole int) (err error) {
	if n <= chunkBytesMax {
		n, whole = 0, 0
	}
	if r.hold != nil && n != r.held {
		if err = r.hold(n, whole); err == nil {
			r.held = n
		}
	}
	return err
}

// Buffered reports whether Next can return without reading, because a whole frame or an
// invalid length is buffered. Callers use it to drain a burst of frames.
func (r *Reader) Buffered() bool {
	have := r.end - r.start
	if have < FrameHeadBytes {
		return false
	}
	n, err := r.bodyBytes()
	return err != nil || have-FrameHeadBytes >= n
}

// bodyBytes returns the body length of the next frame, whose prefix must be buffered.
func (r *Reader) bodyBytes() (int, error) {
	n := binary.LittleEndian.Uint32(r.chunk[r.start:])
	if n == 0 || uint64(n) > uint64(r.maxFrame) {
		return 0, fmt.Errorf("%w: %d bytes, the limit is %d", ErrFrameLength, n, r.maxFrame)
	}
	return int(n), nil
}

// Next returns the body of the next frame. It returns io.EOF if the stream ends between
// frames, and io.ErrUnexpectedEOF if it ends within one.
func (r *Reader) Next() ([]byte, error) {
	need := FrameHeadBytes
	for {
		have := r.end - r.start
		if have >= FrameHeadBytes {
			n, err := r.bodyBytes()
			if err != nil {
				return nil, err
			}
			need = FrameHeadBytes + n
		}
		if have >= need {
			at := r.start + FrameHeadBytes
			r.start += need
			return r.chunk[at:r.start:r.start], nil
		}
		if err := r.fill(need); err != nil {
			if err == io.EOF && have > 0 {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
}

// fill reads from the stream once. The need argument is the size of the current frame,
// including its length prefix.
func (r *Reader) fill(need int) error {
	if r.err != nil {
		return r.err
	}
	if err := r.room(need); err != nil {
		return err
	}
	if r.large && r.start == r.end {
		return r.awaitFrame()
	}
	before := r.end
	err := r.read()
	r.busy = r.end-before >= burstBytes
	return err
}

// unusedChunks holds the unused ends of large chunks, as *[]byte.
var unusedChunks sync.Pool

// awaitFrame reads the first bytes of a frame. That may take forever, so meanwhile other Readers
// may use the rest of the large chunk, or the garbage collector may free it.
func (r *Reader) awaitFrame() error {
	unused := r.chunk[r.end:]
	unusedChunks.Put(&unused)
	r.chunk = r.head[:]
	r.start = 0
	r.end = 0
	r.large = false
	err := r.read()
	if chunk, ok := unusedChunks.Get().(*[]byte); ok {
		copy(*chunk, r.head[:r.end])
		r.chunk = *chunk
		r.large = true
	}
	return err
}

// read reads into the free part of the chunk.
func (r *Reader) read() error {
	n, err := r.r.Read(r.chunk[r.end:])
	if n < 0 || n > len(r.chunk)-r.end {
		return fmt.Errorf("wire: Read returned %d for a buffer of %d bytes", n, len(r.chunk)-r.end)
	}
	r.end += n
	if n == 0 && err == nil {
		err = io.ErrNoProgress
	}
	if n > 0 {
		r.err, err = err, nil
	}
	return err
}

// room ensures that at least one byte is free after r.end. It starts a new chunk if the
// current frame does not fit, or if the old chunk is so full that reads would be small.
func (r *Reader) room(need int) error {
	have := r.end - r.start
	free := len(r.chunk) - r.end
	size := chunkBytesMin
	if r.busy {
		size = chunkBytesMax
	}
	fits := need-have <= free && (have > 0 || free >= size/8)
	if free > 0 && (fits || r.start == 0) {
		return nil
	}
	if need > size {
		// Grow to at most twice the bytes received, so that a bogus length prefix cannot
		// force a large allocation.
		size = min(need, max(chunkBytesMax, 2*have))
	}
	if err := r.holds(size, need); err != nil {
		return err
	}
	chunk := make([]byte, size)
	copy(chunk, r.chunk[r.start:r.end])
	r.chunk = chunk
	r.start = 0
	r.end = have
	r.large = size > chunkBytesMin
	return nil
}
