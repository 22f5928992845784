package wire

import (
	"fmt"
	"math/bits"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// Flags of a status request.
const (
	AskCalls  = 1 // include NodeStatus.Calls
	AskMember = 2 // relay the request to the member whose id follows
)

// AppendStatusAsk appends the payload of an OpStatus.
func AppendStatusAsk(b []byte, ask uint64) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, 1), ask)
}

// DecodeStatusAsk returns the flags of an OpStatus. The payload is either empty or an array
// that starts with the flags; further elements are skipped for forward compatibility.
func DecodeStatusAsk(payload []byte) (ask uint64, err error) {
	if len(payload) == 0 {
		return 0, nil
	}
	r := codec.NewReader(payload)
	for i := range r.Len() {
		if i == 0 {
			ask = r.Uint()
		} else {
			r.Raw()
			if r.Err() != nil {
				break
			}
		}
	}
	return ask, r.End()
}

// AppendStatusRelay appends the payload of an OpStatus for another member.
func AppendStatusRelay(b []byte, ask uint64, member raft.ID) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 2), ask|AskMember, uint64(member))
}

// DecodeStatusRelay returns the member id in an OpStatus payload, or 0 if there is none.
func DecodeStatusRelay(payload []byte) raft.ID {
	r := codec.NewReader(payload)
	if r.Len() < 2 || r.Uint()&AskMember == 0 {
		return 0
	}
	return raft.ID(r.Uint())
}

// Calls holds statistics on the client calls that a node has received since it started. A
// forwarded call is counted by the node that received it, not by the leader.
type Calls struct {
	Counts []CallCount `msgpack:"counts" json:"counts"`
	// Dropped holds the latencies of methods whose counters were evicted, in the format of
	// CallCount.Latency. It keeps the total histogram from ever decreasing.
	Dropped []uint64     `msgpack:"dropped,omitempty" json:"dropped,omitempty"`
	Slowest []CallSample `msgpack:"slowest" json:"slowest"` // slowest calls of the last minute, slowest first
	Failed  []CallSample `msgpack:"failed" json:"failed"`   // most recent failures, newest first
	// Interrupted counts the client connections that ended while a call was in flight.
	Interrupted uint64 `msgpack:"interrupted,omitempty" json:"interrupted,omitempty"`
	// Timers counts the calls that timers have made. Every node runs all of them, so the counts of
	// several nodes must not be added up.
	Timers []TimerCount `msgpack:"timers,omitempty" json:"timers,omitempty"`
}

// TimerCount counts the calls that timers have made to one method. If Object is empty, it counts all
// those without a counter of their own.
type TimerCount struct {
	Object  string  `msgpack:"object" json:"object"`
	Method  string  `msgpack:"method" json:"method"`
	Calls   uint64  `msgpack:"calls" json:"calls"`
	Failed  uint64  `msgpack:"failed" json:"failed"`   // included in Calls
	Seconds float64 `msgpack:"seconds" json:"seconds"` // the time that the state machine has spent on them
}

// CallCount counts the calls to one method. If Method is empty, it counts reads of the
// object's fields. If Object is empty, it counts all calls without a counter of their own.
type CallCount struct {
	Object string `msgpack:"object" json:"object"`
	Method string `msgpack:"method" json:"method"`
	Calls  uint64 `msgpack:"calls" json:"calls"`   // completed calls
	Failed uint64 `msgpack:"failed" json:"failed"` // completed calls that returned an error
	// Latency is a histogram of the time from request to response, as (bucket, count)
	// pairs.
	Latency []uint64 `msgpack:"latency" json:"latency"`
}

// CallSample describes a single call.
type CallSample struct {
	Object  string `msgpack:"object" json:"object"`
	Method  string `msgpack:"method" json:"method"`
	Micros  int64  `msgpack:"us" json:"us"`         // duration of the call
	AgoMs   int64  `msgpack:"ago_ms" json:"ago_ms"` // time since the call ended
	Code    string `msgpack:"code" json:"code"`
	Message string `msgpack:"message,omitempty" json:"message,omitempty"`
	Acting  string `msgpack:"as,omitempty" json:"as,omitempty"` // the user that the call acted for
}

// A latency histogram has one bucket per microsecond up to 7 µs, then eight buckets per
// power of two. The last bucket also counts all longer latencies.
const (
	latencyBits    = 3
	latencyBitsMax = 27 // 134 s
	LatencyBuckets = (latencyBitsMax - latencyBits + 1) << latencyBits
)

func LatencyBucket(micros int64) int {
	v := uint64(max(micros, 0))
	if v < 1<<latencyBits {
		return int(v)
	}
	e := bits.Len64(v) - latencyBits
	return min(e<<latencyBits|int(v>>(e-1))&(1<<latencyBits-1), LatencyBuckets-1)
}

// LatencyOf returns the midpoint of a bucket, in microseconds.
func LatencyOf(bucket int) float64 {
	if bucket < 1<<latencyBits {
		return float64(bucket)
	}
	e := bucket >> latencyBits
	from := uint64(1<<latencyBits|bucket&(1<<latencyBits-1)) << (e - 1)
	return float64(from) + float64(uint64(1)<<(e-1)-1)/2
}

// AddLatency adds the pairs of a CallCount.Latency to buckets.
func AddLatency(buckets *[LatencyBuckets]uint64, pairs []uint64) error {
	if len(pairs)%2 != 0 {
		return fmt.Errorf("latency histogram has an odd number of values (%d)", len(pairs))
	}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i] >= LatencyBuckets {
			return fmt.Errorf("latency histogram refers to bucket %d, but has only %d: %w", pairs[i], LatencyBuckets, codec.ErrRange)
		}
		buckets[pairs[i]] += pairs[i+1]
	}
	return nil
}
