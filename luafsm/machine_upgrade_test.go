package luafsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// A leader proposes an upgrade only after a dry run. That must succeed from every version, and
// change nothing.
func TestUpgradeDryRun(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("counter.lua", script(t, "counter.lua"))
	for from := firstVersion; from < MachineVersion; from++ {
		digest, used := r.m.Digest(), r.m.meter.used()
		d := r.m.DryRun(command.AppendUpgrade(nil, MachineVersion), r.clock, nil)
		r.expect(fmt.Sprint("dry run from version ", from), show(decodeResult(t, d)), "")
		if r.m.Version() != from || r.m.Digest() != digest || r.m.meter.used() != used {
			t.Errorf("a dry run from version %d changed the machine", from)
		}
		r.expect("upgrade", r.cmd(command.AppendUpgrade(nil, from+1)), "")
	}
}

// An upgrade command permanently raises the machine version (the version of the state machine's
// behaviour), starting at the command's log index. An upgrade to a version that this binary does
// not support stops the state machine, which would otherwise diverge from the other replicas.
func TestUpgrade(t *testing.T) {
	r := newRigV1(t)
	const next = MachineVersion + 1
	r.m.runs = next
	r.mustDeploy("counter.lua", script(t, "counter.lua"))
	before := r.m.Digest()
	r.expect("to 1", r.cmd(command.AppendUpgrade(nil, 1)), "bad_argument: the machine has version 1 already")
	d := r.m.DryRun(command.AppendUpgrade(nil, 99), r.clock, nil)
	r.expect("dry run", show(decodeResult(t, d)), "closed: luafsm: this program is too old for the cluster's machine version: 99, this program runs "+fmt.Sprint(next))
	if r.m.Err() != nil || r.m.Version() != 1 {
		t.Error("a dry run stopped the machine")
	}
	r.expect("to the next", r.cmd(command.AppendUpgrade(nil, next)), "")
	if r.m.Version() != next || r.m.Digest() == before {
		t.Error("not raised")
	}
	v := r.m.Publish()
	defer v.Release()
	var dump bytes.Buffer
	if err := v.Dump(&dump); err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(bytes.NewReader(dump.Bytes()), Options{}); !errors.Is(err, ErrVersion) {
		t.Errorf("restored by a program that runs less: %v", err)
	}
	at := r.m.Index()
	res := r.apply(command.AppendCall(nil, 0, 0, "counter", "inc", nil), command.AppendUpgrade(nil, next+1), command.AppendCall(nil, 0, 0, "counter", "inc", nil))
	for i, want := range []command.Code{command.CodeOK, command.CodeClosed, command.CodeClosed} {
		if res[i].Code != want {
			t.Errorf("%d: %s", i, show(res[i]))
		}
	}
	if !errors.Is(r.m.Err(), ErrVersion) || r.m.Index() != at {
		t.Errorf("%v at %d, was at %d", r.m.Err(), r.m.Index(), at)
	}
	defer func() {
		if recover() == nil {
			t.Error("the machine goes on")
		}
	}()
	r.m.Apply(raft.Entry{Index: at + 1, Span: 1, Kind: raft.EntryNoop}, &Results{})
}
