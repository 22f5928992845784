package page

import (
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/top"
)

// trendSpan is how far back the charts reach.
const trendSpan = 15 * time.Minute

// A sample is one point of the charts. A figure is missing if no node reported it.
type sample struct {
	At     int64            `json:"at"` // in Unix milliseconds
	Calls  *float64         `json:"calls,omitempty"`
	Failed *float64         `json:"failed,omitempty"`
	P99    *float64         `json:"p99,omitempty"`
	State  *int64           `json:"state,omitempty"`
	Quota  int64            `json:"quota,omitempty"`
	Memory map[string]int64 `json:"memory,omitempty"` // of each node's process, by name
}

func sampleOf(v *top.View, s *client.Status) sample {
	out := sample{Memory: map[string]int64{}}
	rate := v.Rate
	if v.Seconds > 0 { // a copy, so that the sample doesn't retain the view
		out.Calls = &rate.CallsPerSecond
		out.Failed = &rate.FailedPerSecond
		out.P99 = rate.P99Ms
	}
	if s.State != nil {
		bytes := s.State.Bytes
		out.State = &bytes
		out.Quota = s.State.Quota
	}
	for _, n := range s.Nodes {
		if n.ProcessBytes > 0 {
			out.Memory[n.Name] = n.ProcessBytes
		}
	}
	return out
}

// A trend holds the samples of the last trendSpan, at most one for each lookEvery.
type trend []sample

func (t trend) with(s sample, now time.Time) trend {
	s.At = now.UnixMilli()
	t = slices.DeleteFunc(t, func(old sample) bool { return old.At > s.At || old.At < s.At-trendSpan.Milliseconds() })
	if len(t) > 0 && s.At-t[len(t)-1].At < lookEvery.Milliseconds() {
		return t
	}
	return append(t, s)
}
