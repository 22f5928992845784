package luafsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/raft"
	lua "github.com/yuin/gopher-lua"
)

// Options of a Machine.
type Options struct {
	// Print receives what print of replicated code says; nil drops it. It is
	// called while an entry is applied, also for calls that fail.
	Print func(object, text string)
	// TimerFailed receives the errors of timers, which no caller waits for; nil: Print
	// does.
	TimerFailed func(object, method, message string)
	// Failed receives the calls of clients that end with a script or budget error.
	Failed func(Failure)
	// Memo, if set, spares the machine work that others have done.
	Memo *Memo
}

// Digest of a machine's state, a function of the logical state alone.
type Digest = state.Digest

// Machine applies entries. One goroutine at a time uses it.
type Machine struct {
	opts   Options
	store  *state.Store
	limits *limits
	index  raft.Index
	clock  int64 // ms; never goes back
	code   *code
	prog   *program
	roots  *roots
	shared bool // versions have roots: see ownRoots
	// described is the index behind which a Describe has the same answer.
	described  uint64
	users      *access.Users
	voters     int   // see SetMembers
	queryClock int64 // see SetQueryClock

	watches   *watches   // nil: nobody has ever watched
	rehearsal *rehearsal // nil: none

	charged Charges
	runs    int   // highest version that this program runs
	err     error // see Err

	// What Apply is at.
	batch   codec.Decoder
	dec     codec.Decoder
	current struct {
		index  uint64
		seed   uint64
		caller uint64
		user   string // the sender, empty: a member
		login  []byte // the user's public key
		open   bool   // a transaction of the command is open
		dry    bool   // DryRun
		in     inSession
		call   []byte // the fields of a client's call, once it runs

		ceiling int64 // of the usage that the open transaction may leave; 0: none
		fired   int64 // the ceiling before the timer that runs was removed
	}
	streak  streak
	scratch []byte
}

// object is one that has state.
type object struct {
	name    string
	class   string // name of the definition that has its methods
	version int
	born    uint64 // index of its creation: timers of an earlier object of the name are not its own
	table   *state.Table

	migrating bool // in steps: see stepwise.go
}

// Names of the sections of the state.
const (
	sectionObjects  = state.ObjectsSection // name -> state
	sectionMeta     = "meta"               // name -> {class, version}
	sectionScripts  = "scripts"            // sequence of {name, source}
	sectionSettings = "settings"           // name -> value, where not the default
	sectionTimers   = "timers"             // see timers.go
	sectionEvents   = "events"             // see events.go
	sectionSessions = "sessions"           // see sessions.go
	sectionOwned    = "owned"              // sessions of users, see sessions.go
	sectionUsers    = "users"              // see users.go
	sectionMachine  = "machine"            // version, index, clock; last timer; events
)

// New returns a machine without objects, at version 1: an Upgrade in its log raises that.
func New(o Options) *Machine {
	m := &Machine{opts: o, store: state.NewStore(), code: &code{}, roots: newRoots(), users: &access.Users{}, runs: MachineVersion}
	l := defaultLimits()
	l.version = firstVersion
	m.limits, m.store.Admit = &l, m.admit
	m.begin()
	m.store.Section(sectionMachine).SetString("version", lua.LNumber(firstVersion))
	m.commit()
	m.install(newProgram(m.store, m.limits, o.Print))
	return m
}

func (m *Machine) begin() {
	m.store.Fresh = nil
	m.store.Begin()
	m.current.open = true
	if m.watches != nil {
		m.watches.kept = len(m.watches.changes)
	}
}

// commit ends a transaction of our own making, whose content can't be refused.
func (m *Machine) commit() {
	m.current.ceiling = 0
	if err := m.store.Commit(); err != nil {
		panic(fmt.Sprintf("luafsm: commit of the machine's own data: %v", err))
	}
	m.current.open = false
}

func (m *Machine) rollback() {
	if m.current.open {
		m.store.Rollback()
		m.current.open = false
		if m.watches != nil { // events of the call
			m.watches.changes = m.watches.changes[:m.watches.kept]
		}
	}
}

// install puts a loaded program in force.
func (m *Machine) install(p *program) {
	m.prog, m.described = p, max(uint64(m.index), m.current.index)
	p.x.roots = m.roots
	if !m.limits.has(quirkStaleRemedy) {
		p.x.remedy = remedyCall // as after a restore
	}
	p.x.fold() // loading scripts again is nobody's charge
}

