//go:build playground

package persist

import "sync"

// The playground's snapshots are small and stay in memory, so a compressor is not worth the larger download.
type encoder struct{}

// EncodeAll appends src unchanged. That saves no space, so the block is stored uncompressed.
func (*encoder) EncodeAll(src, dst []byte) []byte { return append(dst, src...) }

var encoders = sync.Pool{New: func() any { return new(encoder) }}
