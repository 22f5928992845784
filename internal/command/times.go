package command

import "github.com/syncsh/syncsh/internal/codec"

// Times is the latency breakdown of a timed call, in microseconds by the nodes' clocks.
// Queue, Replicate and Apply are consecutive phases on the leader; Fsync is part of
// Replicate.
type Times struct {
	Queue     int64 // from the request's arrival until it was in a log entry
	Replicate int64 // from then until a quorum had that entry
	Fsync     int64 // how long the leader's own write of the entry took
	Apply     int64 // from the end of Replicate until the call was executed
	Forward   int64 // time on the forwarding node, and between it and the leader
}

func (t *Times) Add(u Times) {
	t.Queue += u.Queue
	t.Replicate += u.Replicate
	t.Fsync += u.Fsync
	t.Apply += u.Apply
	t.Forward += u.Forward
}

// Total returns the time that the call spent in the cluster.
func (t Times) Total() int64 { return t.Queue + t.Replicate + t.Apply + t.Forward }

func (t *Times) parts() [5]*int64 {
	return [...]*int64{&t.Queue, &t.Replicate, &t.Fsync, &t.Apply, &t.Forward}
}

// resultTimed is the array length of a result that includes Times.
const resultTimed = 4

// AppendTimed appends a copy of an encoded result with its Times set to t.
func AppendTimed(b, result []byte, t Times) ([]byte, error) {
	d := codec.NewDecoder(result)
	r := d.Reader()
	n := readResultLen(r)
	from := d.Offset()
	for range min(n, resultTimed-1) {
		r.Raw()
	}
	if r.Err() != nil {
		return b, r.Err()
	}
	b = append(codec.AppendArrayLen(b, resultTimed), result[from:d.Offset()]...)
	b = codec.AppendArrayLen(b, len(t.parts()))
	for _, p := range t.parts() {
		b = codec.AppendUint(b, uint64(max(*p, 0)))
	}
	return b, nil
}

func readResultLen(r *codec.Reader) int {
	n := r.Len()
	if n != 3 && n != resultTimed {
		r.Refuse(codec.ErrType)
	}
	return n
}

func readTimes(r *codec.Reader) *Times {
	const usMax = 1 << 50 // about 35 years, so that sums cannot overflow
	t := new(Times)
	r.Array(len(t.parts()))
	for _, p := range t.parts() {
		*p = int64(r.UintIn("time in microseconds", 0, usMax))
	}
	return t
}