// Index is the last index that was applied.
func (m *Machine) Index() raft.Index { return m.index }

// Clock is the log clock in milliseconds since 1970.
func (m *Machine) Clock() int64 { return m.clock }

// Digest of the present state.
func (m *Machine) Digest() Digest { return m.store.Digest() }

// Charged is what the commands applied by this process have used, whether they
// failed or not. It is equal on all replicas for the same entries, but not part
// of the state.
func (m *Machine) Charged() Charges {
	m.prog.x.fold() // within Results.Each, the command that has just ended
	return m.charged
}

// Results of a batch: for the command at position i the encoded command.Result
// is Buf[Ends[i-1]:Ends[i]].
//
// The results of an entry may be thousands of times as large as the entry. A caller that
// applies what others have written sets Each, which gets them one by one, and
// Buf holds one at a time.
type Results struct {
	Buf  []byte
	Ends []int
	// Each, if it is set, takes the result at position i as soon as the command
	// has ended; it is valid during the call only. Buf and Ends stay empty.
	Each func(i int, result []byte)
}

// resultKeepBytes is how large a buffer for results that are handed out one by
// one may be to be kept for the next.
const resultKeepBytes = 1 << 20

// end takes b, which is Buf and the result at position i.
func (r *Results) end(i int, b []byte) {
	if r.Each == nil {
		r.Buf, r.Ends = b, append(r.Ends, len(b))
		return
	}
	r.Each(i, b)
	if r.Buf = b[:0]; cap(b) > resultKeepBytes {
		r.Buf = nil
	}
}

// Reset empties r and keeps its memory.
func (r *Results) Reset() { r.Buf, r.Ends = r.Buf[:0], r.Ends[:0] }

// Len is the number of results.
func (r *Results) Len() int { return len(r.Ends) }

// At is the ith encoded result.
func (r *Results) At(i int) []byte {
	start := 0
	if i > 0 {
		start = r.Ends[i-1]
	}
	return r.Buf[start:r.Ends[i]]
}

// Apply applies the next entry and appends one result for each of its indexes
// if it is a batch, or gives them to r.Each. It can't fail: a batch or command that
// can't be read gives bad_argument. After it the caller looks at Err: an upgrade that this program
// can't follow ends the machine.
func (m *Machine) Apply(e raft.Entry, r *Results) {
	if m.err != nil {
		panic(fmt.Sprintf("luafsm: entry %d after: %v", e.Index, m.err))
	}
	if m.watches != nil {
		m.watches.applies()
	}
	if e.Kind == raft.EntryBatch {
		if m.applyBatch(e, r); m.err != nil {
			return
		}
	}
	if e.Kind == raft.EntryConfig {
		if c, err := raft.DecodeConfiguration(e.Data); err == nil {
			m.SetMembers(c)
		}
	}
	m.index = e.Index
	m.store.Begin()
	t := m.store.Section(sectionMachine)
	t.SetString("index", lua.LNumber(m.index))
	t.SetString("clock", lua.LNumber(m.clock))
	m.commit()
}

func (m *Machine) applyBatch(e raft.Entry, r *Results) {
	first, done := uint64(e.First()), 0
	m.batch.Reset(e.Data)
	h, err := command.DecodeBatchHead(&m.batch)
	if err == nil && h.Count != int(e.Span) {
		err = fmt.Errorf("batch of %d commands for %d indexes", h.Count, e.Span)
	}
	if err != nil {
		for ; done < int(e.Span); done++ {
			r.end(done, command.AppendError(r.Buf, first+uint64(done), command.CodeBadArgument, "unreadable batch: "+err.Error(), "", nil))
		}
		return
	}
	m.clock = max(m.clock, h.Clock)
	m.expireSessions()
	for done < h.Count {
		prog, start := m.prog, len(r.Buf)
		failed := prog.x.protect(func() {
			for done < h.Count && m.prog == prog && !prog.broken {
				start = len(r.Buf)
				cmd, err := m.batch.Bytes()
				if err != nil {
					cmd = nil
				}
				m.current.seed = h.Seed
				m.rehearse(first+uint64(done), cmd)
				b := m.command(r.Buf, first+uint64(done), cmd)
				m.happened(b[start:])
				m.remember(b[start:])
				r.end(done, b)
				done++
			}
		})
		if failed != nil {
			b := m.failed(r.Buf[:start], prog.x, failed)
			m.happened(b[start:])
			m.remember(b[start:])
			r.end(done, b)
			done++
		}
		prog.x.fold()
		m.repair()
	}
	m.endStreak()
}

