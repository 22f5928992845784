package web

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// linesMax is how many lines of a batch are under way at once, and the most that one
	// with a key may have: a session has no more calls without an answer.
	linesMax = command.SessionWindow
	// bulkLines is the length from which a batch runs apart from its user's other requests.
	bulkLines = 16
	// aheadBytesMax bounds the answers that wait for one before them: no further line
	// begins then.
	aheadBytesMax = 16 << 20
	// flushAfter is how long finished lines wait for the others with "Prefer: order=any".
	flushAfter = 20 * time.Millisecond
)

// line is one call of a batch and how it ended.
type line struct {
	job  *job // nil: the line is none
	res  client.Result
	err  error
	done bool
	text []byte // in the body
	n    int    // its number, from 0
}

// postCalls is POST /v1/calls: a call a line, and an answer a line, in the same order.
func (s *Server) postCalls(w http.ResponseWriter, r *http.Request, a *account) error {
	o, err := optionsOf(r)
	if err != nil {
		return err
	}
	body, release, err := s.bodies.read(w, r)
	defer release()
	if err != nil {
		return err
	}
	n := 0
	if body = bytes.TrimSpace(body); len(body) > 0 {
		n = 1 + bytes.Count(body, []byte("\n"))
	}
	if o.key != nil && n > linesMax {
		return badArgument("a batch with a key has at most %d lines, this one %d", linesMax, n)
	}
	leave, err := s.admit(min(n, linesMax))
	if err != nil {
		return err
	}
	ctx, cancel := o.within(r.Context())
	defer cancel()
	if _, err := a.describe(ctx, o, "", false); err != nil { // without any, no line can run
		leave()
		return err
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	b := batch{request: r.Context(), ctx: ctx, a: a, o: o, rest: body, n: n, lines: make([]line, min(n, linesMax)), ended: make(chan *line, min(n, linesMax))}
	b.by, _ = ctx.Deadline()
	if n >= bulkLines {
		b.via = a.bulkClient()
	}
	b.run(w, r)
	if b.open == 0 {
		leave()
		return nil
	}
	b.rest = nil
	go func() { // the client has left: its calls go on, and count
		for range b.open {
			<-b.ended
		}
		leave()
	}()
	return nil
}

// batch is one that is carried out.
type batch struct {
	request context.Context // ends when the client leaves
	ctx     context.Context // also ends with the request's timeout

	a     *account
	via   *client.Client // see job
	o     *options
	by    time.Time
	rest  []byte     // the lines that have not begun
	n     int        // of all lines
	lines []line     // those under way: line i is at i % len(lines)
	ended chan *line // as they end

	begun, written int
	next           int // the position after that of the line written last
	open           int
	waiting        int // bytes of answers that are not written

	refreshed   map[string]*description // the objects that were read for this batch
	refreshErr  error
	served      bool  // the cluster has answered a line
	unavailable error // why it has answered none
}

func (b *batch) run(w http.ResponseWriter, r *http.Request) {
	var out []byte
	answers := &b.a.server.answers
	anyOrder, slow := b.o.anyOrder && b.n > 1 && b.n <= linesMax, false
	var late <-chan time.Time
	if anyOrder {
		late = time.After(flushAfter)
	}
	for b.written < b.n {
		for b.begun < b.n && b.begun-b.written < len(b.lines) && b.waiting < aheadBytesMax {
			b.begin()
		}
		select {
		case l := <-b.ended:
			if b.open--; l.job != nil && l.job.d != nil && maybeOutdated(l.err) && b.replaced(l.job) {
				b.start(l)
				break
			}
			l.done = true
			b.waiting += len(l.res.Values)
			if anyOrder {
				out = b.write(out, l)
			}
		case <-late:
			slow = true
		case <-r.Context().Done():
			return // what was begun goes on
		}
		for !anyOrder && b.written < b.begun && b.line(b.written).done {
			out = b.write(out, b.line(b.written))
		}
		switch {
		case b.unavailable != nil && b.written == b.n:
			writeProblem(w, b.unavailable)
			return
		case b.unavailable != nil && b.written <= linesMax: // the status is still open
		case b.written == b.n:
			answers.send(w, out) //nolint:errcheck // the client is gone
		case len(out) >= chunkBytes, slow && len(out) > 0 && len(b.ended) == 0:
			if answers.sendNow(w, out) != nil {
				return
			}
			out, b.served, b.unavailable = out[:0], true, nil
		}
	}
}

// write appends the response to a line. It has a position unless it follows the previous one.
func (b *batch) write(out []byte, l *line) []byte {
	b.note(l)
	if l.err == nil && !b.a.server.answers.room(len(l.res.Values)) {
		l.err = l.job.dropped()
	}
	if l.err == nil {
		b.a.reshape(b.ctx, l.job, l.res)
	}
	if out = b.appendLine(out, l); l.n != b.next {
		out = fmt.Appendf(out[:len(out)-1], `,"position":%d}`, l.n)
	}
	b.waiting -= len(l.res.Values)
	b.next = l.n + 1
	b.written++
	*l = line{}
	return append(out, '\n')
}

func (b *batch) line(i int) *line { return &b.lines[i%len(b.lines)] }

// note tracks whether this node has failed to reach the cluster for every line. The request
// then fails as a whole, which is what makes clients and proxies try another node.
func (b *batch) note(l *line) {
	switch code := client.CodeOf(l.err); {
	case b.served:
	case code.Retry() == command.Elsewhere:
		if b.unavailable == nil || code.Outcome() == command.Unknown {
			b.unavailable = l.err
		}
	case l.job != nil:
		b.served, b.unavailable = true, nil
	}
}

// refresh reads the description of an object, once per batch. After the first read the node
// is as current as the batch's mode requires, so further ones need no quorum.
func (b *batch) refresh(object string) (*description, error) {
	if d := b.refreshed[object]; d != nil || b.refreshErr != nil {
		return d, b.refreshErr
	}
	o := &options{mode: client.Stale}
	if b.refreshed == nil {
		o, b.refreshed = b.o, map[string]*description{}
	}
	b.refreshed[object], b.refreshErr = b.a.describe(b.ctx, o, object, true)
	return b.refreshed[object], b.refreshErr
}

// replaced reports whether a job was prepared with an outdated description.
func (b *batch) replaced(j *job) bool {
	d, err := b.refresh(j.object)
	return err == nil && d != j.d
}

// begin starts the call of the next line.
func (b *batch) begin() {
	l := b.line(b.begun)
	l.n = b.begun
	l.text, b.rest, _ = bytes.Cut(b.rest, []byte("\n"))
	b.begun++
	b.start(l)
}

// start prepares a line and sends it.
func (b *batch) start(l *line) {
	b.open++
	end := func(res client.Result, err error) {
		l.res, l.err = res, err
		b.ended <- l // there is room for all that are open
	}
	v, release, err := b.a.server.bodies.parse(l.text, b.o)
	defer release()
	if l.job = nil; err == nil {
		l.job, err = b.jobOf(v)
	}
	if err != nil {
		end(client.Result{}, err)
		return
	}
	l.job.by = b.by
	b.o.key.stamp(l.job, l.n)
	l.job.via = b.via
	b.a.run(b.request, l.job, end)
}

// jobOf makes the job of a line: a call, {"create":"hits","prototype":"counter"} or {"drop":"hits"}.
func (b *batch) jobOf(line any) (*job, error) {
	fields, isObject := line.(map[string]any)
	if !isObject {
		c, err := callOf(line)
		if err != nil {
			return nil, err
		}
		if b.refreshed[c.object] == nil {
			if d, err := b.a.describe(b.ctx, b.o, c.object, false); err == nil {
				if j, err := c.prepare(d, b.o); err == nil {
					return j, nil
				}
			}
		}
		d, err := b.refresh(c.object)
		if err != nil {
			return nil, err
		}
		return c.prepare(d, b.o)
	}
	created, create := fields["create"].(string)
	prototype, typed := fields["prototype"].(string)
	dropped, drop := fields["drop"].(string)
	switch {
	case b.o.read != "" && (create || drop):
		return nil, badArgument("creating or dropping an object changes the state: it takes no read=%s", b.o.read)
	case create && typed && len(fields) == 2:
		return &job{op: wire.OpPropose, payload: command.AppendCreate(nil, 0, 0, created, prototype)}, nil
	case drop && len(fields) == 1:
		return &job{op: wire.OpPropose, payload: command.AppendDrop(nil, 0, 0, dropped)}, nil
	}
	return nil, badArgument(`want a list of object, method and arguments, {"create":"hits","prototype":"counter"} or {"drop":"hits"}`)
}

// callOf is the call that a line stands for, such as ["counter","inc",5].
func callOf(line any) (*call, error) {
	list, _ := line.([]any)
	if len(list) >= 2 {
		object, ok1 := list[0].(string)
		method, ok2 := list[1].(string)
		if ok1 && ok2 {
			return &call{object: object, method: method, args: list[2:]}, nil
		}
	}
	return nil, badArgument(`want a list of object, method and arguments, such as ["counter","inc",5]`)
}

func (b *batch) appendLine(out []byte, l *line) []byte {
	err := l.err
	if err == nil {
		n := len(out)
		if out, err = appendResult(out, l.res, l.job.returns); err == nil {
			return out
		}
		out = out[:n]
	}
	return append(out, b.o.problemOf(err).json()...)
}
