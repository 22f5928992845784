package client

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// DefaultTimeout is a call's time when the Config says nothing.
const DefaultTimeout = 10 * time.Second

// Bounds of a Backoff.
const (
	retryMin = 10 * time.Millisecond
	retryMax = 500 * time.Millisecond
)

// Backoff gives the pauses between the tries of one request. The zero value is ready for use.
type Backoff struct{ last time.Duration }

// Next returns the next pause: 10 ms, then twice as long each time, up to half a second.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, retryMin), retryMax)
	return b.last
}

// jitter makes a pause up to a half shorter or longer, so that clients don't all try at once.
func jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause) }

const (
	// Linearizable reads see all calls that were acknowledged before them.
	Linearizable Mode = wire.Linearizable
	// Stale reads are answered at once from what the asked node has.
	Stale Mode = wire.Stale
	// Lease reads are linearizable, without the round to a majority while the
	// leader has a lease. They ask of the nodes' clocks what docs/SAFETY.md says;
	// nodes without leases (syncsh node --lease-reads) answer after the round.
	Lease Mode = wire.Lease
)

// Bounded reads see all calls that were acknowledged up to so long before the
// node took the read, by that node's own monotonic clock. They fail when no
// leader has confirmed that in the read's time.
func Bounded(within time.Duration) Mode { return wire.Bounded(within) }

// Config of a Client.
type Config struct {
	Addrs   []string      // of any nodes, host:port; the first is preferred if it is near, else the nearest
	Timeout time.Duration // of a call; 0: DefaultTimeout. An earlier deadline of a context counts too
	Mode    Mode          // of Query, Get and Describe: Linearizable if it is 0
	Name    string        // for the nodes' logs

	// A cluster with a key admits only clients that prove who they are. A user has a name
	// and a Secret; ParseTarget reads both from a connection string. An administrator has
	// the cluster's key file, which is read again for each connection.
	User, Secret string
	KeyFile      string

	// OneShot suits a client that connects for one call over a slow link. It saves the
	// commit that opens the session, and fetches the description while it connects: see
	// Client.Prefetched.
	OneShot bool

	// Dial opens a connection; nil: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
}

// Client is a connection to a cluster that heals itself.
type Client struct {
	cfg     Config
	started time.Time
	ctx     context.Context // ends at Close
	cancel  context.CancelFunc
	kicked  chan struct{}  // wakes the keeper
	running sync.WaitGroup // of all goroutines
	written atomic.Uint64  // the highest index of a call that has happened, for mirrors; set under mu

	mu           sync.Mutex
	addrs        []string // to connect to; those given come first
	last         string   // the address that was in use last
	cluster      string   // id of the cluster, once a node has told it
	conns        []*conn  // the one in use and those that are retired
	cur          *conn    // of new requests; nil while there is none
	generation   uint64   // counts changes of cur
	rotate       bool     // another node than cur is wanted
	dialing      bool
	retryAt      int64 // no attempt to connect before
	backoff      time.Duration
	lastErr      string     // why there is no connection
	denied       *Error     // all nodes have refused the login: waiting does not help
	waiting      []*request // for a connection
	later        []*request // of a session, between two tries
	sess         *session   // of new calls; nil before the first
	ended        []finished // to be delivered by the keeper
	free         []*request
	open         int   // requests in slots and waiting
	openBytes    int   // their payloads
	nextDeadline int64 // no open request is due before; may be too early
	closed       bool

	span       time.Duration // round trip from the node in use to the farthest member
	nearerAt   int64         // of the next seekNearer; 0: none is planned
	nearerWait time.Duration

	prefetch  *prefetch // set by Dial only
	atLeader  bool      // the node in use led when it last reported its status
	seenIndex uint64    // applied by a node whose cluster allows chosen session ids; 0: none seen
	chosen    bool      // a session id was chosen
}

