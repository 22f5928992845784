package luafsm

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
	lua "github.com/yuin/gopher-lua"
)

// BenchmarkApplyIncSession is like BenchmarkApplyInc, but makes the calls in a session. The window
// is the number of calls that the client has in flight. A window of 0 means no session, as a
// baseline.
func BenchmarkApplyIncSession(b *testing.B) {
	for _, window := range []uint64{0, 1, 16, 1000} {
		b.Run(map[uint64]string{0: "none", 1: "window=1", 16: "window=16", 1000: "window=1000"}[window], func(b *testing.B) {
			r := newRig(b)
			r.mustDeploy("counter.lua", script(b, "counter.lua"))
			id := r.openSession()
			const n = 1000
			inc := command.AppendCall(nil, 0, 0, "counter", "inc", args(1))
			cmds := make([][]byte, n)
			var res Results
			serial := uint64(0)
			b.ReportAllocs()
			for i := 0; i < b.N; i += n {
				b.StopTimer()
				for i := range cmds {
					cmds[i] = inc
					serial++
					if window > 0 {
						cmds[i] = command.AppendIn(nil, inc, id, serial, serial-min(serial, window))
					}
				}
				data := batch(1, 1, cmds...)
				b.StartTimer()
				res.Reset()
				r.m.Apply(raft.Entry{Index: r.m.Index() + n, Span: n, Kind: raft.EntryBatch, Data: data}, &res)
			}
		})
	}
}

// openSession opens a client session and returns its ID.
func (r *rig) openSession() uint64 {
	r.t.Helper()
	res := r.apply(command.AppendOpen(nil))[0]
	if res.Code != command.CodeOK {
		r.t.Fatal(show(res))
	}
	return command.OpenedSession(res)
}

// sessionCall encodes a call that is made within the given session. seq is the call's sequence
// number in that session. ackedSeq is the highest sequence number whose result the client
// acknowledges having received.
func sessionCall(sessionID, seq, ackedSeq uint64, object, method string, values ...any) []byte {
	return command.AppendIn(nil, command.AppendCall(nil, 0, 0, object, method, args(values...)), sessionID, seq, ackedSeq)
}

const sessionScript = `
local T = object "t"
function T:init() self.n = 0 end
function T.replicated:inc(k) self.n = self.n + (k or 1) return self.n end
function T.replicated:fail(text) self.n = self.n + 1000 error(text or "no") end
function T.replicated:spin() self.n = self.n + 1000 while true do end end
function T.replicated:big(k) self.n = self.n + 1 return ("x"):rep(k) end
function T.replicated:draw() return random(1000000000), index(), now() end
function T.replicated:who() return caller() end
function T.query:get() return self.n end
`

func sessionRig(t *testing.T) (*rig, uint64) {
	r := newRig(t)
	r.mustDeploy("t.lua", sessionScript)
	return r, r.openSession()
}

// checkAppliedOnce applies a command twice in one batch and again in a later one, and
// expects the same result each time.
func (r *rig) checkAppliedOnce(cmd []byte) command.Result {
	r.t.Helper()
	res := r.apply(cmd, cmd)
	r.seed++
	res = append(res, r.apply(cmd)[0])
	for _, again := range res[1:] {
		if !reflect.DeepEqual(again, res[0]) {
			r.t.Fatalf("a further try gives %s at %d, the first %s at %d", show(again), again.Index, show(res[0]), res[0].Index)
		}
	}
	return res[0]
}

func (r *rig) counterValue() string {
	r.t.Helper()
	return show(r.query(command.AppendQuery(nil, "t", "get", nil)))
}