// repair replaces a Lua state that an error at a full stack or a fault has left unlike
// that of other replicas.
func (m *Machine) repair() {
	if m.prog.broken {
		m.prog.renew()
	}
}

// reload loads scripts that a deploy has accepted. What was within the limits of
// that time is not held against those of today.
func reload(store *state.Store, lim *limits, print func(object, text string), c *code) (*program, error) {
	most := defaultLimits()
	most.version, most.callBytes = lim.version, settingMax("call_bytes")
	p := newProgram(store, &most, print)
	p.x.start(modeLoad, 2*chunkSteps*len(c.scripts)) // each chunk, and its annotations
	if err := p.load(c); err != nil {
		return nil, err
	}
	p.x.limits = lim
	return p, nil
}

// failed ends a command that raised an error: its state goes back, its result is
// the error.
func (m *Machine) failed(b []byte, x *exec, r *raised) []byte {
	m.rollback()
	return m.reported(len(b), x.appendError(b, m.current.index, r))
}

// reported passes the error at b[start:] to Options.Failed if it ends a client's call, and
// returns b.
func (m *Machine) reported(start int, b []byte) []byte {
	if m.current.call != nil && !m.current.dry {
		m.prog.report(m.opts.Failed, Failure{User: m.current.user, Clock: m.clock}, m.current.call, b[start:])
	}
	return b
}

// refuse ends a command with an error that is not the script's.
func (m *Machine) refuse(b []byte, code command.Code, format string, args ...any) []byte {
	m.rollback()
	text := fmt.Sprintf(format, args...)
	if code != command.CodeScript { // which may end as it likes
		text = m.prog.x.advise(text)
	}
	return m.reported(len(b), command.AppendError(b, m.current.index, code, text, "", nil))
}

// command runs one command and appends its result. It may raise an error of the
// program's Lua state instead.
func (m *Machine) command(b []byte, index uint64, cmd []byte) []byte {
	m.current.index, m.current.open, m.current.in.t, m.current.call = index, false, nil, nil
	if m.err != nil {
		return m.stopped(b)
	}
	login, cmd := command.DecodeBy(cmd)
	user := command.UserOf(login)
	d := &m.dec
	d.Reset(cmd)
	h, err := command.DecodeHead(d)
	if err != nil || !m.streak.continuedBy(h) {
		m.endStreak()
	}
	if err == nil && h.Kind.Since() > m.limits.version {
		err = fmt.Errorf("%s needs machine version %d", h.Kind, h.Kind.Since())
	}
	if err != nil {
		if to, ok := command.DecodeUpgrade(cmd); ok && user == "" {
			return m.upgrade(b, to)
		}
		if member, is, ok := command.DecodeDemoted(cmd); ok && user == "" && !m.limits.has(quirkFewerCommands) {
			return m.demoted(b, raft.ID(member), is)
		}
		return m.refuse(b, command.CodeBadArgument, "unreadable command: %v", err)
	}
	m.current.caller, m.current.user, m.current.login = h.Session, user, nil
	var rights access.Rights
	if user != "" {
		u, known := m.users.Of(login)
		switch {
		case known:
			m.current.login, rights = u.Public, u.Rights
		case m.current.dry:
			h.In = false // this node may not know the user yet: see enter
		case u.Name != "":
			return m.refuse(b, command.CodeDenied, "user %s has another secret by now", user)
		default:
			return m.refuse(b, command.CodeDenied, "there is no user %s any more", user)
		}
	}
	if h.In {
		var ended bool
		if b, ended = m.enter(b, h, cmd[d.Offset():]); ended {
			return b
		}
	}
	if user != "" && !m.current.dry { // behind enter: what has happened is told, also if the right is gone
		need, err := access.OfCommand(h.Kind, cmd[d.Offset():])
		if m.limits.has(quirkNoMethodGrants) {
			need.Method = ""
		}
		if err != nil || !rights.Allow(need) {
			return m.refuse(b, command.CodeDenied, "%s", rights.Denied(user, need))
		}
	}
	switch h.Kind {
	case command.Call:
		m.current.call = cmd[d.Offset():]
		return m.call(b, d)
	case command.Open:
		return m.openSession(b, h)
	case command.Tick:
		return m.tick(b)
	}
	return m.administer(b, h, d)
}

