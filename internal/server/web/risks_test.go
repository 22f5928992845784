package web

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

func TestRiskStopsDeploy(t *testing.T) {
	s := newSite(t, node.Config{})
	const typo = "local B = object 'bank' function B.query:get() return amuont end"
	s.expect(400, `/risk: bank.lua:1:.*\[unknown-name\].*\?ignore=unknown-name`, "PUT /v1/scripts/bank.lua", typo)
	s.expect(400, `/\[unknown-name\]`, "POST /v1/scripts?ignore=no-migrate", `{"bank.lua":"`+typo+`"}`)
	s.expect(404, `/no object`, "GET /v1/call/bank/get", "")
	s.expect(200, `/bank: new`, "PUT /v1/scripts/bank.lua?ignore=no-migrate,unknown-name", typo)
}

func TestRiskStopsDrop(t *testing.T) {
	s := newSite(t, node.Config{})
	deployBoth := func() {
		s.expect(200, `/report`, "POST /v1/scripts", `{"a.lua":"local A = object 'a' function A.query:get() return 1 end",`+
			`"b.lua":"local B = object 'b' function B.query:get() return a:get() end"}`)
	}
	deployBoth()
	s.expect(400, `/\[object-in-use\]`, "DELETE /v1/objects/a", "")
	s.expectLines("/v1/calls", []string{`{"drop":"a"}`, `[object-in-use]`, `["b","get"]`, `"values":[1]`})

	// Once an earlier line has dropped its user, the object is not in use.
	s.expectLines("/v1/calls", []string{`{"drop":"b"}`, `"index"`, `{"drop":"a"}`, `"index"`})

	deployBoth()
	s.expectLines("/v1/calls?ignore=object-in-use", []string{`{"drop":"a"}`, `"index"`})
	deployBoth()
	s.expect(204, ``, "DELETE /v1/objects/a?ignore=object-in-use", "")

	// The retry of a drop gets its first result, although its dry run finds no object.
	key := "Idempotency-Key: " + s.session() + ".1"
	for range 2 {
		s.expect(204, ``, "DELETE /v1/objects/b", "", key)
	}
}
