package luafsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// Every replica checks the login and permissions of every call, which must not add to its garbage.
func TestLoginAllocatesNothingPerCall(t *testing.T) {
	const batchSize = 100
	r := newRig(t)
	r.mustDeploy("counter.lua", script(t, "counter.lua"))
	r.apply(setUser("app", 1, "call:counter.inc"))
	allocations := func(call []byte) float64 {
		data := batch(r.clock, r.seed, slices.Repeat([][]byte{call}, batchSize)...)
		var results Results
		return testing.AllocsPerRun(10, func() {
			results.Reset()
			r.m.Apply(raft.Entry{Index: r.m.Index() + batchSize, Span: batchSize, Kind: raft.EntryBatch, Data: data}, &results)
		})
	}
	inc := command.AppendCall(nil, 0, 0, "counter", "inc", args(0)) // only a large count would allocate
	member := allocations(inc)
	if login := allocations(r.wrapAsUser("app", inc)); login > member+batchSize/2 {
		t.Errorf("%d calls of a login made %v allocations, and those of a member %v", batchSize, login, member)
	}
}

// BenchmarkSender compares the calls of a member with those of a login. One operation is a batch of
// 1,000 transfers.
func BenchmarkSender(b *testing.B) {
	const accounts, batchSize = 100_000, 1000
	r := newRig(b)
	r.mustDeploy("bank.lua", accountsScript)
	r.callMany(accounts/batchSize, "bank", "open", func(i int) []any { return []any{i * batchSize, (i + 1) * batchSize} })
	r.apply(setUser("app", 1, "call:bank"))
	for _, sender := range []string{"member", "login"} {
		calls := make([][]byte, batchSize)
		for i := range calls {
			calls[i] = command.AppendCall(nil, 0, 0, "bank", "transfer", args(fmt.Sprint("account:", 97*i), fmt.Sprint("account:", 89*i)))
			if sender == "login" {
				calls[i] = r.wrapAsUser("app", calls[i])
			}
		}
		data := batch(r.clock, r.seed, calls...)
		b.Run(sender, func(b *testing.B) {
			b.ReportAllocs()
			var results Results
			for b.Loop() {
				results.Reset()
				r.m.Apply(raft.Entry{Index: r.m.Index() + batchSize, Span: batchSize, Kind: raft.EntryBatch, Data: data}, &results)
			}
		})
	}
}