func TestSessionRepeatsTheFirstResult(t *testing.T) {
	r, id := sessionRig(t)
	for i, c := range []struct {
		cmd         []byte
		wantPrefix  string // prefix of the result
		wantCounter string // the counter's value after the command
	}{
		{command.AppendCall(nil, 0, 0, "t", "inc", args(5)), "5", "5"},
		{command.AppendCall(nil, 0, 0, "t", "draw", nil), "", "5"},
		{command.AppendCall(nil, 0, 0, "t", "fail", args("no")), "script: t.lua:5: no", "5"},
		{command.AppendCall(nil, 0, 0, "t", "spin", nil), "budget: ", "5"},
		{command.AppendCall(nil, 0, 0, "t", "inc", args("x")), "script: ", "5"},
		{command.AppendCall(nil, 0, 0, "t", "nothing", nil), "not_found: ", "5"},
		{command.AppendCall(nil, 0, 0, "t", "get", nil), "bad_argument: ", "5"},
		{command.AppendCall(nil, 0, 0, "t", "who", nil), fmt.Sprintf("%016x", id), "5"},
		{command.AppendCall(nil, 0, 0, "t", "big", args(1000)), "xxx", "6"},
		{command.AppendCreate(nil, 0, 0, "u", "t"), "", "6"},
		{command.AppendDrop(nil, 0, 0, "u"), "", "6"},
		{command.AppendSetting(nil, 0, 0, "events", 7), "", "6"},
		{command.AppendSetting(nil, 0, 0, "events", -7), "bad_argument: ", "6"},
		{command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "v.lua", Source: "local V = object 'v'"}}), "v: new, version 1 (v.lua)", "6"},
		{command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "w.lua", Source: "local = 1"}}), "bad_argument: ", "6"},
	} {
		// The result is the same whether or not the earlier results have been acknowledged.
		for _, acked := range []uint64{0, uint64(i)} {
			res := r.checkAppliedOnce(command.AppendIn(nil, c.cmd, id, uint64(i)+1, acked))
			if got := show(res); !strings.HasPrefix(got, c.wantPrefix) {
				t.Errorf("call %d: %s, want %s", i+1, got, c.wantPrefix)
			}
		}
		if got := r.counterValue(); got != c.wantCounter {
			t.Errorf("after call %d the counter is %s, want %s", i+1, got, c.wantCounter)
		}
	}
}

// Retries of a call that failed with not_found get the same error, even after the object is created.
func TestSessionRepeatsNotFound(t *testing.T) {
	r, id := sessionRig(t)
	call := sessionCall(id, 1, 0, "late", "inc")
	r.expect("before", show(r.checkAppliedOnce(call)), `not_found: no object "late"`)
	r.cmd(command.AppendCreate(nil, 0, 0, "late", "t"))
	r.expect("after", show(r.checkAppliedOnce(call)), `not_found: no object "late"`)
	r.expect("a new call", show(r.checkAppliedOnce(sessionCall(id, 2, 1, "late", "inc"))), "1")
}

func TestSessionFloorAndWindow(t *testing.T) {
	r, id := sessionRig(t)
	call := func(serial, acked uint64) string {
		t.Helper()
		return show(r.apply(sessionCall(id, serial, acked, "t", "inc"))[0])
	}
	for _, c := range []struct {
		serial, acked uint64
		want          string
	}{
		{1, 0, "1"},
		{3, 0, "2"}, // call 3 may run before call 2, which could arrive later or never
		{2, 0, "3"},
		{3, 1, "2"},
		{5, 3, "4"},
		{3, 0, fmt.Sprintf("forgotten: call 3 of session %016x was acknowledged already", id)}, // an acknowledgement can't be taken back
		{4, 3, "5"},
		{7, 7, fmt.Sprintf("forgotten: call 7 of session %016x was acknowledged already", id)}, // call 7 acknowledges itself, so it is rejected
		{6, 0, fmt.Sprintf("forgotten: call 6 of session %016x was acknowledged already", id)},
		{0, 0, fmt.Sprintf("forgotten: call 0 of session %016x was acknowledged already", id)},
		{7 + 1024, 0, "6"},
		{8 + 1024, 0, fmt.Sprintf("overloaded: call 1032 of session %016x: more than 1024 calls are not acknowledged", id)},
		{8 + 1024, 8, "7"},
		{1 << 53, 8, "bad_argument: numbers of a session end at 9007199254740991"},
	} {
		if got := call(c.serial, c.acked); got != c.want {
			t.Errorf("call %d, acknowledged %d: %s, want %s", c.serial, c.acked, got, c.want)
		}
	}
	r.expect("counter", r.counterValue(), "7")
}

