package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const (
	// windowBytesMax limits the size of the rows in flight, which are kept for retries.
	windowBytesMax = 8 << 20
	// If the queueing delay exceeds queueDelayMax, the loader keeps fewer calls in flight,
	// so that a slow method neither times out nor delays other clients.
	queueDelayMax = 100 * time.Millisecond
	// rowsAhead is the number of rows parsed ahead of sending.
	rowsAhead = 16
)

// Cluster is the subset of client.Client that a Loader needs.
type Cluster interface {
	Do(op client.Op, mode client.Mode, timeout time.Duration, payload []byte, done func(client.Result, error))
	Exec(ctx context.Context, op client.Op, mode client.Mode, payload []byte) (client.Result, error)
}

// Position is the point at which an import resumes. If Session is set, the row at Line gets
// the sequence number Serial, and later rows get the following numbers. This lets the
// cluster skip rows that it has already applied.
type Position struct {
	Line            int
	Session, Serial uint64
}

func (p Position) String() string {
	if p.Session == 0 {
		return strconv.Itoa(p.Line)
	}
	return fmt.Sprintf("%d:%d:%d", p.Line, p.Session, p.Serial)
}

// ParsePosition is the inverse of String.
func ParsePosition(text string) (p Position, err error) {
	parts := strings.Split(text, ":")
	var numbers [3]uint64
	for i := 0; i < min(len(parts), 3) && err == nil; i++ {
		if numbers[i], err = strconv.ParseUint(parts[i], 10, 53); numbers[i] == 0 {
			err = strconv.ErrRange
		}
	}
	if err != nil || len(parts) != 1 && len(parts) != 3 {
		return p, errors.New("expected a line number, or the position that an earlier import printed")
	}
	return Position{int(numbers[0]), numbers[1], numbers[2]}, nil
}

// Stopped is returned when an import ends early. Every row before Resume.Line was applied.
// Later rows may have been applied only if Resume has a session.
type Stopped struct {
	Resume Position
	Err    error
}

func (e *Stopped) Error() string { return fmt.Sprintf("line %d: %v", e.Resume.Line, e.Err) }
func (e *Stopped) Unwrap() error { return e.Err }

// Loader calls a method exactly once for each row, in order, and stops at the first
// failure.
//
// Calls are pipelined in an ordered session, where the cluster runs a call only after its
// predecessor has succeeded. After any failure the loader resolves the outcome of the
// oldest call and resends the later ones. The client's own session is unsuitable: its
// retries reorder calls, and calls after a failed one would still run.
type Loader struct {
	Cluster        Cluster
	Object, Method string
	Timeout        time.Duration // how long to keep retrying a row
	// Started, if set, is called with the starting position before the first row is sent.
	// If the process dies, it is safe to resume from that position. pipelined is false on
	// machine version 1, which has no ordered sessions: rows are then sent one at a time.
	Started func(from Position, pipelined bool)
	// Progress, if set, is called when Applied has grown.
	Progress func()
	// Applied is the number of rows applied so far.
	Applied int

	session  uint64
	acked    uint64 // the sequence number of window[0], minus 1
	window   []Row  // rows sent but not yet known to be applied
	bytes    int    // total size of the rows in l.window
	size     int    // current limit on len(window)
	sizeMax  int
	unknown  uint64 // calls up to this sequence number may have been applied without a response
	inFlight int
	fastest  time.Duration // shortest response time so far
	answers  chan answer
}

type answer struct {
	serial uint64
	took   time.Duration
	err    error
}

type parsed struct {
	Row
	err error
}

// Load imports rows, which must start at the given position. When ctx is done, Load waits
// for the calls in flight, so that it knows where to resume.
func (l *Loader) Load(ctx context.Context, rows Rows, from Position) error {
	if err := l.open(ctx, from); err != nil {
		return err
	}
	reading, stop := context.WithCancel(ctx)
	defer stop()
	ahead, interrupted := readAhead(reading, rows), ctx.Done()
	var end error // why no further rows are read
	failed, nextLine := false, max(from.Line, 1)
	for end == nil || len(l.window) > 0 || l.inFlight > 0 {
		if failed && l.inFlight == 0 {
			if err := l.retry(ctx); err != nil {
				return err
			}
			failed = false
			continue
		}
		next := ahead
		if end != nil || failed || len(l.window) >= l.size || l.bytes >= windowBytesMax {
			next = nil
		}
		select {
		case row := <-next:
			if end = row.err; end == nil {
				l.window, l.bytes, nextLine = append(l.window, row.Row), l.bytes+len(row.Args), row.Line+1
				l.send(len(l.window) - 1)
			}
		case a := <-l.answers:
			failed = !l.take(a) || failed
		case <-interrupted:
			if interrupted = nil; end == nil {
				end = ctx.Err()
			}
		}
	}
	if errors.Is(end, io.EOF) {
		return nil
	}
	if bad := (*RowError)(nil); errors.As(end, &bad) {
		nextLine, end = bad.Line, bad.Err
	}
	return &Stopped{l.position(nextLine, l.acked >= l.unknown || l.unknown == anySerial && ctx.Err() == nil), end}
}

