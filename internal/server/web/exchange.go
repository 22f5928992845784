package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// An exchange is a request that waits for the cluster. Only the request's goroutine uses it.
type exchange struct {
	w       http.ResponseWriter
	request context.Context // cancelled when the client disconnects
	a       *account
	o       *options
	by      time.Time // the deadline of the jobs that have yet to start

	keepalive keepalive
	args      []byte // the buffer for call.encoded

	served      bool  // a job has reached the cluster, or a part of the response has been sent
	unavailable error // set while every job has failed to reach the cluster
	aborted     bool  // await has failed, so jobs may still be running
}

func (a *account) newExchange(w http.ResponseWriter, r *http.Request, o *options) exchange {
	return exchange{w: w, request: r.Context(), a: a, o: o, by: time.Now().Add(o.timeout)}
}

// errLeft is returned when the client has disconnected, or the server is stopping.
var errLeft = &client.Error{Code: client.CodeTimeout, Message: "request cancelled before the call completed; outcome unknown"}

// execute runs the request's only call, and returns its job, which has the result. The job is nil if the
// call was not prepared, or has not ended. execute retries once if the cached description may be
// outdated; see outdated.go.
func (x *exchange) execute(c *call) (*job, error) {
	a, o := x.a, x.o
	usesParams := c.named != nil || slices.ContainsFunc(c.segments, ambiguous)
	var failed *job // the first attempt, if it may have failed because its description was outdated
	for fresh := false; ; fresh = true {
		d, err := a.describeBy(x.request, x.by, o, c.object, fresh)
		switch {
		case err != nil && failed != nil: // the call has been counted
			return nil, err
		case err != nil:
			return nil, a.rejected(c, err)
		case failed != nil && failed.d == d:
			return failed, failed.err
		}
		j, err := c.prepare(d, o)
		reliesOnDescription := usesParams || o.queries
		if !fresh && (err != nil || (reliesOnDescription && j.op != wire.OpQuery)) {
			continue
		}
		if err != nil {
			return nil, a.rejected(c, err)
		}
		if o.queries && j.op != wire.OpQuery {
			return nil, a.rejected(c, notAllowed(x.w, "POST", "%s:%s changes the state: use POST", c.object, c.method))
		}
		x.schedule(j, 0)
		err = x.wait(j)
		switch {
		case x.aborted:
			return nil, err
		case !fresh && maybeOutdated(err):
			failed = j
		case err != nil:
			return j, err
		case !fresh && usesParams && a.describeJobAt(x.request, j, j.res.Index) != d:
			a.results.release(j)
		default:
			x.reshape(j)
			return j, nil
		}
	}
}

// schedule gives a job its deadlines, and the sequence number of the request's nth call.
func (x *exchange) schedule(j *job, n int) {
	j.by = x.by
	if x.keepalive.by.After(x.by) {
		j.runBy = x.keepalive.by
	}
	x.o.key.stamp(j, n)
}

// reshape is account.reshape for a job that has succeeded.
func (x *exchange) reshape(j *job) {
	j.by = x.by // which may have moved since the job began
	x.a.reshape(x.request, j, j.res)
}

// wait runs a job and waits for its outcome. If the client leaves first, the job is still running,
// so the caller may read j.res only after a success.
func (x *exchange) wait(j *job) error {
	leave, err := x.a.admit(j.lane, 1)
	if err != nil && j.d != nil {
		err = x.a.rejected(&call{object: j.d.name, method: j.method}, err)
	}
	if err != nil {
		return err
	}
	j.leave = leave
	ended := j.ownChannel()
	x.a.run(x.request, j, ended)
	if _, err := x.await(ended, nil); err != nil {
		return err
	}
	return j.err
}

// wait is exchange.wait for a request that needs no keepalives.
func (a *account) wait(ctx context.Context, j *job) (client.Result, error) {
	x := exchange{request: ctx, a: a}
	if err := x.wait(j); err != nil {
		return client.Result{}, err
	}
	return j.res, nil
}

// await returns the next job that ends, and sends keepalives meanwhile. It returns nil once late
// has fired. An error ends the request, but not its calls in flight.
func (x *exchange) await(ended <-chan *job, late <-chan time.Time) (*job, error) {
	if len(ended) > 0 && x.request.Err() == nil { // a batch's jobs end in bursts, and select is slow
		return <-ended, nil
	}
	for {
		var err error
		select {
		case j := <-ended:
			return j, nil
		case <-late:
			return nil, nil
		case <-x.keepalive.alarm:
			err = x.alarmed()
		case result := <-x.keepalive.checks:
			err = x.checked(result)
		case <-x.request.Done():
			err = errLeft
		}
		if err != nil {
			x.aborted = true
			return nil, err
		}
	}
}

// note tracks whether every call so far has failed to reach the cluster. If all do, the whole request
// fails, so that clients and proxies try another node. sent is false for a call that was invalid.
func (x *exchange) note(err error, sent bool) {
	switch code := client.CodeOf(err); {
	case x.served:
	case code.Retry() == command.Elsewhere:
		if x.unavailable == nil || code.Outcome() == command.Unknown {
			x.unavailable = err
		}
	case sent:
		x.served, x.unavailable = true, nil
	}
}

// flush sends part of the response. After that, the request can't fail as a whole. The only error is errLeft.
func (x *exchange) flush(part []byte) error {
	if x.o.keepsAlive() {
		// Or nginx, or a proxy that compresses, would hold back the keepalives.
		x.w.Header().Set("X-Accel-Buffering", "no")
		x.w.Header().Set("Cache-Control", "no-store, no-transform")
	}
	left := time.Until(x.by)
	if x.a.answers().sendNow(x.w, part) != nil {
		return errLeft
	}
	x.setTimeout(left) // the time that the client took to read doesn't count
	x.served = true
	x.unavailable = nil
	return nil
}

// setTimeout moves the deadline of the jobs that have yet to start.
func (x *exchange) setTimeout(d time.Duration) { x.by = time.Now().Add(d) }

// fail responds with an error for the whole request, unless the client has left.
func (x *exchange) fail(err error) {
	if !errors.Is(err, errLeft) {
		writeProblem(x.w, err)
	}
}
