// Package top implements `syncsh top`, which shows member health and call statistics.
// Members keep cumulative counters (wire.Calls), and this package computes rates from two
// successive statuses. Any number of viewers can therefore run at once.
package top

import (
	"cmp"
	"context"
	"slices"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/wire"
)

// Source provides the cluster status. client.Client implements it.
type Source interface {
	StatusWithCalls(ctx context.Context) (*client.Status, error)
}

// View is the data for one screen, as printed by `syncsh top --json`.
type View struct {
	Healthy   bool               `json:"healthy"`
	Cluster   string             `json:"cluster"`
	Leader    string             `json:"leader"` // empty if there is none
	Term      uint64             `json:"term"`
	Voters    int                `json:"voters"`
	Tolerates int                `json:"tolerates"`
	Index     client.StatusIndex `json:"index"`
	// Seconds is the time between the two statuses. It is 0 in the first view, which has no
	// rates.
	Seconds float64 `json:"seconds"`
	Rate
	Nodes   []Node   `json:"nodes"`
	Calls   []Method `json:"calls"`            // most called first
	Timers  []Timer  `json:"timers,omitempty"` // most CPU time first; not included in any other figure
	Slowest []Sample `json:"slowest"`          // calls in the last minute, slowest first
	Failed  []Sample `json:"failed"`           // newest first

	Health client.Health `json:"health"`
}

// Rate summarises the calls between two statuses. Latencies are measured on the nodes, from
// the arrival of a request to its response.
type Rate struct {
	CallsPerSecond  float64  `json:"calls_per_second"`
	FailedPerSecond float64  `json:"failed_per_second"`
	P50Ms           *float64 `json:"p50_ms"` // nil if there were no calls
	P99Ms           *float64 `json:"p99_ms"`
}

// Node describes one member. Its Rate covers the clients connected to it.
type Node struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Addr     string `json:"addr"`
	Role     string `json:"role"`
	Term     uint64 `json:"term"`
	Commit   uint64 `json:"commit"`
	Applied  uint64 `json:"applied"`
	Lag      uint64 `json:"lag"`   // the cluster's commit index minus Applied
	Alive    bool   `json:"alive"` // responded to the status request
	Diverged bool   `json:"diverged"`
	Counts   bool   `json:"counts"` // whether the node reports call statistics
	Trouble  string `json:"trouble,omitempty"`
	Rate
}

// Method holds the statistics of one method, summed over all nodes. An entry with an empty
// Method field covers reads of the object's state. If Object is also empty, the entry
// covers all untracked methods.
type Method struct {
	Object string `json:"object"`
	Method string `json:"method"`
	Calls  uint64 `json:"calls"`  // since the nodes started
	Failed uint64 `json:"failed"` // included in Calls
	Rate
}

// Sample describes one slow or failed call.
type Sample struct {
	Object     string  `json:"object"`
	Method     string  `json:"method"`
	Node       string  `json:"node"`
	Ms         float64 `json:"ms"`
	SecondsAgo float64 `json:"seconds_ago"`
	Code       string  `json:"code"`
	Message    string  `json:"message,omitempty"`
	Acting     string  `json:"as,omitempty"` // the user that the call acted for
}

const samplesMax = 32

type tally struct {
	calls, failed uint64
	latency       [wire.LatencyBuckets]uint64
}

func (t *tally) add(o *tally) {
	t.calls += o.calls
	t.failed += o.failed
	for i, n := range o.latency {
		t.latency[i] += n
	}
}

func (t *tally) rate(seconds float64) Rate {
	if seconds <= 0 {
		return Rate{}
	}
	return Rate{float64(t.calls) / seconds, float64(t.failed) / seconds, t.percentile(0.5), t.percentile(0.99)}
}

// percentile returns a latency quantile in milliseconds, or nil if there were no calls.
func (t *tally) percentile(share float64) *float64 {
	all := uint64(0)
	for _, n := range t.latency {
		all += n
	}
	if all == 0 {
		return nil
	}
	rank := max(uint64(share*float64(all)+0.5), 1)
	for i, n := range t.latency {
		if rank <= n {
			ms := wire.LatencyOf(i) / 1000
			return &ms
		}
		rank -= n
	}
	return nil
}

// New builds a View from two successive statuses. before is nil for the first view.
func New(before, now *client.Status) *View {
	v := &View{
		Healthy: now.Healthy, Health: now.Health, Cluster: now.Cluster, Leader: now.Leader, Term: now.Term, Voters: now.Voters, Tolerates: now.Tolerates,
		Index: now.Index, Nodes: []Node{}, Calls: []Method{}, Slowest: []Sample{}, Failed: []Sample{},
	}
	b := builder{view: v, methods: map[[2]string]*methodTally{}}
	for i := range now.Nodes {
		b.node(previousStatus(before, &now.Nodes[i]), &now.Nodes[i])
	}
	b.finish()
	v.Timers = timers(before, now)
	return v
}

