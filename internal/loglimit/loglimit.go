// Package loglimit limits repeated log lines, with which a retry loop or a remote party could otherwise
// fill the disk. Lines are counted by key, so that a frequent one can't hide another.
package loglimit

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	// keysMax bounds the keys that a Limiter tracks. Beyond it, the Limiter starts over.
	keysMax = 1000
	// onceKeysMax takes its place for a Rule without a window. Further keys are suppressed, because
	// starting over would repeat lines.
	onceKeysMax = 100
)

// A Rule says how many lines with the same key are written.
type Rule struct {
	Lines  int           // in each window
	Window time.Duration // 0 for one that never ends
	Grace  time.Duration // no line is written for this long after a key's first occurrence
}

// Once allows one line for each key.
func Once() Rule { return Rule{Lines: 1} }

// Every allows one line for each key in each window.
func Every(window time.Duration) Rule { return Rule{Lines: 1, Window: window} }

// A Verdict is the decision about one line.
type Verdict struct {
	Write      bool
	Last       bool // the window allows no further line
	Suppressed int  // lines with this key since the last one that was written
}

// A Limiter counts lines. Its zero value is ready, and it is safe for concurrent use.
type Limiter struct {
	mu   sync.Mutex
	keys map[uint64]*tally // by hash, so that a long key takes no more memory
}

type tally struct {
	opens      time.Time // the start of the window, which is in the future during the grace period
	written    int
	suppressed int
}

var seed = maphash.MakeSeed()

// Count records a line, and decides whether to write it.
func (l *Limiter) Count(key string, rule Rule, now time.Time) Verdict {
	hash := maphash.String(seed, key)
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.keys[hash]
	if t == nil {
		if rule.Window == 0 && len(l.keys) >= onceKeysMax {
			return Verdict{}
		}
		if l.keys == nil || len(l.keys) >= keysMax {
			l.keys = map[uint64]*tally{}
		}
		t = &tally{opens: now.Add(rule.Grace)}
		l.keys[hash] = t
	}
	if rule.Window > 0 && now.Sub(t.opens) >= rule.Window {
		t.opens = now
		t.written = 0
	}
	if t.written >= rule.Lines || (rule.Grace > 0 && now.Before(t.opens)) {
		t.suppressed++
		return Verdict{}
	}
	t.written++
	v := Verdict{Write: true, Last: t.written == rule.Lines, Suppressed: t.suppressed}
	t.suppressed = 0
	return v
}

// Reset forgets all lines. Call it when their cause has ended, so that its return is logged.
func (l *Limiter) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keys = nil
}