// A client may have up to command.SessionWindow unacknowledged calls in a session. Each of those
// calls must be executed exactly once, in whatever order the calls and their retries arrive.
func TestSessionWindowInAnyOrder(t *testing.T) {
	effort.Long(t)
	r, id := sessionRig(t)
	rng := rand.New(rand.NewPCG(1, 2))
	first := map[uint64]string{}
	floor, top := uint64(0), uint64(0)
	for range 20_000 {
		serial := floor + 1 + rng.Uint64N(command.SessionWindow)
		top = max(top, serial)
		got := show(r.apply(sessionCall(id, serial, floor, "t", "inc"))[0])
		if want, again := first[serial]; again && got != want {
			t.Fatalf("call %d: %s, the first time %s", serial, got, want)
		}
		first[serial] = got
		if rng.IntN(30) == 0 {
			floor += rng.Uint64N(top - floor + 1)
		}
		if rng.IntN(3000) == 0 {
			r.m = restored(t, r.m)
		}
	}
	r.expect("counter", r.counterValue(), fmt.Sprint(len(first)))
}

func TestSessionExpires(t *testing.T) {
	r, id := sessionRig(t)
	gone := fmt.Sprintf("session: session %016x has expired; this try of the call had no effect", id)
	r.expect("never opened", show(r.apply(sessionCall(1<<40, 1, 0, "t", "inc"))[0]), "session: session 0000010000000000 has expired; this try of the call had no effect")
	r.cmd(command.AppendSetting(nil, 0, 0, "session_ttl", 10))
	for i := range 5 { // each command renews the session
		r.clock += 10_000
		r.expect("in time", show(r.checkAppliedOnce(sessionCall(id, 1, 0, "t", "inc"))), "1")
		other := r.openSession()
		r.expect("another", show(r.checkAppliedOnce(sessionCall(other, 1, 0, "t", "inc"))), fmt.Sprint(i+2))
	}
	r.clock -= 1_000_000 // a leader with a slow clock does not move the log clock back
	r.expect("clock back", show(r.checkAppliedOnce(sessionCall(id, 1, 0, "t", "inc"))), "1")
	r.clock += 1_011_000
	r.expect("too late", show(r.apply(sessionCall(id, 1, 0, "t", "inc"))[0]), gone)
	r.expect("a new call", show(r.apply(sessionCall(id, 2, 0, "t", "inc"))[0]), gone)
	r.expect("counter", r.counterValue(), "6")
	if n := r.m.store.Section(sectionSessions).Count(nil); n != 0 {
		t.Errorf("%d entries are left", n)
	}
}

// Applying one log entry removes at most sessionsDropMax expired sessions. A call in a session that
// has expired but has not been removed yet must still be rejected.
func TestSessionExpiryIsBounded(t *testing.T) {
	r, _ := sessionRig(t)
	var ids []uint64
	for range 3 * sessionsDropMax {
		ids = append(ids, r.openSession())
	}
	r.clock += 3601 * 1000
	last := ids[len(ids)-1]
	r.expect("expired, not removed", strings.SplitN(show(r.apply(sessionCall(last, 1, 0, "t", "inc"))[0]), " ", 2)[0], "session:")
	if n, want := r.m.store.Section(sectionSessions).Count(nil)/2, 1+len(ids)-sessionsDropMax; n != want {
		t.Errorf("%d sessions are left, want %d", n, want)
	}
}

func TestSessionsAreBounded(t *testing.T) {
	r, a := sessionRig(t)
	r.cmd(command.AppendSetting(nil, 0, 0, "sessions", 3))
	b, c := r.openSession(), r.openSession()
	r.clock += 5000
	r.expect("a is used", show(r.checkAppliedOnce(sessionCall(a, 1, 0, "t", "inc"))), "1")
	d := r.openSession()
	ok := func(id uint64) bool { return r.apply(sessionCall(id, 9, 0, "t", "get"))[0].Code != command.CodeSession }
	if !ok(a) || ok(b) || !ok(c) || !ok(d) {
		t.Errorf("%v %v %v %v, want all but the second, which was used least recently", ok(a), ok(b), ok(c), ok(d))
	}
	r.cmd(command.AppendSetting(nil, 0, 0, "sessions", 1))
	e := r.openSession()
	if ok(a) || ok(c) || ok(d) || !ok(e) {
		t.Errorf("%v %v %v %v, want the last alone", ok(a), ok(c), ok(d), ok(e))
	}
}

