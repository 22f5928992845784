//go:build playground

package persist

import "sync"

// The playground's snapshots are small and stay in memory, so a compressor is not worth its download.
type encoder struct{}

// EncodeAll appends src as it is. That saves nothing, so the block is stored uncompressed.
func (*encoder) EncodeAll(src, dst []byte) []byte { return append(dst, src...) }

var encoders = sync.Pool{New: func() any { return new(encoder) }}
