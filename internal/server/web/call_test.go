package web

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// A field that a request leaves out must not delete the key, even if a later argument follows it.
func TestOmittedValueDeletesNoKey(t *testing.T) {
	s := newSite(t, node.Config{})
	for _, c := range []struct{ method, omitted, spelled string }{
		{"set", `["a"]`, `["a",null]`},
		{"set", `{"key":"a"}`, `{"key":"a","value":null}`},
		{"put", `{"key":"a","ttl":60}`, `{"key":"a","value":null,"ttl":60}`},
		{"swap", `{"key":"a","expected":5}`, `{"key":"a","expected":5,"value":null}`},
		{"put_if", `{"key":"a","expected":5,"ttl":60}`, `["a",5,null,60]`},
	} {
		s.expect(200, `/values`, "POST /v1/call/kv/set", `["a",5]`)
		s.expect(400, `/value is missing`, "POST /v1/call/kv/"+c.method, c.omitted)
		s.expect(200, `/"values":\[5\]`, "GET /v1/call/kv/get/a", "")
		s.expect(200, `/values`, "POST /v1/call/kv/"+c.method, c.spelled)
		s.expect(200, `/"values":\[null\]`, "GET /v1/call/kv/get/a", "")
	}
}
