package command

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// Decoding randomly corrupted input may succeed or fail. Either way, it must not panic, or allocate
// memory out of proportion to the size of the input.
func TestFlippedBytes(t *testing.T) {
	const (
		perInputByte = 32   // an element of three bytes can become a struct, in a list that doubles
		forErrors    = 4096 // their messages
	)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // reading the statistics stops all threads
	whole := [][]byte{AppendDescription(nil, description), AppendDeploy(nil, 1, 2, description.Scripts),
		AppendError(nil, 1, CodeScript, "m", "t", twoArgs), AppendOK(nil, 1, twoArgs)}
	r := rand.New(rand.NewPCG(1, 1))
	for range effort.Pick(5000, 20_000, 200_000) {
		b := slices.Clone(whole[r.IntN(len(whole))])
		for range 1 + r.IntN(3) {
			b[r.IntN(len(b))] = byte(r.Uint32())
		}
		limit := uint64(perInputByte*len(b) + forErrors)
		got := allocatedByDecoders(b)
		if got > limit { // the runtime sometimes allocates too, as when it starts a thread
			got = allocatedByDecoders(b)
		}
		if got > limit {
			t.Fatalf("decoding %d bytes allocated %d, want at most %d: %x", len(b), got, limit, b)
		}
	}
}

// allocatedByDecoders decodes b as each kind of message, and returns the bytes that this has allocated.
func allocatedByDecoders(b []byte) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	d := codec.NewDecoder(b)
	_, _ = DecodeDescription(&d)
	d.Reset(b)
	if _, err := DecodeHead(&d); err == nil {
		_, _ = DecodeScripts(&d)
	}
	d.Reset(b)
	_, _ = DecodeResult(&d)
	d.Reset(b)
	_, _ = DecodeBatchHead(&d)
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
