package gateway

import (
	"io"
	"os"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
)

const (
	// hashesMax limits the cached hashes to about 2 MiB. The cache is cleared when full.
	hashesMax = 1 << 14
	// settleTime is the coarsest resolution of a file system's times. A file that changed more
	// recently could change again and keep its version, so its hash is not cached.
	settleTime = 2 * time.Second
)

// A fileVersion changes whenever a file's content does. A rollback sets the modification time back, and
// some builds give all files the same, but neither can choose the time of the inode's last change.
type fileVersion struct {
	device, inode     uint64
	size              int64
	modified, changed int64 // Unix time in nanoseconds
}

// A hashCache reads each version of a file only once.
type hashCache struct {
	now func() time.Time

	mu     sync.Mutex
	hashes map[fileVersion]uint64
}

func newHashCache() *hashCache {
	return &hashCache{now: time.Now, hashes: map[fileVersion]uint64{}}
}

// hashOf returns the hash of a file of the given size.
func (c *hashCache) hashOf(file *os.File, size int64) (uint64, error) {
	version, known := versionOf(file)
	if !known || version.size != size || c.now().Sub(time.Unix(0, version.changed)) < settleTime {
		return copyAndHash(io.Discard, file, size)
	}
	c.mu.Lock()
	hash, cached := c.hashes[version]
	c.mu.Unlock()
	if cached {
		return hash, nil
	}

	hash, err := copyAndHash(io.Discard, file, size)
	if err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.hashes) >= hashesMax {
		clear(c.hashes)
	}
	c.hashes[version] = hash
	return hash, nil
}

// copyAndHash writes a file's content to w, and returns its hash.
func copyAndHash(w io.Writer, file io.ReaderAt, size int64) (uint64, error) {
	hash := xxh3.New()
	_, err := io.Copy(io.MultiWriter(w, hash), io.NewSectionReader(file, 0, size))
	return hash.Sum64(), err
}
