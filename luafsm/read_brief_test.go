package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

func nextEntry(m *Machine, cmds ...[]byte) raft.Entry {
	span := uint32(len(cmds))
	return raft.Entry{Index: m.Index() + raft.Index(span), Span: span, Kind: raft.EntryBatch, Data: batch(m.Clock(), 7, cmds...)}
}

func TestBrief(t *testing.T) {
	r := newRig(t)
	call := command.AppendCall(nil, 0, 0, "counter", "inc", nil)
	raise := command.AppendSetting(nil, 0, 0, "instructions", briefSteps+1)
	if !r.m.Brief(nextEntry(r.m, call, command.AppendOpen(nil), command.AppendBy(nil, "ann:key", call))) {
		t.Error("calls with the default budget are not brief")
	}
	for _, cmd := range [][]byte{raise, command.AppendDeploy(nil, 0, 0, nil), command.AppendExec(nil, "", nil), command.AppendCreate(nil, 0, 0, "a", "b")} {
		if r.m.Brief(nextEntry(r.m, call, cmd, call)) {
			t.Errorf("an entry with %q is brief", cmd)
		}
	}
	r.apply(raise)
	if r.m.Brief(nextEntry(r.m, call)) {
		t.Error("a call with a raised budget is brief")
	}
}

// One log entry can hold several calls, each with its own log index. PublishPartial makes the state
// visible to queries in the middle of such an entry. A query must then see the effects of the calls
// applied so far, and of none of the later calls.
func TestPublishPartial(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("counter.lua", script(t, "counter.lua"))
	inc, before := command.AppendCall(nil, 0, 0, "counter", "inc", nil), r.m.Index()
	var versions []*Version
	r.m.Apply(nextEntry(r.m, inc, inc, inc), &Results{Each: func(int, []byte) { versions = append(versions, r.m.PublishPartial()) }})
	for i, v := range versions {
		got := decodeResult(t, NewQuerier().Query(v, command.AppendQuery(nil, "counter", "get", nil), nil))
		if show(got) != fmt.Sprint(i+1) || got.Index != uint64(before)+uint64(i)+1 {
			t.Errorf("after call %d: %s at index %d; the entry follows index %d", i+1, show(got), got.Index, before)
		}
		v.Release()
	}
}
