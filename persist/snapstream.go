package persist

import (
	"fmt"
	"io"
)

// OpenSnapshotStream is like OpenSnapshotFile for a file that can only be read in order, such
// as a download. The name is used in errors. The stream is closed when the reader is, or if
// there is an error.
func OpenSnapshotStream(r io.ReadCloser, size int64, name string) (*SnapshotReader, error) {
	return newSnapshotReader(&stream{ReadCloser: r, size: size}, name)
}

type stream struct {
	io.ReadCloser
	size, offset int64
}

func (s *stream) Size() (int64, error) { return s.size, nil }

func (s *stream) ReadAt(p []byte, offset int64) (int, error) {
	if offset != s.offset {
		panic(fmt.Sprintf("persist: read at offset %d of a stream that is at %d", offset, s.offset))
	}
	if int64(len(p)) > s.size-offset {
		return 0, io.EOF
	}
	n, err := io.ReadFull(s.ReadCloser, p)
	s.offset += int64(n)
	if err != nil {
		// The file is long enough, so even an early end of the stream is not corruption.
		return n, fmt.Errorf("transfer failed: %w", err)
	}
	return n, nil
}
