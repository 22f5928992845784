package web

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A job is a request to the cluster, its retry state and its outcome.
type job struct {
	op      client.Op
	keyed   bool // deduplicated by a session, so always safe to retry
	maybe   bool // an earlier attempt may have taken effect
	borrows bool // see mayBorrow
	mode    client.Mode
	payload []byte
	returns returned
	by      time.Time
	runBy   time.Time // if set, an attempt may run until then, and by limits only the retries
	backoff client.Backoff
	via     *client.Client // nil means the account's shared client
	// lane names the calls that the job stays in order with, and so may have to wait for. Requests
	// need no order, so each method has a lane, which the instances of a prototype share.
	lane  string
	leave func() // ends the job's admission; nil if it has none of its own
	n     int    // position in its batch, from 0

	warnings  []string // see warnings.go
	keptBytes int64    // see results.go

	// For calls only: the description used to prepare the job, and the method called.
	d         *description
	method    string
	anonymous *options // those of the request, if the result requires account.checkPublicAt

	// These are set when it has ended.
	res client.Result
	err error
}

// run executes a job and then sends it to ended, which must have room. It retries while there is
// no leader, but reports overload immediately. Cancelling ctx stops a query but not a call.
func (a *account) run(ctx context.Context, j *job, ended chan<- *job) {
	settle := func(res client.Result, err error) {
		if err != nil {
			if pause, again := j.retries(ctx, err); again {
				time.AfterFunc(pause, func() { a.run(ctx, j, ended) })
				return
			}
			err = a.finalError(j, err)
		}
		j.res, j.err = a.results.keep(j, res, err)
		if j.leave != nil { // even if the client has disconnected
			j.leave()
		}
		ended <- j
	}
	if j.anonymous != nil {
		settle = a.checkingPublic(ctx, j, settle)
	}
	via := cmp.Or(j.via, a.client)
	if j.op != wire.OpQuery && !j.keyed { // only then does it join one of the client's sessions
		via = via.Lane(j.lane)
	}
	via.DoContext(ctx, j.op, j.mode, time.Until(cmp.Or(j.runBy, j.by)), j.payload, settle)
}

// retries records a failed attempt, and reports whether another should follow, after the pause.
func (j *job) retries(ctx context.Context, err error) (pause time.Duration, again bool) {
	code := client.CodeOf(err)
	helps := code.Retry() == command.Elsewhere && (j.keyed || j.op == wire.OpQuery || code.Outcome() == command.Nothing)
	pause = j.backoff.Next()
	if !helps || (j.op == wire.OpQuery && ctx.Err() != nil) || time.Until(j.by) <= 2*pause {
		return 0, false
	}
	j.maybe = j.maybe || code.Outcome() == command.Unknown
	return pause, true
}

// finalError returns the error of a job, given that of its last attempt.
func (a *account) finalError(j *job, err error) error {
	if j.d != nil && strings.Contains(err.Error(), "no session could be opened") { // the client never sent it
		err = a.rejected(&call{object: j.d.name, method: j.method}, err)
	}
	if j.maybe && !client.CodeOf(err).Settles() {
		return command.Unsettled(err.Error()).Err()
	}
	return err
}
