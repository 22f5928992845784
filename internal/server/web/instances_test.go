package web

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

func TestInstances(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(204, ``, "PUT /v1/objects/hits", `{"prototype":"counter"}`)
	s.expect(200, `/^{"values":\[1\]`, "POST /v1/call/hits/inc", "")
	s.expect(404, `/nothing`, "PUT /v1/objects/other", `{"prototype":"nothing"}`)
	for _, body := range []string{``, `[]`, `{"prototype":1}`, `{"prototype":"counter","state":{}}`} {
		s.expect(400, `/bad_argument`, "PUT /v1/objects/other", body)
	}

	session := s.session()
	key := "Idempotency-Key: " + session + ".1"
	lines := `{"create":"a","prototype":"kv"}` + "\n" + `{"drop":"hits"}` + "\n" + `{"create":"b"}`
	// Send the batch twice with the same key. The retry gets the first results.
	for range 2 {
		s.expect(200, `/^({"values":\[\].*\n){2}.*bad_argument.*$`, "POST /v1/calls", lines, key)
	}
	s.expect(200, `/values`, "GET /v1/call/a/keys", "")
	s.expect(404, `/no object`, "GET /v1/call/hits/get", "")
	s.expect(200, `/applies only to queries`, "POST /v1/calls?read=linearizable", `{"drop":"a"}`)
}

// A retry with the same idempotency key must count as the same request even if its JSON is written
// differently, for example with the named arguments or the object keys in another order.
func TestRetryInAnotherOrder(t *testing.T) {
	s := newSite(t, node.Config{})
	session := s.session()
	key := "Idempotency-Key: " + session + ".1"
	for _, body := range []string{`{"key":"k","value":{"a":1,"b":2,"c":3}}`, `{"value":{"c":3,"b":2,"a":1.0},"key":"k"}`, `["k",{"b":2,"c":3,"a":1}]`} {
		s.expect(200, `/^{"values":\[null\]`, "POST /v1/call/kv/set", body, key)
	}
	s.expect(422, `/mismatch`, "POST /v1/call/kv/set", `["k",{"a":2}]`, key)
}
