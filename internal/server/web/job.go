package web

import (
	"cmp"
	"context"
	"strings"
	"sync"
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

	// These are set while it runs.
	a     *account
	ctx   context.Context
	ended chan<- *job

	// These are set when it has ended.
	res client.Result
	err error

	kit      *jobKit // nil unless the job comes from newJob
	reserved int     // bytes of kit.room
}

// jobRoomBytes holds the payload of a short call twice: with and without its idempotency key.
const jobRoomBytes = 192

// A jobKit is a reusable job, with what else a call would have to allocate.
type jobKit struct {
	job    job
	settle func(client.Result, error) // job.settle
	alone  chan *job                  // see job.ownChannel
	room   [jobRoomBytes]byte
}

var jobKits sync.Pool

// newJob returns a copy of j that may be recycled.
func newJob(j job) *job {
	kit, _ := jobKits.Get().(*jobKit)
	if kit == nil {
		kit = new(jobKit)
		kit.settle = kit.job.settle
	}
	j.kit = kit
	kit.job = j
	return &kit.job
}

// recycle lets another request reuse a job. The caller must have received the job from its
// channel, because the job of a client that has left is still running. j may be nil.
func (j *job) recycle() {
	if j == nil || j.kit == nil {
		return
	}
	kit := j.kit
	*j = job{}
	jobKits.Put(kit)
}

// reserve returns an empty buffer for a payload of up to n bytes.
func (j *job) reserve(n int) []byte {
	start, end := j.reserved, j.reserved+n
	if j.kit == nil || end > jobRoomBytes {
		return make([]byte, 0, n)
	}
	j.reserved = end
	return j.kit.room[start:start:end]
}

// ownChannel returns an empty channel for a job that is awaited by itself.
func (j *job) ownChannel() chan *job {
	if j.kit == nil {
		return make(chan *job, 1)
	}
	if j.kit.alone == nil {
		j.kit.alone = make(chan *job, 1)
	}
	return j.kit.alone
}

// run executes a job and then sends it to ended, which must have room. It retries while there is
// no leader, but reports overload immediately. Cancelling ctx stops a query but not a call.
func (a *account) run(ctx context.Context, j *job, ended chan<- *job) {
	j.a = a
	j.ctx = ctx
	j.ended = ended
	j.attempt()
}

// attempt sends the job to the cluster.
func (j *job) attempt() {
	var settle func(client.Result, error)
	if j.kit != nil {
		settle = j.kit.settle
	} else {
		settle = j.settle
	}
	if j.anonymous != nil {
		settle = j.a.checkingPublic(j.ctx, j, settle)
	}
	via := cmp.Or(j.via, j.a.client)
	if j.op != wire.OpQuery && !j.keyed { // only then does it join one of the client's sessions
		via = via.Lane(j.lane)
	}
	via.DoContext(j.ctx, j.op, j.mode, time.Until(cmp.Or(j.runBy, j.by)), j.payload, settle)
}

// settle handles the outcome of an attempt.
func (j *job) settle(res client.Result, err error) {
	if err != nil {
		if pause, again := j.retries(j.ctx, err); again {
			time.AfterFunc(pause, j.attempt)
			return
		}
		err = j.a.finalError(j, err)
	}
	j.res, j.err = j.a.results.keep(j, res, err)
	if j.leave != nil { // even if the client has disconnected
		j.leave()
	}
	j.ended <- j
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
