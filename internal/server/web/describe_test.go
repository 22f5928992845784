package web

import (
	"fmt"
	"strings"
	"testing"
)

// An instance is an object that was created from another object, its prototype. If there are many
// instances, the server's cached list of objects omits some, and the server must look those up when
// they are called. That must work even if the caller may not read the prototype.
func TestUnlistedInstances(t *testing.T) {
	s := newSecuredSite(t)
	owner, anna := s.newUserSite("owner", "deploy"), s.newUserSite("anna", "call:z*")
	owner.expect(200, "/typed", "PUT /v1/scripts/typed.lua", `local T = object "typed"
		---@alias Names string[]
		---@return Names
		function T.query:names() return {} end`)
	var lines strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&lines, `{"create":"a%d","prototype":"counter"}`+"\n", i)
	}
	lines.WriteString(`{"create":"z1","prototype":"counter"}` + "\n" + `{"create":"z2","prototype":"typed"}`)
	if status, text := owner.ask("POST /v1/calls", lines.String()); status != 200 || strings.Contains(text, "code") {
		t.Fatalf("%d %.300s", status, text)
	}
	anna.expect(200, `/"values":\[1\]`, "POST /v1/call/z1/inc", "")
	// The method returns an empty table. The response has [] instead of {} only if the server has
	// found the method's return type, Names, in the prototype's script.
	anna.expect(200, `/"values":\[\[\]\]`, "GET /v1/call/z2/names", "")
	anna.expect(404, `/no object 'a999'`, "POST /v1/call/a999/inc", "")
	owner.expect(200, `/(?s)\[1\].*not_found.*\[2\]`, "POST /v1/calls", `["a999","inc"]`+"\n"+`["zz","inc"]`+"\n"+`["z1","inc"]`)

	owner.ask("POST /v1/calls", `{"drop":"z1"}`+"\n"+`{"create":"z1","prototype":"typed"}`)
	anna.expect(404, `/no method 'inc' in z1`, "POST /v1/call/z1/inc", "")
	owner.expect(200, `/"values":\[\[\]\]`, "POST /v1/calls", `["z1","names"]`)
	owner.expect(200, `/"a999"`, "GET /v1/objects", "")
}
