package web

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

func TestDryRunOfALongListHasOnlyEdits(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/^{"values":\[\]`, "POST /v1/exec", `{"source":"counter.list = {'a', ('x'):rep(70000)}"}`)
	s.expect(200, `/"path":\["counter","list"\],"edits":\[{"op":"remove","position":1,"value":"a"}\]}`,
		"POST /v1/exec", `{"source":"table.remove(counter.list, 1) return","dry_run":true}`)
	eventually(t, "the memory is free", func() bool { return s.web.previews.held.Load() == 0 })
}

func TestDryRunsTakeTurns(t *testing.T) {
	s := newSite(t, node.Config{})
	turns := s.web.previews.turns
	for range cap(turns) {
		turns <- struct{}{}
	}
	s.expect(503, `/behind other dry runs`, "POST /v1/exec?timeout=10ms", `{"source":"1","dry_run":true}`)
	s.expect(200, `/^{"values":\[1\]`, "POST /v1/exec", `{"source":"1"}`)
	<-turns
	s.expect(422, `/exec:1: no`, "POST /v1/exec", `{"source":"error('no')","dry_run":true}`)
	s.expect(200, `/^{"values":\[1\]`, "POST /v1/exec", `{"source":"1","dry_run":true}`)
}

func TestDryRunKeepsNoTurnWithoutALeader(t *testing.T) {
	memnet.Run(t, "partition", func(t *testing.T) {
		c := cluster.Start(t, 3, nil)
		c.AwaitHealthy()
		s := OfNode(c.Nodes[0], nil)
		s.previews.turns = make(chan struct{}, 1)
		go s.Serve(c.Nodes[0].Web())
		dryRun := func(options string) string {
			body := strings.NewReader(`{"source":"1","dry_run":true}`)
			w := httptest.NewRecorder()
			s.routes().ServeHTTP(w, httptest.NewRequest("POST", "http://127.0.0.1/v1/exec?"+options, body))
			return w.Body.String()
		}
		memnet.Of(t).Drop(func(memnet.Packet) bool { return true })
		time.Sleep(10 * time.Second)
		linearizable := make(chan string)
		go func() { linearizable <- dryRun("timeout=10s") }()
		time.Sleep(time.Second)
		if got := dryRun("timeout=2s&read=stale"); !strings.Contains(got, `"values":[1]`) {
			t.Errorf("stale: got %s, want the result", got)
		}
		if got := <-linearizable; !strings.Contains(got, `"no_leader"`) {
			t.Errorf("linearizable: got %s, want no_leader", got)
		}
	})
}
