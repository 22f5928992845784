package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// expectLines sends a batch of calls and checks the response. The elements of pairs alternate
// between a request line and the text that its response line must contain.
func (s *site) expectLines(path string, pairs []string, headers ...string) {
	s.t.Helper()
	var body strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		fmt.Fprintln(&body, pairs[i])
	}
	status, text := s.ask("POST "+path, body.String(), headers...)
	lines := strings.Split(text, "\n")
	if status != 200 || len(lines) != len(pairs)/2 {
		s.t.Fatalf("%s: status %d with %d lines: %.300s", path, status, len(lines), text)
	}
	for i, line := range lines {
		if !strings.Contains(line, pairs[2*i+1]) {
			s.t.Fatalf("%s, line %d: %s returned %s, want %s", path, i+1, pairs[2*i], line, pairs[2*i+1])
		}
	}
}

// A batch request has one call per line. A query in a batch must see the writes of all earlier
// lines, and of no later line. That must also hold if the request has an idempotency key.
func TestBatchRunsInOrder(t *testing.T) {
	s := newSite(t, node.Config{})
	value := 0
	makeLines := func(rounds int) (pairs []string) {
		for range rounds {
			value += 2
			pairs = append(pairs,
				`["counter","inc"]`, fmt.Sprintf("[%d]", value-1),
				`["counter","inc"]`, fmt.Sprintf("[%d]", value),
				`["counter","nope"]`, "not_found",
				`["counter","get"]`, fmt.Sprintf("[%d]", value),
				`["counter","get"]`, fmt.Sprintf("[%d]", value))
		}
		return pairs
	}
	s.expectLines("/v1/calls", makeLines(1))
	// This batch has more lines than the server keeps in flight at once (linesMax).
	s.expectLines("/v1/calls", makeLines(linesMax/4))
	s.expectLines("/v1/calls", makeLines(20), "Idempotency-Key: "+s.session()+".1")
}

// A call in a batch must see the objects that earlier lines of the batch created, and must not see
// the objects that earlier lines dropped.
func TestBatchSeesItsOwnObjects(t *testing.T) {
	s := newSite(t, node.Config{})
	var pairs []string
	for range 5 {
		pairs = append(pairs,
			`["x","get"]`, "not_found",
			`{"create":"x","prototype":"counter"}`, "values",
			`["x","inc",5]`, "[5]",
			`["x","get"]`, "[5]",
			`{"drop":"x"}`, "values",
			` {"create":"x","prototype":"kv"}`, "values",
			`["x","len"]`, "[0]",
			`{"drop":"x"}`, "values")
	}
	s.expectLines("/v1/calls", pairs)
}

// Once a call in a batch request has timed out, the calls that have not started yet must fail
// without being executed.
func TestBatchStopsAfterATimeout(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/report`, "PUT /v1/scripts/spin.lua", "local S = object 'spin'\nfunction S.query:loop() while true do end end\nfunction S.query:zero() return 0 end")
	s.expect(200, `/\[0\]`, "GET /v1/call/spin/zero", "") // makes the server cache the methods of spin
	_, text := s.ask("POST /v1/calls?timeout=50ms", `["spin","loop"]`+"\n"+`["counter","inc"]`+"\n"+`["counter","get"]`+"\n"+`["counter","inc"]`)
	if strings.Contains(text, "values") {
		t.Errorf("a line ran after the timeout: %s", text)
	}
	s.expect(200, `/\[0\]`, "GET /v1/call/counter/get", "")
}
