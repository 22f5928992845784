package command

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

func TestDecode(t *testing.T) {
	scripts, args := []Script{{"a.lua", "return 1"}}, []byte{0x91, 5}
	call := AppendCall(nil, 0, 0, "counter", "inc", args)
	for _, tc := range []struct {
		encoded []byte
		want    Command
	}{
		{call, Command{Kind: Call, Object: "counter", Method: "inc", Args: args}},
		{AppendBy(nil, "anna:1", AppendIn(nil, call, 7, 3, 2)),
			Command{Kind: Call, Session: 7, Serial: 3, In: true, Acked: 2, Login: "anna:1", Object: "counter", Method: "inc", Args: args}},
		{AppendDeploy(nil, 0, 0, scripts), Command{Kind: Deploy, Scripts: scripts}},
		{AppendStartup(nil, "n1", scripts), Command{Kind: Startup, Scripts: scripts, Node: "n1"}},
		{AppendCreate(nil, 0, 0, "b", "a"), Command{Kind: Create, Object: "b", Prototype: "a"}},
		{AppendDrop(nil, 0, 0, "b"), Command{Kind: Drop, Object: "b"}},
		{AppendSetting(nil, 0, 0, "nesting", 9), Command{Kind: Setting, Name: "nesting", Value: 9}},
		{AppendSetUser(nil, 0, 0, "anna", []byte("p"), []byte("n"), []string{"read"}),
			Command{Kind: SetUser, Name: "anna", PublicKey: []byte("p"), NodeKey: []byte("n"), Rights: []string{"read"}}},
		{AppendTimers(nil, DiscardTimers, 4), Command{Kind: Timers, Action: DiscardTimers, Timer: 4}},
		{AppendTick(nil), Command{Kind: Tick}},
		{AppendOpen(nil), Command{Kind: Open}},
		{AppendUpgrade(nil, 2), Command{Kind: Upgrade, Version: 2}},
		{AppendDemoted(nil, 5, true), Command{Kind: Demoted, Member: 5, Demoted: true}},
	} {
		if got, err := Decode(tc.encoded); err != nil || !reflect.DeepEqual(got, tc.want) {
			t.Errorf("Decode(%x) = %+v, %v; want %+v", tc.encoded, got, err, tc.want)
		}
		// The check below truncates or extends the command, and expects Decode to fail. Skip it for
		// calls, because Decode leaves a call's arguments for the state machine to validate.
		if tc.want.Kind == Call {
			continue
		}
		for _, bad := range [][]byte{tc.encoded[:len(tc.encoded)-1], append(slices.Clone(tc.encoded), 0)} {
			if _, err := Decode(bad); err == nil {
				t.Errorf("Decode(%x) succeeded", bad)
			}
		}
	}
}

func TestBatchCommands(t *testing.T) {
	commands := [][]byte{AppendTick(nil), AppendDrop(nil, 0, 0, "a")}
	data := AppendBatch(nil, BatchHead{Clock: 5, Seed: 6}, commands...)
	for _, tc := range []struct {
		data []byte
		want int
		err  error
	}{
		{data, 2, nil},
		{data[:len(data)-1], 1, codec.ErrTruncated},
		{append(slices.Clone(data), 0), 2, codec.ErrTrailing},
	} {
		b, err := ReadBatch(tc.data, 2)
		if err != nil || b.BatchHead != (BatchHead{5, 6, 2}) {
			t.Fatalf("ReadBatch(%x) = %+v, %v", tc.data, b, err)
		}
		var got [][]byte
		for _, cmd := range b.Commands() {
			got = append(got, cmd)
		}
		if !slices.EqualFunc(got, commands[:tc.want], bytes.Equal) || !errors.Is(b.Err(), tc.err) {
			t.Errorf("batch %x: commands %x, %v; want %d, %v", tc.data, got, b.Err(), tc.want, tc.err)
		}
	}
	b, err := ReadBatch(data, 3)
	if err == nil {
		t.Error("a batch of 2 commands was accepted for 3 indexes")
	}
	for range b.Commands() {
		t.Error("a rejected batch yields commands")
	}
}

// "syncsh rehearse" replays and decodes millions of logged calls, so decoding a valid call must not
// construct error values along the way.
func TestDecodeCallIsCheap(t *testing.T) {
	cmd := AppendCall(nil, 1, 2, "counter", "inc", nil)
	if n := testing.AllocsPerRun(100, func() { Decode(cmd) }); n > 3 {
		t.Errorf("%v allocations, want the decoder and two names", n)
	}
}
