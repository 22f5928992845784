package bench

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const mirrored = `local T = object "t"
function T:init() self.rows = {} end
function T.replicated:fill(from, to) for i = from, to do self.rows["k" .. i] = "twenty bytes of text" end end
function T.replicated:set(k, v) self.rows[k] = v end
`

// startMirrorCluster starts a cluster for the mirror benchmarks, and fills a Lua table in it with
// the given number of rows. It returns the nodes and one client for each, with the leader first.
func startMirrorCluster(b *testing.B, nodeCount, rows int) (nodes []*nodetest.Member, clients []*client.Client) {
	c, addrs := &nodetest.Cluster{Dir: b.TempDir()}, wiretest.Addrs(b, nodeCount)
	for _, addr := range addrs {
		p := c.Add(addr, "--expect", fmt.Sprint(nodeCount), "--join", addrs[0])
		if err := p.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { p.Kill() })
	}
	for _, p := range c.Nodes {
		p.AwaitLine(b, "msg=ready")
		cl := nodetest.Dial(b.Context(), b, client.Config{Addrs: []string{p.Addr}, Timeout: wiretest.Patience})
		b.Cleanup(func() { cl.Close() })
		at := len(nodes)
		if s, err := cl.NodeStatus(b.Context()); err == nil && s.Role == "leader" {
			at = 0
		}
		nodes, clients = slices.Insert(nodes, at, p), slices.Insert(clients, at, cl)
	}
	_, _, err := clients[0].Deploy(b.Context(), []client.Script{{Name: "t.lua", Source: mirrored}})
	for i := 0; i < rows && err == nil; i += 10_000 {
		_, err = clients[0].Call(b.Context(), "t", "fill", i+1, i+10_000)
	}
	if err != nil {
		b.Fatal(err)
	}
	return nodes, clients
}

func mirrorRows(b *testing.B, c *client.Client) *client.Mirror {
	m, err := c.Mirror(b.Context(), client.MirrorOptions{Object: "t", Path: []any{"rows"}})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(m.Close)
	return m
}

func percentile(times []time.Duration, p int) float64 {
	slices.Sort(times)
	return times[len(times)*p/100].Seconds()
}

// BenchmarkMirrorLatency compares a call's latency with the time until its effect is visible in
// another client's mirror (a local copy of replicated state). Both times are measured from the
// start of the call.
func BenchmarkMirrorLatency(b *testing.B) {
	_, clients := startMirrorCluster(b, 3, 0)
	writer := clients[0]
	reader := nodetest.Dial(b.Context(), b, client.Config{Addrs: []string{leaderAddr(b, writer)}})
	defer reader.Close()
	for name, c := range map[string]*client.Client{"leader": reader, "follower": clients[1]} {
		b.Run(name, func(b *testing.B) {
			m := mirrorRows(b, c)
			var calls, visible []time.Duration
			for b.Loop() {
				changed, seen, began := m.Changed(), make(chan time.Time), time.Now()
				go func() { <-changed; seen <- time.Now() }()
				if _, err := writer.Call(b.Context(), "t", "set", "k", began.String()); err != nil {
					b.Fatal(err)
				}
				calls = append(calls, time.Since(began))
				visible = append(visible, (<-seen).Sub(began))
			}
			b.ReportMetric(percentile(calls, 50)*1e6, "call-µs")
			b.ReportMetric(percentile(visible, 50)/percentile(calls, 50), "visible/call")
		})
	}
}

func leaderAddr(b *testing.B, c *client.Client) string {
	s, err := c.NodeStatus(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	return s.Addr
}

// BenchmarkMirrorLag writes 1,000 times a second to a table of 100,000 entries, and measures the
// time from the start of each call until its effect is visible in a mirror on a follower. The
// reader reads either one key or the whole table. Reading the whole table forces the mirror to copy
// it on the next change.
func BenchmarkMirrorLag(b *testing.B) {
	_, clients := startMirrorCluster(b, 3, 100_000)
	for name, path := range map[string][]any{"key": {"n"}, "table": nil} {
		b.Run(name, func(b *testing.B) {
			const writes = 5000
			m := mirrorRows(b, clients[1])
			var lags []time.Duration
			for b.Loop() {
				began := time.Now()
				base := began.UnixMilli()
				due := func(i int64) time.Time { return began.Add(time.Duration(i) * time.Millisecond) }
				go func() {
					for i := range int64(writes) {
						time.Sleep(time.Until(due(i)))
						call, _ := client.EncodeCall("t", "set", "n", base+i)
						clients[0].Do(client.OpPropose, 0, 0, call, func(client.Result, error) {})
					}
				}()
				for next := int64(0); next < writes; {
					changed := m.Changed()
					v, err := m.Get(b.Context(), path...)
					if rows, ok := v.(map[string]any); err != nil {
						b.Fatal(err)
					} else if ok {
						v = rows["n"]
					}
					for n, _ := v.(int64); next <= n-base; next++ {
						lags = append(lags, time.Since(due(next)))
					}
					if next < writes {
						<-changed
					}
				}
			}
			b.ReportMetric(percentile(lags, 99)*1e3, "p99-ms")
		})
	}
}

// BenchmarkInitialValue measures the CPU time that a node needs to send a new mirror its initial
// value, a table of one million entries.
func BenchmarkInitialValue(b *testing.B) {
	nodes, clients := startMirrorCluster(b, 1, 1_000_000)
	cpu := func() (ticks float64) {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", nodes[0].Pid()))
		for _, field := range strings.Fields(string(stat))[13:15] {
			n, _ := strconv.ParseFloat(field, 64)
			ticks += n
		}
		return ticks
	}
	stream := func(route, end string) func(context.Context) error {
		return func(ctx context.Context) error {
			r, _ := http.NewRequestWithContext(ctx, "GET", "http://"+nodes[0].Addr+route+"t/rows?values=exact", nil)
			res, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			defer res.Body.Close()
			for lines, line := bufio.NewReader(res.Body), []byte{}; err == nil && !bytes.Contains(line, []byte(end)); {
				line, err = lines.ReadBytes('\n')
			}
			return err
		}
	}
	var native float64
	for _, way := range []struct {
		name string
		load func(context.Context) error
	}{
		{"native", func(ctx context.Context) error {
			for _, err := range clients[0].Watch(ctx, client.WatchOptions{Object: "t", Path: []any{"rows"}}) {
				return err
			}
			return nil
		}},
		{"http-mirror", stream("/v1/mirror/", `"progress"`)},
		{"http-watch", stream("/v1/watch/", `"picture"`)},
	} {
		b.Run(way.name, func(b *testing.B) {
			before := cpu()
			for b.Loop() {
				if err := way.load(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
			ms := 10 * (cpu() - before) / float64(b.N)
			if way.name == "native" {
				native = ms
			}
			b.ReportMetric(ms, "node-cpu-ms")
			b.ReportMetric(ms/native, "cpu/native")
		})
	}
}
