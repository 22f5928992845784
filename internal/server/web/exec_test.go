package web

import (
	"reflect"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
)

func TestExecRoute(t *testing.T) {
	s := newSite(t, node.Config{})
	const add = `"source":"counter.value = counter.value + ... return counter.value","args":[5]`
	s.expect(200, `/^{"values":\[5\],"index":\d+,"changes":\[{"path":\["counter","value"\],"old":0,"new":5}\],"changes_left_out":0,"events":\[\],"timers":\[\]`,
		"POST /v1/exec", `{`+add+`,"dry_run":true}`)
	key := "Idempotency-Key: " + s.session() + ".1"
	// Send the request twice with the same key. The retry gets the first result.
	for range 2 {
		s.expect(200, `/^{"values":\[5\]`, "POST /v1/exec", `{`+add+`}`, key)
	}
	s.expect(200, `/^{"values":\[5\]`, "POST /v1/exec?read=stale", `{"source":"return counter.value","read_only":true}`)
	s.expect(200, `/^{"values":\[5\]`, "POST /v1/exec", `{"source":"counter:get()"}`)
	s.expect(422, `/can't change state`, "POST /v1/exec", `{`+add+`,"read_only":true}`)
	s.expect(422, `/exec:1: no`, "POST /v1/exec", `{"source":"error('no')","dry_run":true}`)
	for _, body := range []string{``, `[]`, `{"source":1}`, `{` + add + `,"dryrun":true}`, `{` + add + `,"dry_run":"true"}`, `{` + add + `,"dry_run":true,"read_only":true}`} {
		s.expect(400, `/bad_argument`, "POST /v1/exec", body)
	}
	s.expect(400, `/requires read_only`, "POST /v1/exec?read=stale", `{`+add+`}`)
	s.expect(200, `/^{"values":\[5\]`, "GET /v1/call/counter/get", "")
}

func TestDryRunListsEdits(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/^{"values":\[\]`, "POST /v1/exec", `{"source":"counter.list = {'a', 'b', 'c'}"}`)
	s.expect(200, `/"old":\["a","b","c"\],"new":\["x","a","c"\],"edits":\[{"op":"insert","position":1,"value":"x"},{"op":"remove","position":2,"value":"b"}\]}`,
		"POST /v1/exec", `{"source":"table.remove(counter.list, 2) table.insert(counter.list, 1, 'x')","dry_run":true}`)
}

func TestExecThroughGoClient(t *testing.T) {
	c, ctx := newSecuredSite(t).member, t.Context()
	_, _, err := c.Deploy(ctx, []client.Script{{Name: "log.lua", Source: `local Log = object "log"
function Log.replicated:note(text) self.last = text emit("noted", text) after(60, "note", "later") end`}})
	if err != nil {
		t.Fatal(err)
	}
	const source = `log:note(...) return log.last`
	p, err := c.ExecLuaDryRun(ctx, source, "a")
	if err != nil || len(p.Timers) != 1 {
		t.Fatal(p, err)
	}
	want := client.Preview{
		Values:  []any{"a"},
		Changes: []client.PreviewChange{{Path: []any{"log", "last"}, New: "a"}},
		Events:  []client.PreviewEvent{{Object: "log", Topic: "noted", Values: []any{"a"}}},
		Timers:  []client.PreviewTimer{{Object: "log", Method: "note", Args: []any{"later"}, Due: p.Timers[0].Due}},
	}
	if !reflect.DeepEqual(p, want) {
		t.Errorf("got %+v, want %+v", p, want)
	}
	if _, err := c.ExecLuaDryRun(ctx, `error("no")`); client.CodeOf(err) != client.CodeScript {
		t.Errorf("a failing dry run: %v", err)
	}
	if got, err := c.ExecLua(ctx, source, "b"); err != nil || got[0] != "b" {
		t.Errorf("exec: %v, %v", got, err)
	}
	if got, err := c.ExecLuaReadOnly(ctx, `log.last`); err != nil || got[0] != "b" {
		t.Errorf("read-only: %v, %v", got, err)
	}
}