func TestSessionLargeResults(t *testing.T) {
	r, id := sessionRig(t)
	bytes := func() string {
		v, _ := r.m.store.Section(sectionMachine).GetString(nil, "session_bytes").(lua.LNumber)
		return v.String()
	}
	r.expect("first try", show(r.apply(sessionCall(id, 1, 0, "t", "big", resultBytesMax))[0])[:3], "xxx")
	r.expect("further try", show(r.checkAppliedOnce(sessionCall(id, 1, 0, "t", "big", resultBytesMax))), "happened: too large to be given again")
	r.apply(sessionCall(id, 2, 1, "t", "fail", strings.Repeat("long ", 1000)))
	r.apply(sessionCall(id, 3, 1, "t", "big", 10_000), sessionCall(id, 4, 1, "t", "big", 20_000))
	r.expect("kept", show(r.checkAppliedOnce(sessionCall(id, 4, 1, "t", "big", 20_000)))[:3], "xxx")
	r.expect("happened", r.counterValue(), "3")
	if bytes() == "0" {
		t.Error("no bytes are counted")
	}
	r.apply(sessionCall(id, 5, 4, "t", "inc"))
	r.expect("acknowledged", bytes(), "0")
	serial := uint64(5)
	for range sessionBytesMax/60_000 + 1 {
		serial++
		r.apply(sessionCall(id, serial, 5, "t", "big", 60_000))
	}
	r.expect("beyond the session's share", show(r.apply(sessionCall(id, serial, 5, "t", "big", 60_000))[0]), "happened: too large to be given again")
	r.clock += 3601 * 1000
	r.openSession()
	r.expect("expired", bytes(), "0")
}

// Sessions are part of the replicated state. A state machine must therefore know which calls were
// already executed, whether it was restored from a snapshot or replayed the log.
func TestSessionsInDumpAndReplay(t *testing.T) {
	a, id := sessionRig(t)
	b, _ := sessionRig(t)
	var want []string
	for i := range uint64(40) {
		cmd := sessionCall(id, i+1, i/2, "t", []string{"inc", "fail", "draw"}[i%3])
		a.clock += 700
		b.clock = a.clock
		want = append(want, show(a.apply(cmd)[0]))
		b.apply(cmd)
		if a.m.Digest() != b.m.Digest() {
			t.Fatalf("digests differ after call %d", i+1)
		}
	}
	c := &rig{t: t, m: restored(t, a.m), clock: a.clock, seed: 99}
	for i := uint64(20); i < 40; i++ {
		if got := show(c.apply(sessionCall(id, i+1, 0, "t", []string{"inc", "fail", "draw"}[i%3]))[0]); got != want[i] {
			t.Errorf("call %d after a restore: %s, want %s", i+1, got, want[i])
		}
	}
	a.clock += 4_000_000
	c.clock = a.clock
	c.m = restored(t, a.m)
	a.cmd(command.AppendTick(nil))
	c.seed = a.seed
	c.cmd(command.AppendTick(nil))
	if a.m.Digest() != c.m.Digest() || a.m.store.Section(sectionSessions).Count(nil) != 0 {
		t.Error("expiry differs after a restore")
	}
}

