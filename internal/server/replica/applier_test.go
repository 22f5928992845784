package replica

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// countingReplier is a Replier that counts the results it receives. It also records the largest
// size of the applier's result buffer.
type countingReplier struct {
	applier        *Applier
	results, bytes int
	maxBufferSize  int
}

func (h *countingReplier) Reply(_ uint64, result []byte) {
	h.results++
	h.bytes += len(result)
	h.maxBufferSize = max(h.maxBufferSize, len(h.applier.results.Buf), cap(h.applier.results.Buf))
}

// The results of all the calls in one entry may not fit in memory together. The applier must
// therefore hold only one result at a time, whether or not clients are waiting for the results.
func TestResultsAreDeliveredOneByOne(t *testing.T) {
	effort.Long(t)
	const calls, size = 200, 2 << 20
	m := luafsm.New(luafsm.Options{})
	a := newApplier(m, nil)
	entry := func(cmds ...[]byte) Work {
		d := command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: len(cmds)})
		for _, c := range cmds {
			d = codec.AppendBytes(d, c)
		}
		return Work{Kind: WorkApply, Entry: raft.Entry{Index: m.Index() + raft.Index(len(cmds)), Term: 1, Span: uint32(len(cmds)), Kind: raft.EntryBatch, Data: d}}
	}
	var done Done
	w := entry(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "big.lua", Source: `local Big = object "big"
function Big:init() self.s = ("x"):rep(2^21) end
function Big.replicated:run() return self.s end`}}))
	a.Do(&w, &done)
	var cmds [][]byte
	for range calls {
		cmds = append(cmds, command.AppendCall(nil, 0, 0, "big", "run", nil))
	}
	w = entry(cmds...)
	h := &countingReplier{applier: a}
	for i := range calls {
		w.Tickets = append(w.Tickets, Ticket{To: h, ID: uint64(i)})
	}
	a.Do(&w, &done)
	if h.results != calls || h.bytes < calls*size {
		t.Errorf("%d answers of %d bytes", h.results, h.bytes)
	}
	w = entry(cmds...) // as on a follower, no client is waiting
	a.Do(&w, &done)
	if n := max(h.maxBufferSize, cap(a.results.Buf)); n > 2*size {
		t.Errorf("the applier holds %d bytes", n)
	}
}

// lintInline is an Effects that lints a deploy at once.
type lintInline struct {
	Effects
	done *Done
}

func (e lintInline) Lint(d DryRun) {
	d.Lint(nil)
	e.done.DryRuns = append(e.done.DryRuns, d)
}

// tryDeploy returns the result of a deploy's dry run.
func tryDeploy(a *Applier, deploy []byte) []byte {
	var done Done
	a.effects = lintInline{done: &done}
	a.dryRun(DryRun{Payload: deploy, Propose: true}, 1, &done)
	return done.DryRuns[0].Result
}

// A deploy with lint errors is rejected before it is proposed. Once such a deploy is in the log,
// however, it must be applied, or members with different versions of the linter would diverge.
func TestLogIsNotLinted(t *testing.T) {
	scripts := []command.Script{{Name: "x.lua", Source: `local X = object "x"
function X.replicated:m() return os.time() end`}}
	deploy := command.AppendDeploy(nil, 0, 0, scripts)
	m := luafsm.New(luafsm.Options{})
	a := newApplier(m, nil)
	d := codec.NewDecoder(tryDeploy(a, deploy))
	if r, err := command.DecodeResult(&d); err != nil || r.Code != command.CodeBadArgument || len(lint.Check(scripts, nil)) == 0 {
		t.Fatalf("the dry run gave %v, %v", r.Code, err)
	}
	data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: 1}), deploy)
	a.Do(&Work{Kind: WorkApply, Entry: raft.Entry{Index: 1, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: data}}, &Done{})
	if !m.Has("x") {
		t.Error("a deploy in the log was not applied")
	}
}

// A deploy was executed, but its response was lost, and the client's retry reaches a leader with a
// stricter linter. That leader must not reject the retry for lint errors, because the deploy has
// already succeeded.
func TestRetryOfExecutedDeployIsNotLinted(t *testing.T) {
	m := luafsm.New(luafsm.Options{})
	a := newApplier(m, nil)
	apply := func(cmd []byte) {
		data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: 1}), cmd)
		a.Do(&Work{Kind: WorkApply, Entry: raft.Entry{Index: m.Index() + 1, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: data}}, &Done{})
	}
	apply(command.AppendOpen(nil))
	deploy := command.AppendIn(nil, command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "x.lua", Source: `local X = object "x"
function X.replicated:m() return os.time() end`}}), uint64(m.Index()), 1, 0)
	for _, want := range []command.Code{command.CodeBadArgument, command.CodeOK} {
		d := codec.NewDecoder(tryDeploy(a, deploy))
		if r, err := command.DecodeResult(&d); err != nil || r.Code != want {
			t.Errorf("at index %d the dry run gave %v: %s, want %v (%v)", m.Index(), r.Code, r.Message, want, err)
		}
		apply(deploy)
	}
}

// orderedEffects records the order of an Applier's notifications.
type orderedEffects struct {
	Effects
	calls []string
}

func (e *orderedEffects) Users(access.Users)      { e.calls = append(e.calls, "users") }
func (e *orderedEffects) Changed([]luafsm.Change) { e.calls = append(e.calls, "changes") }

// One entry changes a user, and then a watched value. The node must learn of the user first, so
// that it ends the user's watches before they get the value.
func TestUsersAreReportedBeforeChanges(t *testing.T) {
	m, effects := luafsm.New(luafsm.Options{}), new(orderedEffects)
	a := newApplier(m, effects)
	apply := func(cmds ...[]byte) {
		data := command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: len(cmds)})
		for _, c := range cmds {
			data = codec.AppendBytes(data, c)
		}
		span := len(cmds)
		a.Do(&Work{Kind: WorkApply, Entry: raft.Entry{Index: m.Index() + raft.Index(span), Term: 1, Span: uint32(span), Kind: raft.EntryBatch, Data: data}}, &Done{})
	}
	key := make([]byte, 32)
	apply(command.AppendSetUser(nil, 0, 0, "anna", key, key, []string{"read"}),
		command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "x.lua", Source: `local X = object "x" function X.replicated:set() self.v = 1 end`}}))
	m.WatchPlace("x", nil)
	effects.calls = nil
	apply(command.AppendSetUser(nil, 0, 0, "anna", nil, nil, nil), command.AppendCall(nil, 0, 0, "x", "set", nil))
	if want := []string{"users", "changes"}; !slices.Equal(effects.calls, want) {
		t.Errorf("got %v, want %v", effects.calls, want)
	}
}
