package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// annotatedScript returns a script with an object and many classes, whose annotations are much larger once parsed.
func annotatedScript(name string, classes int) string {
	var b strings.Builder
	for class := range classes {
		fmt.Fprintf(&b, "---@class %s%d\n", name, class)
		for field := range 12 {
			fmt.Fprintf(&b, "---@field f%d \"a\"|\"b\"|integer\n", field)
		}
	}
	fmt.Fprintf(&b, "\nlocal O = object %q\n---@param x %[1]s0\nfunction O.query:echo(x) return x end\n", name)
	return b.String()
}

// A node refuses an OpenAPI document before it parses more annotations than it has memory for, and names
// the command that builds one elsewhere.
func TestOpenAPIWithinTheBudget(t *testing.T) {
	s := newSite(t, node.Config{Memory: 128 << 20})
	s.expect(200, "/counter/inc", "GET /v1/openapi.json", "")
	for _, name := range []string{"a", "b", "c"} {
		if status, text := s.ask("PUT /v1/scripts/"+name+".lua", annotatedScript(name, 400)); status != 200 {
			t.Fatalf("deploy: %d %.300s", status, text)
		}
	}
	if status, text := s.ask("GET /v1/openapi.json", ""); status == 200 || !strings.Contains(text, "annotations takes more than") || !strings.Contains(text, "syncsh generate openapi") {
		t.Errorf("got %d %.200s, want a refusal that names the command", status, text)
	}
	if held := s.node.QueryMemory().Load(); held != 0 {
		t.Errorf("%d bytes of query memory are still held", held)
	}
	s.expect(200, `/"values":\[1\]`, "POST /v1/call/counter/inc", "")
}
