package node

import (
	"math/big"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// splitMixState returns the state of the SplitMix64 generator that has just returned z.
func splitMixState(z uint64) uint64 {
	inverse := func(odd uint64) uint64 {
		return new(big.Int).ModInverse(new(big.Int).SetUint64(odd), new(big.Int).Lsh(big.NewInt(1), 64)).Uint64()
	}
	z = (z ^ z>>31 ^ z>>62) * inverse(0x94d049bb133111eb)
	z = (z ^ z>>27 ^ z>>54) * inverse(0xbf58476d1ce4e5b9)
	return z ^ z>>30 ^ z>>60
}

// A replica's own sequence of seeds is for simulations: each seed reveals the next. A node must not use it.
func TestBatchSeedsAreIndependent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		data := t.TempDir()
		_, cl := startTallyNode(t, Config{Data: data})
		deployNamed(t, cl, "lively.lua", replayScript)

		files, err := persist.OpenPast(data, nil)
		if err != nil {
			t.Fatal(err)
		}
		var states []uint64
		err = files.Entries(0, func(e raft.Entry, _ bool) error {
			if e.Kind != raft.EntryBatch {
				return nil
			}
			batch, err := command.ReadBatch(e.Data, e.Span)
			states = append(states, splitMixState(batch.Seed))
			return err
		})
		if err != nil || len(states) < 2 {
			t.Fatalf("the log has %d batches: %v", len(states), err)
		}
		for i := 1; i < len(states); i++ {
			if step := states[i] - states[i-1]; step == 0 || step == 0x9e3779b97f4a7c15 {
				t.Errorf("the seed of batch %d follows from the previous one", i)
			}
		}
	})
}