// administer decodes and runs a command that changes code, objects or configuration.
func (m *Machine) administer(b []byte, h command.Head, d *codec.Decoder) []byte {
	c, err := command.DecodeFields(h, d)
	if err != nil && h.Kind.Deploys() {
		return m.refuse(b, command.CodeBadArgument, "unreadable deploy: %v", err)
	} else if err != nil {
		return m.refuse(b, command.CodeBadArgument, "unreadable command: %v", err)
	}
	switch c.Kind {
	case command.Deploy:
		return m.deploy(b, c.Scripts)
	case command.Replace:
		return m.replace(b, c.Scripts, c.Expected)
	case command.Startup:
		return m.startup(b, c.Node, c.Scripts)
	case command.Timers:
		return m.resolveTimers(b, c.Action, int64(c.Timer))
	case command.Create:
		return m.create(b, c.Object, c.Prototype)
	case command.Drop:
		return m.drop(b, c.Object)
	case command.Setting:
		return m.setting(b, c.Name, c.Value)
	case command.SetUser:
		return m.setUser(b, c.Name, c.PublicKey, c.NodeKey, c.Rights)
	}
	panic(fmt.Sprintf("luafsm: no case for command kind %d", c.Kind))
}

// begins a call in x: budget, clock and what seeds the randomness.
func (m *Machine) begins(x *exec, steps int) {
	x.spent = &m.charged
	x.start(modeReplicated, steps)
	x.index, x.clock, x.seed, x.caller, x.user = m.current.index, m.clock, m.current.seed, m.current.caller, m.current.user
	m.begin()
	m.store.KeepRemovedKeys = m.limits.has(quirkRemovedKeys)
	m.store.Fresh, m.current.ceiling = x.fresh, max(m.ceiling(), m.current.fired)
}

// call runs a replicated method for a client or a timer. It is the hot path.
func (m *Machine) call(b []byte, d *codec.Decoder) []byte {
	p := m.prog
	o, mt, f := p.target(d, "call")
	switch {
	case f != nil:
		return m.refuseFailure(b, f)
	case mt.kind == kindLocal:
		return m.refuse(b, command.CodeBadArgument, "%s:%s is a local method: it runs at the client", o.name, mt.name)
	case mt.kind == kindQuery:
		return m.refuse(b, command.CodeBadArgument, "%s:%s is a query method: it doesn't go through the log", o.name, mt.name)
	}
	contract := mt.contract
	if m.current.call == nil { // a timer
		contract = nil
	} else if mt.private() {
		return m.refuseFailure(b, errPrivate(o, mt))
	}
	x := p.x
	m.begins(x, m.limits.instructions)
	x.object = o.name
	L := x.L
	L.SetTop(0)
	L.Push(mt.fn)
	L.Push(o.table.UserData())
	n, err := x.pushArgs(d, contract)
	if err != nil {
		return m.refuse(b, argumentCode(err), "%s", argumentMessage(o, mt, err))
	}
	x.call(n+1, lua.MultRet)
	start := len(b)
	b = command.AppendOKHead(b, m.current.index)
	if b, err = x.appendValues(b); err != nil {
		return m.refuse(b[:start], resultCode(err), "%s:%s: result: %v", o.name, mt.name, err)
	}
	L.SetTop(0)
	m.keepEvents(x)
	if err := m.store.Commit(); err != nil {
		return m.refuse(b[:start], resultCode(err), "%s:%s: %v", o.name, mt.name, err)
	}
	m.current.open = false
	return b
}

// clip is bytes from outside as a text of bounded length.
func clip(b []byte) string { return string(b[:min(len(b), nameBytesMax)]) }