// A dry run of a command in a session changes nothing, so the real command can still use the same
// sequence number. Once the real command has run, a dry run returns its cached result.
func TestSessionDryRun(t *testing.T) {
	r, id := sessionRig(t)
	deploy := command.AppendIn(nil, command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "v.lua", Source: "local V = object 'v'"}}), id, 1, 0)
	before := r.m.Digest()
	dry := func() string { return show(decodeResult(t, r.m.DryRun(deploy, r.clock, nil))) }
	r.expect("dry", dry(), "v: new, version 1 (v.lua)")
	if r.m.Digest() != before {
		t.Error("a dry run has changed the state")
	}
	r.expect("real", show(r.checkAppliedOnce(deploy)), "v: new, version 1 (v.lua)")
	r.expect("dry again", dry(), "v: new, version 1 (v.lua)")
	other := command.AppendIn(nil, command.AppendCall(nil, 0, 0, "t", "inc", nil), 1<<30, 1, 0)
	r.expect("unknown session", show(decodeResult(t, r.m.DryRun(other, r.clock, nil))), "1")
	r.expect("nothing happened", r.counterValue(), "0")
}

// A command that is sent within a session must not be allowed to open a new session. If the session
// limit had been reached, the new session could evict the very session that has to store the
// command's result.
func TestSessionOpensNoSession(t *testing.T) {
	r, id := sessionRig(t)
	r.cmd(command.AppendSetting(nil, 0, 0, "sessions", 1))
	r.clock += 5000
	for serial, cmd := range map[uint64][]byte{1: command.AppendOpen(nil), 2: command.AppendTick(nil)} {
		got := show(decodeResult(t, r.m.DryRun(command.AppendIn(nil, cmd, id, serial, 0), r.clock, nil)))
		if !strings.HasPrefix(got, "bad_argument: unreadable command") {
			t.Errorf("%d: %s", serial, got)
		}
		got = show(r.apply(command.AppendIn(nil, cmd, id, serial, 0))[0])
		if !strings.HasPrefix(got, "bad_argument: unreadable command") {
			t.Errorf("%d: %s", serial, got)
		}
	}
	if n := r.m.store.Section(sectionSessions).Count(nil); n != 2 {
		t.Errorf("one session has %d entries", n)
	}
	r.expect("the session is still there", show(r.checkAppliedOnce(sessionCall(id, 1, 0, "t", "inc"))), "1")
}

// If a client reuses a sequence number for a different request, that request must be rejected. It
// must not get the cached result of the request that first used the number.
func TestSessionRejectsAnotherRequest(t *testing.T) {
	r, id := sessionRig(t)
	first := sessionCall(id, 1, 0, "t", "inc", 5)
	r.expect("first", show(r.apply(first)[0]), "5")
	r.m = restored(t, r.m)
	for _, other := range [][]byte{
		sessionCall(id, 1, 0, "t", "inc", 6),
		sessionCall(id, 1, 0, "t", "draw"),
		command.AppendIn(nil, command.AppendDrop(nil, 0, 0, "t"), id, 1, 0),
	} {
		if res := r.apply(other)[0]; res.Code != command.CodeMismatch {
			t.Errorf("another request: %s", show(res))
		}
	}
	r.expect("retry", show(r.apply(first)[0]), "5")
	r.expect("counter", r.counterValue(), "5")
}

// A call is executed under version 1 of the state machine, and then retried after an upgrade to
// version 2. The retry must get the original result instead of executing the call again.
func TestSessionSurvivesTheUpgrade(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("counter.lua", script(t, "counter.lua"))
	call := sessionCall(r.openSession(), 1, 0, "counter", "inc", 5)
	r.expect("first", show(r.apply(call)[0]), "5")
	r.expect("upgrade", r.cmd(command.AppendUpgrade(nil, 2)), "")
	r.expect("retry", show(r.apply(call)[0]), "5")
}

// A session ID from one cluster must be rejected by another cluster, even if both have applied the
// same commands.
func TestSessionBelongsToOneCluster(t *testing.T) {
	var rigs [2]*rig
	var ids [2]uint64
	for i := range rigs {
		rigs[i] = newRig(t)
		rigs[i].seed = uint64(i)
		rigs[i].mustDeploy("counter.lua", script(t, "counter.lua"))
		ids[i] = rigs[i].openSession()
	}
	if res := rigs[1].apply(sessionCall(ids[0], 1, 0, "counter", "inc"))[0]; res.Code != command.CodeSession {
		t.Errorf("sessions %x: %s", ids, show(res))
	}
}
