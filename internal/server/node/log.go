package node

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Log lines are rate limited per message, because remote parties could otherwise fill the
// disk. The line that reaches the limit says so, and the next one that is written reports how
// many were suppressed.
//
// If a line's first attribute has the key "what", each value of that attribute has its own
// limit. Flooding the log with other actions therefore can't suppress the audit line of a
// backup.
const (
	linesMax    = 20
	linesWindow = 10 * time.Second
	// timerWindow is the minimum interval between logged errors of one method.
	timerWindow = time.Minute
	// textsMax bounds the distinct messages tracked, since each object may have its own.
	textsMax = 1000
)

// fewLines is a slog.Handler that applies the rate limit to all but debug lines.
type fewLines struct {
	slog.Handler
	seen *seenLines
}

type seenLines struct {
	most   int // maximum number of lines per message in each window
	window time.Duration
	mu     sync.Mutex
	by     map[string]*linesOf // keyed by message
}

type linesOf struct {
	since   time.Time
	written int
	leftOut int
}

func limitLines(l *slog.Logger) *slog.Logger {
	return slog.New(fewLines{l.Handler(), &seenLines{most: linesMax, window: linesWindow}})
}

// timerFailed logs an error in a timer's call, since there is no caller to receive it.
func (n *Node) timerFailed(object, method, message string) {
	if leftOut, write, _ := n.timers.count(object+":"+method, time.Now()); write {
		n.log.Warn("timer failed", "object", object, "method", method, "err", message, "times", leftOut+1)
	}
}

func (f fewLines) WithAttrs(a []slog.Attr) slog.Handler {
	return fewLines{f.Handler.WithAttrs(a), f.seen}
}

func (f fewLines) WithGroup(name string) slog.Handler {
	return fewLines{f.Handler.WithGroup(name), f.seen}
}

func (f fewLines) Handle(ctx context.Context, r slog.Record) error {
	if r.Level > slog.LevelDebug {
		text := r.Message
		r.Attrs(func(first slog.Attr) bool {
			if first.Key == "what" {
				text += " " + first.Value.String()
			}
			return false
		})
		leftOut, write, last := f.seen.count(text, r.Time)
		if !write {
			return nil
		}
		if leftOut > 0 {
			r.AddAttrs(slog.Int("left_out_before", leftOut))
		}
		if last {
			r.AddAttrs(slog.Bool("limit_reached", true))
		}
	}
	return f.Handler.Handle(ctx, r)
}

// count reports how many lines were suppressed since the previous one, whether to write this
// one, and whether it is the last that its window allows.
func (s *seenLines) count(text string, now time.Time) (leftOut int, write, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.by[text]
	if l == nil {
		if s.by == nil || len(s.by) == textsMax {
			s.by = map[string]*linesOf{}
		}
		l = &linesOf{since: now}
		s.by[text] = l
	}
	if now.Sub(l.since) > s.window {
		l.since, l.written = now, 0
	}
	if l.written == s.most {
		l.leftOut++
		return 0, false, false
	}
	l.written++
	leftOut, l.leftOut = l.leftOut, 0
	return leftOut, true, l.written == s.most
}
