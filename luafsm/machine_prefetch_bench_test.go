package luafsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

const accountsScript = `local B = object "bank"
function B:init() self.rows = {} end
function B.replicated:open(from, to) for i = from, to - 1 do self.rows["account:" .. i] = 1000000 end end
function B.replicated:transfer(a, b) local rows = self.rows rows[a] = rows[a] - 1 rows[b] = rows[b] + 1 end
function B.query:balance(a) return self.rows[a] end`

// BenchmarkAccounts reads and writes random keys of a table that exceeds the CPU cache. One
// operation is a batch of 1,000 requests.
func BenchmarkAccounts(b *testing.B) {
	const accounts, batchSize, batches = 1_000_000, 1000, 200
	r := newRig(b)
	r.mustDeploy("bank.lua", accountsScript)
	r.callMany(accounts/batchSize, "bank", "open", func(i int) []any { return []any{i * batchSize, (i + 1) * batchSize} })
	random := rand.New(rand.NewPCG(1, 2))
	account := func() string { return fmt.Sprint("account:", random.IntN(accounts)) }
	var reads [batches][batchSize][]byte
	var transfers [batches][]byte
	for i := range batches {
		var calls [batchSize][]byte
		for j := range batchSize {
			reads[i][j] = command.AppendQuery(nil, "bank", "balance", args(account()))
			calls[j] = command.AppendCall(nil, 0, 0, "bank", "transfer", args(account(), account()))
		}
		transfers[i] = batch(r.clock, r.seed, calls[:]...)
	}

	b.Run("read", func(b *testing.B) {
		v := r.m.Publish()
		defer v.Release()
		var waiting [][]byte
		q := &Querier{Upcoming: func(i int) []byte {
			if i < len(waiting) {
				return waiting[i]
			}
			return nil
		}}
		var out []byte
		for i := 0; b.Loop(); i++ {
			for j, query := range reads[i%batches][:] {
				waiting = reads[i%batches][j+1:]
				out = q.Query(v, query, out[:0])
			}
		}
	})
	b.Run("transfer", func(b *testing.B) {
		var results Results
		for i := 0; b.Loop(); i++ {
			results.Reset()
			r.m.Apply(raft.Entry{Index: r.m.Index() + batchSize, Span: batchSize, Kind: raft.EntryBatch, Data: transfers[i%batches]}, &results)
		}
	})
}
