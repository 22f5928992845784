package luafsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// BenchmarkLibrary measures the state machine's CPU time for the life of one key, lock, job or bucket, among
// 50,000 others. make compare measures the whole node.
func BenchmarkLibrary(b *testing.B) {
	const count, perEntry = 50_000, 250
	type step func(i int) []byte
	call := func(object, method string, values ...any) []byte {
		return command.AppendCall(nil, 0, 0, object, method, args(values...))
	}
	for _, c := range []struct {
		object string
		setup  []byte
		steps  []step
	}{
		{"kv", nil, []step{
			func(i int) []byte { return call("kv", "put", fmt.Sprint("user:", i), "a value", 1) },
			func(int) []byte { return command.AppendTick(nil) },
		}},
		{"lock", nil, []step{
			func(i int) []byte { return call("lock", "try_acquire", fmt.Sprint("job:", i), "worker", 3000) },
			func(i int) []byte { return call("lock", "release", fmt.Sprint("job:", i), "worker") },
		}},
		{"queue", command.AppendExec(nil, "queue:configure{capacity = 100000}", args()), []step{
			func(i int) []byte { return call("queue", "put", fmt.Sprint("job:", i)) },
			func(int) []byte { return call("queue", "reserve", 3000) },
			func(i int) []byte { return call("queue", "ack", 2+i) },
		}},
		{"ratelimiter", call("ratelimiter", "define", "rule", 1), []step{
			func(i int) []byte { return call("ratelimiter", "allow", "rule", fmt.Sprint("user:", i*7919%count)) },
			func(int) []byte { return command.AppendTick(nil) },
		}},
	} {
		b.Run(c.object, func(b *testing.B) {
			var commands [][]byte
			for _, step := range c.steps {
				for i := range count {
					commands = append(commands, step(i))
				}
			}
			var spent time.Duration
			for b.Loop() {
				r := newRig(b)
				r.mustDeploy(c.object+".lua", script(b, c.object+".lua"))
				if c.setup != nil {
					r.apply(c.setup)
				}
				began := cpuTime()
				for i := 0; i < len(commands); i += perEntry {
					if i%count == 0 {
						r.clock += 2000 // the keys have expired, and the buckets are full again
					}
					if res := r.apply(commands[i : i+perEntry]...)[0]; res.Code != command.CodeOK {
						b.Fatal(show(res))
					}
				}
				spent += cpuTime() - began
				if n := r.timers(); n > 0 {
					b.Fatalf("%d timers are left", n)
				}
			}
			b.ReportMetric(float64(spent.Microseconds())/float64(b.N*count), "cpu-µs/life")
		})
	}
}
