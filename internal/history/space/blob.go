package space

import (
	"runtime"

	"github.com/syncsh/syncsh/internal/server/scratch"
)

// A Blob is an immutable piece of something that a command derives from a state, and that may be as large.
// A process keeps blobs in memory up to an eighth of the largest room, and the rest in the scratch file.
type Blob struct {
	space  *space
	places []place // of the first bytes
	rest   []byte
}

// A place is a range of the scratch file.
type place struct {
	at   int64
	size int
}

// NewBlob returns a blob with a copy of b. It fails when Check does.
func NewBlob(b []byte) (*Blob, error) { return shared().newBlob(b), Check() }

func (s *space) newBlob(b []byte) *Blob {
	var places []place
	for len(b) > 0 && s.blobBytes.Load()+int64(len(b)) > s.blobBytesMax {
		size := min(len(b), scratch.PageBytesMax)
		at, ok := s.Write(b[:size])
		if !ok {
			break
		}
		places = append(places, place{at, size})
		b = b[size:]
	}
	blob := &Blob{s, places, append([]byte(nil), b...)} // an empty clone would keep the array of b alive
	s.blobBytes.Add(int64(len(b)))
	runtime.AddCleanup(blob, func(kept int) {
		s.blobBytes.Add(-int64(kept))
		for _, p := range places {
			s.Free(p.at, p.size)
		}
	}, len(b))
	return blob
}

// Bytes returns the content, which must not be modified.
func (b *Blob) Bytes() []byte {
	if len(b.places) == 0 {
		return b.rest
	}
	size := 0
	for _, p := range b.places {
		size += p.size
	}
	data := make([]byte, 0, size+len(b.rest))
	for _, p := range b.places {
		b.space.Read(data[len(data):len(data)+p.size], p.at)
		data = data[:len(data)+p.size]
	}
	runtime.KeepAlive(b)
	return append(data, b.rest...)
}
