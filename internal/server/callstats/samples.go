package callstats

import (
	"cmp"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/stable"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// The list of slow calls holds at most slowKept calls, none older than slowWindow.
	slowKept   = 16
	slowWindow = time.Minute
	failedKept = 32
	// textMax bounds the length of the names and message in a call sample.
	textMax = 200
)

// A sample records one slow or failed call.
type sample struct {
	wire.CallSample
	took, ended time.Duration // ended is relative to Collector.began
}

func (c *Collector) sample(call *Call, took, now time.Duration, code command.Code) sample {
	s := sample{wire.CallSample{Micros: took.Microseconds(), Code: code.String(), Acting: call.acting}, took, now}
	if call.count != nil {
		s.Object, s.Method = call.count.object, call.count.method
	} else {
		object, method := SplitNames([]byte(call.names))
		s.Object, s.Method = cut(object), cut(method)
	}
	return s
}

// cut truncates text to textMax bytes. It copies the prefix, so that a long string from
// a client can be garbage collected.
func cut(text string) string {
	if len(text) <= textMax {
		return text
	}
	return stable.Shortened(text, textMax)
}

func (c *Collector) keepSlow(s sample) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetSlow(s.ended)
	at, _ := slices.BinarySearchFunc(c.slow, s.took, func(kept sample, took time.Duration) int { return cmp.Compare(took, kept.took) })
	if c.slow = slices.Insert(c.slow, at, s); len(c.slow) >= slowKept {
		c.slow = c.slow[:slowKept]
		c.slowLeast.Store(int64(c.slow[slowKept-1].took))
	}
	oldest := slices.MinFunc(c.slow, func(x, y sample) int { return cmp.Compare(x.ended, y.ended) })
	c.slowUntil.Store(int64(oldest.ended + slowWindow))
}

// forgetSlow drops calls that ended too long ago. The caller holds mu.
func (c *Collector) forgetSlow(now time.Duration) {
	c.slow = slices.DeleteFunc(c.slow, func(s sample) bool { return now-s.ended > slowWindow })
	if len(c.slow) < slowKept {
		c.slowLeast.Store(0)
	}
}

func (c *Collector) keepFailed(s sample, result []byte) {
	d := codec.NewDecoder(result)
	if r, err := command.DecodeResult(&d); err == nil {
		s.Message = cut(r.Message)
	}
	c.addFailed(s)
}

func (c *Collector) addFailed(s sample) {
	c.mu.Lock()
	c.failed[c.failures%failedKept] = s
	c.failures++
	c.mu.Unlock()
}

func (s *sample) report(now time.Duration) wire.CallSample {
	r := s.CallSample
	r.AgoMs = (now - s.ended).Milliseconds()
	return r
}
