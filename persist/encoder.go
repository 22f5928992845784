//go:build !playground

package persist

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// An encoder compresses the blocks of a snapshot.
type encoder = zstd.Encoder

// encoders pools zstd encoders, each of which has a few hundred kilobytes of tables.
var encoders = sync.Pool{New: func() any {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(snapshotBlockBytes), zstd.WithEncoderCRC(false))
	if err != nil {
		panic(fmt.Sprintf("persist: invalid compressor options: %v", err)) // the options are constant
	}
	return enc
}}
