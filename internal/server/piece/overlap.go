package piece

import (
	"bytes"
	"errors"

	"github.com/syncsh/syncsh/raft"
)

// ErrDisagree is returned for two pieces that hold different entries at one index.
var ErrDisagree = errors.New("two pieces of the log hold different calls at the same index, so a copy of the cluster has written here too")

// After returns the part of consecutive frames that follows an index. It returns ErrDisagree if that
// index lies within an entry.
func After(frames []Frame, index uint64) ([]Frame, error) {
	for len(frames) > 0 && frames[0].Last <= index {
		frames = frames[1:]
	}
	if len(frames) == 0 || frames[0].After >= index {
		return frames, nil
	}
	entries, err := frames[0].Entries(index)
	if err != nil {
		return nil, err
	}
	if uint64(entries[0].First()) != index+1 {
		return nil, ErrDisagree
	}
	return append([]Frame{Encode(entries, frames[0].Digest)}, frames[1:]...), nil
}

// Agree compares two runs of consecutive frames where they overlap. It decodes one frame of each at a time.
func Agree(a, b []Frame) error {
	from := max(a[0].After, b[0].After)
	to := min(a[len(a)-1].Last, b[len(b)-1].Last)
	left, right := cursor{frames: a}, cursor{frames: b}
	for from < to {
		x, errLeft := left.next(from)
		y, errRight := right.next(from)
		if err := errors.Join(errLeft, errRight); err != nil {
			return err
		}
		samePosition := x.Index == y.Index && x.Span == y.Span && x.Term == y.Term
		if !samePosition || x.Kind != y.Kind || !bytes.Equal(x.Data, y.Data) {
			return ErrDisagree
		}
		from = uint64(x.Index)
	}
	return nil
}

// A cursor reads the entries of consecutive frames in order.
type cursor struct {
	frames  []Frame
	entries []raft.Entry // the rest of the frame that was last decoded
}

// next returns the entry that ends after an index, which must be below the last frame's end.
func (c *cursor) next(after uint64) (e raft.Entry, err error) {
	for ; len(c.entries) == 0; c.frames = c.frames[1:] {
		if c.frames[0].Last <= after {
			continue
		}
		if c.entries, err = c.frames[0].Entries(after); err != nil {
			return e, err
		}
	}
	e = c.entries[0]
	c.entries = c.entries[1:]
	return e, nil
}