// anySerial is the value of Loader.unknown in a resumed import, because the earlier run may
// have applied any number of rows.
const anySerial = 1 << 53

// position returns the resume position. line is the line number of the first row that is
// not known to be applied.
func (l *Loader) position(line int, certain bool) Position {
	if certain {
		return Position{Line: line}
	}
	return Position{line, l.session, l.acked + 1}
}

func readAhead(ctx context.Context, rows Rows) <-chan parsed {
	ahead := make(chan parsed, rowsAhead)
	go func() {
		for row := (parsed{}); row.err == nil; {
			row.Row, row.err = rows()
			select {
			case ahead <- row:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ahead
}

// open opens a session, or resumes the session of an earlier run.
func (l *Loader) open(ctx context.Context, from Position) error {
	r, err := l.Cluster.Exec(ctx, client.OpPropose, client.Linearizable, command.AppendOpenOrdered(nil))
	if err != nil {
		return err
	}
	ordered := command.OpenedOrdered(r)
	l.session = command.OpenedSession(r)
	l.size, l.sizeMax, l.fastest = 1, 1, l.Timeout
	l.answers = make(chan answer, command.SessionWindow)
	if ordered {
		l.sizeMax = command.SessionWindow
	}
	if from.Session != 0 {
		l.session, l.acked, l.unknown = from.Session, from.Serial-1, anySerial
	}
	if l.Started != nil {
		l.Started(l.position(max(from.Line, 1), false), ordered)
	}
	return nil
}

// call encodes the command for window[i].
func (l *Loader) call(i int) []byte {
	args := l.window[i].Args
	b := make([]byte, 0, command.HeadBytesMax+len(l.Object)+len(l.Method)+len(args)+4)
	b = command.AppendHeadIn(b, command.Call, l.session, l.acked+uint64(i)+1, l.acked)
	return append(codec.AppendString(codec.AppendString(b, l.Object), l.Method), args...)
}

func (l *Loader) send(i int) {
	serial, sent := l.acked+uint64(i)+1, time.Now()
	l.inFlight++
	l.Cluster.Do(client.OpPropose, client.Linearizable, l.attemptTimeout(), l.call(i), func(_ client.Result, err error) {
		l.answers <- answer{serial, time.Since(sent), err}
	})
}

// attemptTimeout returns the timeout of one attempt, which leaves time to try other nodes.
func (l *Loader) attemptTimeout() time.Duration { return max(l.Timeout/3, min(l.Timeout, time.Second)) }

// take processes a response and reports whether its call was applied.
func (l *Loader) take(a answer) bool {
	l.inFlight--
	if !l.record(a.serial, a.err) {
		return false
	}
	if l.fastest = min(l.fastest, a.took); a.took < 2*l.fastest+queueDelayMax {
		l.size = min(l.size+1, l.sizeMax)
	} else {
		l.size = max(l.size-1, 1)
	}
	return true
}

// record notes the outcome of an attempt and reports whether the call was applied. If so,
// all earlier calls were applied too. CodeForgotten also means that the call was applied:
// the cluster forgets a result only after the client has acknowledged it. In this case,
// that client was the interrupted import.
func (l *Loader) record(serial uint64, err error) bool {
	if code := client.CodeOf(err); err != nil && code != command.CodeHappened && code != command.CodeForgotten {
		if code.Outcome() == command.Unknown {
			l.unknown = max(l.unknown, serial)
		}
		return false
	}
	for ; l.acked < serial; l.acked++ {
		l.bytes -= len(l.window[0].Args)
		l.window[0], l.window = Row{}, l.window[1:]
		l.Applied++
	}
	if l.Progress != nil {
		l.Progress()
	}
	return true
}

// retry resends the oldest call until its outcome is known, and then resends the others.
func (l *Loader) retry(ctx context.Context) error {
	var pause client.Backoff
	for deadline := time.Now().Add(l.Timeout); len(l.window) > 0; time.Sleep(pause.Next()) {
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.attemptTimeout())
		_, err := l.Cluster.Exec(attempt, client.OpPropose, client.Linearizable, l.call(0))
		if cancel(); l.record(l.acked+1, err) {
			break
		}
		code := client.CodeOf(err)
		if code.Retry() != command.Never && ctx.Err() == nil && time.Now().Before(deadline) {
			continue
		}
		return &Stopped{l.position(l.window[0].Line, code.Settles() || l.acked >= l.unknown), err}
	}
	for i := range l.window {
		l.send(i)
	}
	return nil
}
