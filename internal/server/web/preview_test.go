package web

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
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