// previousStatus returns the node's entry in the earlier status. It returns nil if the node
// was absent, or if it has since restarted and so reset its counters.
func previousStatus(before *client.Status, now *client.StatusNode) *client.StatusNode {
	if before == nil {
		return nil
	}
	i := slices.IndexFunc(before.Nodes, func(n client.StatusNode) bool { return n.ID == now.ID })
	if i < 0 || before.Nodes[i].Calls == nil || before.Nodes[i].UptimeSeconds >= now.UptimeSeconds {
		return nil
	}
	return &before.Nodes[i]
}

type builder struct {
	view    *View
	all     tally
	perS    Rate
	methods map[[2]string]*methodTally
}

// methodTally sums one method's statistics over all nodes. Nodes are sampled at slightly
// different times, so rates are computed per node and then summed.
type methodTally struct {
	Method
	tally
}

func (b *builder) node(before, now *client.StatusNode) {
	n := Node{
		Name: now.Name, ID: now.ID, Addr: now.Addr, Role: now.Role, Term: now.Term, Commit: now.Commit, Applied: now.Applied,
		Alive: now.Alive, Diverged: now.Diverged, Counts: now.Calls != nil, Trouble: cmp.Or(render.Troubles(now)...),
	}
	if n.Alive {
		n.Lag = max(b.view.Index.Commit, n.Applied) - n.Applied
	}
	if now.Calls != nil {
		b.samples(now)
		seconds := 0.0
		if before != nil {
			seconds = now.UptimeSeconds - before.UptimeSeconds
		}
		var node tally
		for i := range now.Calls.Counts {
			d := b.count(before, &now.Calls.Counts[i], seconds)
			node.add(&d)
		}
		n.Rate = node.rate(seconds)
		if before != nil {
			b.view.Seconds = max(b.view.Seconds, seconds)
			b.all.add(&node)
			b.perS.CallsPerSecond += n.CallsPerSecond
			b.perS.FailedPerSecond += n.FailedPerSecond
		}
	}
	b.view.Nodes = append(b.view.Nodes, n)
}

// count adds one node's counters for a method to the totals. It returns how much the
// counters have grown since the earlier status.
func (b *builder) count(before *client.StatusNode, now *wire.CallCount, seconds float64) (d tally) {
	key := [2]string{now.Object, now.Method}
	m := b.methods[key]
	if m == nil {
		m = &methodTally{Method: Method{Object: now.Object, Method: now.Method}}
		b.methods[key] = m
	}
	m.Calls += now.Calls
	m.Method.Failed += now.Failed
	if before == nil {
		return d
	}
	d.calls, d.failed = now.Calls, now.Failed
	if wire.AddLatency(&d.latency, now.Latency) != nil {
		d.latency = [wire.LatencyBuckets]uint64{} // the node uses incompatible buckets
	}
	d.subtract(before, now)
	r := d.rate(seconds)
	m.CallsPerSecond += r.CallsPerSecond
	m.FailedPerSecond += r.FailedPerSecond
	m.add(&d)
	return d
}

// subtract subtracts the node's earlier counters from t. It does nothing if the earlier
// counters are higher, because the node has then evicted them and restarted from 0.
func (t *tally) subtract(before *client.StatusNode, now *wire.CallCount) {
	i := slices.IndexFunc(before.Calls.Counts, func(c wire.CallCount) bool { return c.Object == now.Object && c.Method == now.Method })
	if i < 0 || before.Calls.Counts[i].Calls > now.Calls {
		return
	}
	old := &before.Calls.Counts[i]
	var latency [wire.LatencyBuckets]uint64
	if wire.AddLatency(&latency, old.Latency) != nil {
		return
	}
	t.calls -= old.Calls
	t.failed -= min(old.Failed, t.failed)
	for i, n := range latency {
		t.latency[i] -= min(n, t.latency[i])
	}
}

func (b *builder) samples(n *client.StatusNode) {
	take := func(to *[]Sample, from []wire.CallSample) {
		for _, s := range from {
			*to = append(*to, Sample{s.Object, s.Method, n.Name, float64(s.Micros) / 1000, float64(s.AgoMs) / 1000, s.Code, s.Message, s.Acting})
		}
	}
	take(&b.view.Slowest, n.Calls.Slowest)
	take(&b.view.Failed, n.Calls.Failed)
}

func (b *builder) finish() {
	v := b.view
	v.Rate = b.perS
	v.P50Ms, v.P99Ms = b.all.percentile(0.5), b.all.percentile(0.99)
	for _, m := range b.methods {
		m.P50Ms, m.P99Ms = m.percentile(0.5), m.percentile(0.99)
		v.Calls = append(v.Calls, m.Method)
	}
	slices.SortFunc(v.Calls, func(x, y Method) int {
		return cmp.Or(cmp.Compare(y.CallsPerSecond, x.CallsPerSecond), cmp.Compare(y.Calls, x.Calls),
			cmp.Compare(x.Object, y.Object), cmp.Compare(x.Method, y.Method))
	})
	slices.SortStableFunc(v.Slowest, func(x, y Sample) int { return cmp.Compare(y.Ms, x.Ms) })
	slices.SortStableFunc(v.Failed, func(x, y Sample) int { return cmp.Compare(x.SecondsAgo, y.SecondsAgo) })
	v.Slowest = v.Slowest[:min(len(v.Slowest), samplesMax)]
	v.Failed = v.Failed[:min(len(v.Failed), samplesMax)]
}