// pushArgs decodes an array of arguments onto the stack, and checks them if there is a
// contract.
func (x *exec) pushArgs(d *codec.Decoder, c *contract) (int, error) {
	n, err := d.ArrayLen()
	if err != nil {
		return 0, err
	}
	if n > argsMax {
		return 0, fmt.Errorf("%d arguments, at most %d are allowed", n, argsMax)
	}
	x.messageLeft = x.limits.messageBytes - d.Left()
	if x.messageLeft < 0 {
		return 0, state.ErrBytes
	}
	lim := state.Limits{Depth: x.limits.nesting, Bytes: x.limits.messageBytes, Charge: x.decoded, KeepForm: !x.limits.has(quirkNoTableForms)}
	for i := range n {
		v, err := x.store.DecodeValue(d, lim)
		if err == nil && c != nil {
			err = c.check(x, i, v)
		}
		if err != nil {
			return 0, err
		}
		x.L.Push(v)
	}
	for i := n; c != nil && i < len(c.Params); i++ {
		if err := c.check(x, i, lua.LNil); err != nil {
			return 0, err
		}
	}
	x.store.Slots = 0 // decoded has charged for them
	if err := x.settle(); err != nil {
		return 0, err
	}
	return n, d.End()
}

// argumentMessage is the message of an error of pushArgs.
func argumentMessage(o *object, mt *method, err error) string {
	if _, ok := err.(argumentError); ok {
		return fmt.Sprintf("%s:%s: %v", o.name, mt.name, err)
	}
	return fmt.Sprintf("%s:%s: arguments: %v", o.name, mt.name, err)
}

// argumentCode is the code of an error of pushArgs.
func argumentCode(err error) command.Code {
	var f *failure
	if errors.As(err, &f) {
		return f.code
	}
	return command.CodeBadArgument
}

// resultCode is the code of an error of appendValues or Commit.
func resultCode(err error) command.Code {
	var f *failure
	if errors.As(err, &f) || errors.Is(err, state.ErrBytes) {
		return command.CodeBudget
	}
	return command.CodeScript
}

// appendValues appends the values on the stack as an array.
func (x *exec) appendValues(b []byte) ([]byte, error) {
	L := x.L
	n := L.GetTop()
	if n > argsMax {
		return b, fmt.Errorf("%d values, at most %d are allowed", n, argsMax)
	}
	b = codec.AppendArrayLen(b, n)
	left := x.messageLeft
	texts := 0 // that are results themselves: the buffer grows once for all of them
	for i := 1; i <= n; i++ {
		if s, ok := L.Get(i).(lua.LString); ok {
			texts += len(s)
		}
	}
	if texts > left {
		return b, state.ErrBytes
	}
	b = slices.Grow(b, texts)
	for i := 1; i <= n; i++ {
		var err error
		before := len(b)
		if b, err = x.appendValue(b, x.view, L.Get(i), left); err != nil {
			if f, ok := L.Get(i).(*lua.LFunction); ok && x.prog.isMethod(f) {
				return b, fmt.Errorf("a method, which self[key] finds too%s", ownTableHint)
			}
			return b, err
		}
		if left -= len(b) - before; left <= 0 {
			return b, state.ErrBytes
		}
	}
	return b, nil
}

// appendValue appends one value of at most bytesMax bytes, and charges for it: a
// table that sits in many places is written as often, at the price of a few
// instructions that put it there.
func (x *exec) appendValue(b []byte, view *state.Version, v lua.LValue, bytesMax int) ([]byte, error) {
	before := len(b)
	x.copied = 0
	b, err := state.AppendValue(b, view, v, state.Limits{Depth: x.limits.nesting, Bytes: bytesMax, Charge: x.entries, Spend: x.copies})
	if err == nil {
		err = x.Steps((len(b) - before - x.copied) / bytesPerStep)
	}
	return b, err
}

// Has says whether there is an object of that name.
func (m *Machine) Has(object string) bool { return m.roots.named(object) != nil }

// DryRun runs a command as Apply would at the next index with the given clock,
// appends its result to dst, and undoes it. The values of a deploy are the lines
// of its report.
func (m *Machine) DryRun(cmd []byte, clock int64, dst []byte) []byte {
	was, limits := *m, *m.limits
	m.shared = true // so that the roots stay as they are
	m.clock = max(m.clock, clock)
	m.store.Begin()
	m.current.dry = true
	print := m.prog.x.print // it will be run once more, for good
	m.opts.Print, m.prog.x.print = nil, nil
	start := len(dst)
	failed := was.prog.x.protect(func() { dst = m.command(dst, uint64(m.index)+1, cmd) })
	if failed != nil {
		dst = m.failed(dst[:start], was.prog.x, failed)
	}
	m.store.Rollback()
	was.prog.x.fold() // into what goes back, too
	*m, *m.limits = was, limits
	m.prog.x.print, m.prog.x.roots = print, m.roots
	m.repair()
	return dst
}