// Dial connects to the first node that answers. When none does the error is an
// *Error that names the addresses, CodeNoLeader or, when all refused, CodeDenied.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	if len(cfg.Addrs) == 0 || len(cfg.Addrs) > addrsMax {
		return nil, badArgument("got %d addresses, expected 1 to %d", len(cfg.Addrs), addrsMax)
	}
	if len(cfg.Name) > wire.NameBytesMax {
		return nil, badArgument("client name is %d bytes long, the limit is %d", len(cfg.Name), wire.NameBytesMax)
	}
	if cfg.Timeout <= 0 {
		cfg.Timeout = DefaultTimeout
	}
	if cfg.Dial == nil {
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	cfg.Addrs = slices.Clone(cfg.Addrs)
	c := &Client{cfg: cfg, started: time.Now(), kicked: make(chan struct{}, 1), addrs: cfg.Addrs, backoff: reconnectMin, nextDeadline: math.MaxInt64}
	var ahead []byte
	if cfg.OneShot {
		ahead = appendPrefetch(nil)
	}
	k, err := c.connect(ctx, c.addrs, ahead...)
	if err != nil {
		return nil, withCause(ctx, err, false)
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.use(k)
	if cfg.OneShot {
		c.startPrefetch(k)
	} else {
		c.learn(k)
	}
	c.running.Add(1)
	go c.keep()
	return c, nil
}

// Close ends all open calls and the client's goroutines. Calls that were sent
// end with CodeTimeout, the others with CodeClosed. It must not be called from
// a callback.
func (c *Client) Close() error {
	c.mu.Lock()
	if !c.closed {
		c.closed = true
		c.cancel()
		for _, k := range c.conns {
			k.fail(errors.New("the client was closed"))
		}
		open := append(c.waiting, c.later...)
		if c.sess != nil {
			open = append(open, c.sess.waiting...)
			c.sess.waiting = nil
		}
		c.waiting, c.later = nil, nil
		for _, r := range open {
			c.again(r)
		}
		c.kick()
	}
	c.mu.Unlock()
	c.running.Wait()
	for { // a callback may end others
		c.mu.Lock()
		ended := c.ended
		c.ended = nil
		c.mu.Unlock()
		if len(ended) == 0 {
			return nil
		}
		for i := range ended {
			ended[i].call()
		}
	}
}

// now is a monotonic clock in nanoseconds.
func (c *Client) now() int64 { return int64(time.Since(c.started)) }

// kick wakes the keeper.
func (c *Client) kick() {
	select {
	case c.kicked <- struct{}{}:
	default:
	}
}

// connected is the name of the node that is connected, empty while none is.
func (c *Client) connected() (name, addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cur == nil {
		return "", ""
	}
	return c.cur.node.NodeName, c.cur.addr
}

// Exec sends a request and waits for its result. Answers that say that nothing
// happened are followed by another try, through another node where that may
// help, until ctx or the Config's Timeout ends.
func (c *Client) Exec(ctx context.Context, op Op, mode Mode, payload []byte) (Result, error) {
	if op == wire.OpQuery && mode == Stale && ctx.Err() == nil {
		if res, ok := c.readLocal(payload); ok {
			return res, res.Err()
		}
	}
	began := time.Now()
	end := began.Add(c.cfg.Timeout)
	if d, ok := ctx.Deadline(); ok && d.Before(end) {
		end = d
	}
	res, err := c.execUntil(ctx, began, end, op, mode, payload)
	if err != nil { // it gives up early if its next pause would pass the deadline
		err = withCause(ctx, err, time.Until(end) < 2*retryMax)
	}
	return res, err
}

func (c *Client) execUntil(ctx context.Context, began, end time.Time, op Op, mode Mode, payload []byte) (Result, error) {
	backoff, tried := Backoff{}, false
	// What the last try ended with says more than that there is no time for another.
	var last error = errorf(CodeNoLeader, "deadline exceeded before the call was sent; nothing happened")
	for {
		c.mu.Lock()
		generation, leaving := c.generation, c.rotate
		c.mu.Unlock()
		if leaving { // the node in use has just sent others away
			c.pause(ctx, retryMin)
		}
		left := time.Until(end)
		if left <= 0 {
			return command.Result{}, last
		}
		r := request{op: op, mode: mode, payload: payload}
		if tried {
			r.spent = end.Sub(began) - left
		}
		res, err := c.once(ctx, r, left)
		if question := (&request{op: op}).repeatable(); question && tried && left < time.Second && CodeOf(err) == CodeTimeout {
			return command.Result{}, last // this try had hardly any time
		}
		tried = true
		if err == nil || !c.tryAgain(err, generation) {
			return res, err
		}
		last = err
		pause := jitter(backoff.Next())
		need := pause
		if CodeOf(err) == CodeOverloaded {
			// A retry queues about as long again. Cut short, it would turn "nothing happened"
			// into an unknown outcome.
			need += left - time.Until(end)
		}
		if time.Until(end) <= need || !c.pause(ctx, pause) {
			return res, err
		}
	}
}

// pause waits; false when ctx or the client ends before.
func (c *Client) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// tryAgain tells whether another try is safe and may help.
func (c *Client) tryAgain(err error, generation uint64) bool {
	code := CodeOf(err)
	if code.Retry() == command.Elsewhere {
		c.elsewhere(generation)
	}
	return code.Repeatable()
}

type outcome struct {
	result command.Result
	err    error
}

// once sends a request and waits for its end or the context's.
func (c *Client) once(ctx context.Context, r request, timeout time.Duration) (command.Result, error) {
	if err := ctx.Err(); err != nil {
		return command.Result{}, errorf(CodeNoLeader, "not sent: %v", err)
	}
	ch := make(chan outcome, 1)
	r.done, r.left = func(res command.Result, err error) { ch <- outcome{res, err} }, ctx.Done()
	c.do(r, timeout)
	select {
	case o := <-ch:
		return o.result, o.err
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		// The time of the request itself is over soon: then the client knows whether it was sent.
		select {
		case o := <-ch:
			return o.result, o.err
		case <-time.After(2 * graceMax):
		}
	}
	select {
	case o := <-ch:
		return o.result, o.err
	default:
		return command.Result{}, errorf(CodeTimeout, "%v; outcome unknown", ctx.Err())
	}
}

// Call calls a replicated method of an object.
func (c *Client) Call(ctx context.Context, object, method string, args ...any) ([]any, error) {
	call, err := EncodeCall(object, method, args...)
	if err != nil {
		return nil, err
	}
	return c.values(c.Exec(ctx, wire.OpPropose, c.cfg.Mode, call))
}

// Query calls a query method of an object.
func (c *Client) Query(ctx context.Context, object, method string, args ...any) ([]any, error) {
	return c.Reading(c.cfg.Mode).Query(ctx, object, method, args...)
}

// Get reads the value at a path under an object's state; nil when there is none.
func (c *Client) Get(ctx context.Context, object string, path ...any) (any, error) {
	return c.Reading(c.cfg.Mode).Get(ctx, object, path...)
}

// GetWithIndex is Get that also returns the log index of the state that it read. A watch of a
// topic that resumes From that index yields exactly the events that the value doesn't reflect.
func (c *Client) GetWithIndex(ctx context.Context, object string, path ...any) (value any, index uint64, err error) {
	return c.Reading(c.cfg.Mode).GetWithIndex(ctx, object, path...)
}

// Reader reads in a mode of its own.
type Reader struct {
	c    *Client
	mode Mode
}

// Reading returns a Reader of the client in another mode than the Config's.
func (c *Client) Reading(mode Mode) Reader { return Reader{c, mode} }

// Query is Client.Query in the Reader's mode.
func (r Reader) Query(ctx context.Context, object, method string, args ...any) ([]any, error) {
	call, err := EncodeQuery(object, method, args...)
	if err != nil {
		return nil, err
	}
	return r.c.values(r.c.Exec(ctx, wire.OpQuery, r.mode, call))
}

// Get is Client.Get in the Reader's mode.
func (r Reader) Get(ctx context.Context, object string, path ...any) (any, error) {
	value, _, err := r.GetWithIndex(ctx, object, path...)
	return value, err
}

// GetWithIndex is Client.GetWithIndex in the Reader's mode.
func (r Reader) GetWithIndex(ctx context.Context, object string, path ...any) (value any, index uint64, err error) {
	keys, err := EncodeArgs(path...)
	if err != nil {
		return nil, 0, err
	}
	res, err := r.c.Exec(ctx, wire.OpQuery, r.mode, command.AppendGet(nil, object, keys))
	v, err := r.c.values(res, err)
	if err != nil || len(v) == 0 {
		return nil, res.Index, err
	}
	return v[0], res.Index, nil
}

func (c *Client) values(res command.Result, err error) ([]any, error) {
	if err != nil {
		return nil, err
	}
	v, err := DecodeValues(res.Values)
	if err != nil {
		return nil, unreadable(err)
	}
	return v, nil
}

// Describe gives the objects that are deployed, their methods and sources.
func (c *Client) Describe(ctx context.Context) (Description, error) {
	d, _, err := c.DescribeSince(ctx, c.cfg.Mode, 0)
	if d == nil {
		return Description{}, err
	}
	return *d, err
}

// DescribeSince is Describe for a caller that has the answer as of an index: nil if that
// is still true.
func (c *Client) DescribeSince(ctx context.Context, mode Mode, known uint64) (d *Description, index uint64, err error) {
	// A Catalog sends the methods of a prototype once, a Describe with every instance.
	res, err := c.Exec(ctx, wire.OpQuery, mode, command.AppendCatalogQuery(nil, command.CatalogQuery{Since: known, Others: command.AllObjects}))
	old := command.Unsupported(err)
	if old {
		query := command.AppendDescribe(nil)
		if known > 0 {
			query = command.AppendDescribeSince(nil, known)
		}
		res, err = c.Exec(ctx, wire.OpQuery, mode, query)
	}
	if err != nil {
		return nil, 0, err
	}
	if v := codec.NewReader(res.Values); v.Len() == 0 {
		return nil, res.Index, v.End()
	}
	if old {
		all, err := decodeOne(res, command.DecodeDescription)
		return &all, res.Index, err
	}
	all, err := command.DecodeCatalogResult(res.Values)
	if err != nil {
		return nil, 0, unreadable(err)
	}
	return &all.Description, res.Index, nil
}

// decodeOne reads an answer of one value.
func decodeOne[T any](res command.Result, decode func(*codec.Decoder) (T, error)) (out T, err error) {
	d := codec.NewDecoder(res.Values)
	if err = d.FixedArray(1); err == nil {
		out, err = decode(&d)
	}
	if err != nil {
		return out, unreadable(err)
	}
	return out, nil
}

// Deploy puts scripts into the cluster, all or none. It returns what changed,
// line by line, and the log index at which it did.
func (c *Client) Deploy(ctx context.Context, scripts []Script) (report []string, index uint64, err error) {
	return c.report(c.Exec(ctx, wire.OpDeploy, c.cfg.Mode, command.AppendDeploy(nil, 0, 0, scripts)))
}

// Check tells what Deploy would do or why it would fail, and does nothing.
func (c *Client) Check(ctx context.Context, scripts []Script) (report []string, err error) {
	report, _, err = c.report(c.Exec(ctx, wire.OpCheck, c.cfg.Mode, command.AppendDeploy(nil, 0, 0, scripts)))
	return report, err
}

func (c *Client) report(res command.Result, err error) ([]string, uint64, error) {
	if err != nil {
		return nil, 0, err
	}
	r := codec.NewReader(res.Values)
	lines := codec.List(&r, (*codec.Reader).String)
	if err := r.End(); err != nil {
		return nil, 0, unreadable(err)
	}
	return append([]string{}, lines...), res.Index, nil // none are a list too, in JSON
}

// Create makes an object with the methods of another.
func (c *Client) Create(ctx context.Context, object, prototype string) error {
	_, err := c.Exec(ctx, wire.OpPropose, c.cfg.Mode, command.AppendCreate(nil, 0, 0, object, prototype))
	return err
}

// Drop removes an object and its state.
func (c *Client) Drop(ctx context.Context, object string) error {
	_, err := c.Exec(ctx, wire.OpPropose, c.cfg.Mode, command.AppendDrop(nil, 0, 0, object))
	return err
}

// Settings lists the replicated settings, sorted by name.
func (c *Client) Settings(ctx context.Context) ([]SettingInfo, error) {
	res, err := c.Exec(ctx, wire.OpQuery, c.cfg.Mode, command.AppendSettings(nil))
	if err != nil {
		return nil, err
	}
	return decodeOne(res, command.DecodeSettingInfos)
}

// SetSetting changes a replicated setting.
func (c *Client) SetSetting(ctx context.Context, setting string, value float64) error {
	_, err := c.Exec(ctx, wire.OpPropose, c.cfg.Mode, command.AppendSetting(nil, 0, 0, setting, value))
	return err
}

// Snapshot has the connected node write a dump now and returns its index.
func (c *Client) Snapshot(ctx context.Context) (index uint64, err error) {
	res, err := c.Exec(ctx, wire.OpSnapshot, c.cfg.Mode, nil)
	if err != nil {
		return 0, err
	}
	return decodeOne(res, (*codec.Decoder).Uint)
}

// PromoteMember makes a learner a voter; it returns when the change is committed. id is
// a Member's.
func (c *Client) PromoteMember(ctx context.Context, id string) error {
	return c.members(ctx, []string{id}, nil)
}

// RemoveMember takes a member out of the cluster, for ever; it returns when the change
// is committed.
func (c *Client) RemoveMember(ctx context.Context, id string) error {
	return c.members(ctx, nil, []string{id})
}

// ReplaceMember takes a member out and lets a learner vote, in one step: at no time are
// there more or fewer voters than before.
func (c *Client) ReplaceMember(ctx context.Context, old, learner string) error {
	return c.members(ctx, []string{learner}, []string{old})
}

func (c *Client) members(ctx context.Context, promote, remove []string) error {
	var ids [2][]raft.ID
	for i, texts := range [][]string{promote, remove} {
		for _, text := range texts {
			id, err := memberID(text)
			if err != nil {
				return err
			}
			ids[i] = append(ids[i], id)
		}
	}
	_, err := c.Exec(ctx, wire.OpMember, c.cfg.Mode, wire.AppendMemberChange(nil, ids[0], ids[1]))
	return err
}

// TransferLeadership hands leadership to a member, to any when id is empty; it returns when
// the transfer was begun.
func (c *Client) TransferLeadership(ctx context.Context, id string) error {
	n := raft.ID(0)
	if id != "" {
		var err error
		if n, err = memberID(id); err != nil {
			return err
		}
	}
	_, err := c.Exec(ctx, wire.OpTransfer, c.cfg.Mode, wire.AppendTransfer(nil, n))
	return err
}

func memberID(id string) (raft.ID, error) {
	n, err := strconv.ParseUint(id, 16, 64)
	if err != nil || n == 0 {
		return 0, badArgument("invalid member id %q: expected 16 hex digits", id)
	}
	return raft.ID(n), nil
}
