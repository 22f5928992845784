package web

import (
	"bufio"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
)

// A batch request has one call per line. With the header "Prefer: order=any", the response to each
// call must be sent as soon as it is ready, even while an earlier call is still running.
func TestLineOvertakesASlowOne(t *testing.T) {
	s := newSite(t, node.Config{})
	source := `local S = object "slow"
function S.query:spin() while true do end end`
	if _, _, err := s.member.Deploy(t.Context(), []client.Script{{Name: "slow.lua", Source: source}}); err != nil {
		t.Fatal(err)
	}
	res := s.request(t.Context(), "POST /v1/calls?timeout=5m", `["slow","spin"]`+"\n"+`["slow","nothing"]`, "Prefer: order=any")
	defer res.Body.Close() // closing the response also stops the endless query
	if line, err := bufio.NewReader(res.Body).ReadString('\n'); !strings.Contains(line, "not_found") || !strings.HasSuffix(line, `,"position":1}`+"\n") {
		t.Errorf("the first line is %s (%v)", line, err)
	}
}
