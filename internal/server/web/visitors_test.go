package web

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/sleep"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// visiting returns the header that a proxy sets for a visitor.
func visiting(name string) string { return `Syncsh-As: %proxy "` + name + `"` }

func TestProxyNamesVisitorsVerbatim(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:board.*", "as:v:*")
	for _, name := range []string{"v:ann", "v:jörg", "v:idp|4711", "v:a%6En", "v:ann ", `v:"ann"`} {
		site.expect(200, fmt.Sprintf(`/"values":\[\Q%q\E\]`, name), "GET /v1/call/board/mine", "", visiting(name))
	}
	site.expect(403, `/has not named a visitor`, "GET /v1/call/board/mine", "", visiting("v:"))
	site.expect(400, `/invalid Syncsh-As`, "GET /v1/call/board/mine", "", `Syncsh-As: %proxy v:ann`)
}

func TestVisitorsOnlyUseObjects(t *testing.T) {
	root := boardSite(t).newUserSite("root", "admin")
	for _, what := range []string{"GET /v1/status", "GET /v1/members", "GET /metrics", "GET /v1/objects", "GET /v1/users", "POST /v1/exec", "DELETE /v1/objects/kv", "PUT /v1/scripts/a.lua"} {
		root.expect(403, `/may only use objects`, what, "", visiting("ann"))
	}
	root.expect(200, `/^.*may only use objects.*\n{"values"`, "POST /v1/calls", `{"drop":"kv"}`+"\n"+`["kv","len"]`, visiting("ann"))
}

// For a visitor, the permission call covers only methods, because the state has everybody's data.
func TestVisitorsReadOnlyWithRead(t *testing.T) {
	admin := boardSite(t)
	site := admin.newUserSite("site", "call:board", "read:counter", "as:*")
	site.expect(200, `/"values":\["ann"\]`, "POST /v1/call/board/take", "", visiting("ann"))
	site.expect(200, `/"values":\["ann"\]`, "GET /v1/call/board/mine", "", visiting("ann"))
	for _, what := range []string{"GET /v1/state/board", "GET /v1/state/board/note", "GET /v1/watch/board", "GET /v1/mirror/board"} {
		site.expect(403, `/requires read:board`, what, "", visiting("ann"))
	}
	site.expect(200, `/"value"`, "GET /v1/state/counter", "", visiting("ann"))
	site.expect(200, `/SECRET STATE`, "GET /v1/state/board/note", "")
	admin.newUserSite("caller", "call", "as:*").expect(403, `/requires read:OBJECT`, "GET /v1/watch?topic=*", "", visiting("ann"))
	admin.newUserSite("reader", "call:board", "read:board", "as:*").expect(200, `/SECRET STATE`, "GET /v1/state/board/note", "", visiting("ann"))
}

// A request that is meant for one user has no effect if the proxy names another, and its response
// says who that is.
func TestExpectedUser(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:counter", "as:*")
	const inc, forAnn = "POST /v1/call/counter/inc", "If-Acting-For: v%3Aann"
	site.expect(403, `/meant for the user 'v:ann', but the request acts for 'v:bob'.*"happened":false`, inc, "", forAnn, visiting("v:bob"))
	site.expect(403, `/meant for the user 'v:ann'`, inc, "", forAnn)
	site.expect(403, `/meant for the user ''`, inc, "", `If-Acting-For: ""`, visiting("v:bob"))
	// The client has named a user too, which the proxy has replaced.
	site.expect(400, `/has replaced`, inc+"?acting=true", "", visiting("v:bob"))
	site.expect(400, `/has replaced`, inc+"?acting=true&acting=true", "", "Syncsh-As: v:bob")
	site.expect(200, `/"values":\[1\]`, inc+"?acting=true&acting=true", "", forAnn, "Syncsh-As: v:ann")
	site.expect(200, `/"values":\[2\]`, inc+"?acting=true", "", forAnn, visiting("v:ann"))

	response := site.request(t.Context(), inc, "", forAnn, visiting("v:jörg 1%"))
	defer response.Body.Close()
	if got := response.Header.Get(actingHeader); got != "v:j%C3%B6rg%201%25" {
		t.Errorf("the response names %q", got)
	}
}

// A sender returns the headers with which one kind of client acts for a user.
type sender func(name string) []string

func byServer(name string) []string { return []string{"Syncsh-As: " + name} }
func byProxy(name string) []string  { return []string{visiting(name)} }

// byBrowser is a page behind a proxy that uses the ordinary form of the header.
func byBrowser(name string) []string { return append(byServer(name), "Sec-Fetch-Site: same-origin") }

// forNobody is a server that sends no name.
func forNobody(string) []string { return nil }

// One sender opens a shared stream for ann, and another tries to use it for eve. An application's
// server may do that. A visitor's stream stays theirs, and no visitor gets another user's.
func TestWhoMayUseAStream(t *testing.T) {
	effort.Long(t)
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	for name, c := range map[string]struct {
		ann, eve sender
		allowed  bool
	}{
		"server, server":   {byServer, byServer, true},
		"server, browser":  {byServer, byBrowser, false},
		"server, proxy":    {byServer, byProxy, false},
		"nobody, server":   {forNobody, byServer, true},
		"nobody, browser":  {forNobody, byBrowser, true},
		"nobody, proxy":    {forNobody, byProxy, false},
		"browser, server":  {byBrowser, byServer, false},
		"browser, browser": {byBrowser, byBrowser, false},
		"browser, proxy":   {byBrowser, byProxy, false},
		"proxy, server":    {byProxy, byServer, false},
		"proxy, browser":   {byProxy, byBrowser, false},
		"proxy, proxy":     {byProxy, byProxy, false},
	} {
		t.Run(name, func(t *testing.T) {
			ann, eve := c.ann("ann"), c.eve("eve")
			sh := site.openSharedStream(t.Context(), ann...)
			defer sh.body.Close()
			check := func(what string, refusal int) {
				t.Helper()
				want := refusal
				if c.allowed {
					want = 204
				}
				if status, body := site.ask(what, "", eve...); status != want {
					t.Errorf("%s: got %d %s, want %d", what, status, body, want)
				}
			}
			const mine = "/v1/live/board/mine"
			site.expect(204, "", sh.addItemRequest(1, mine), "", ann...)
			check(sh.addItemRequest(2, mine), 421)
			check("POST /v1/sync/"+sh.id+"?index=1", 404)
			check("DELETE /v1/stream/"+sh.id+"/1", 421)
			check("DELETE /v1/stream/"+sh.id+"/3", 421) // it is yet to arrive
			site.expect(204, "", sh.addItemRequest(4, mine), "", ann...)
			site.expect(204, "", "DELETE /v1/stream/"+sh.id+"/4", "", ann...)
		})
	}
}

// On a stream that was opened for nobody, each item is protected like a stream of its own.
func TestItemsBelongToTheirVisitor(t *testing.T) {
	admin := boardSite(t)
	site := admin.newUserSite("site", "call:board.*", "as:*")
	sh := site.openSharedStream(t.Context())
	defer sh.body.Close()
	site.expect(204, "", sh.addItemRequest(1, "/v1/live/board/mine"), "", byBrowser("ann")...)
	site.expect(204, "", sh.addItemRequest(2, "/v1/live/board/mine"), "", byServer("ann")...)
	first, second := "DELETE /v1/stream/"+sh.id+"/1", "DELETE /v1/stream/"+sh.id+"/2"

	site.expect(421, `/no such stream`, first, "", byServer("eve")...)
	site.expect(421, `/no such stream`, second, "", byBrowser("eve")...)
	admin.newUserSite("other", "call:board.*", "as:*").expect(421, `/no such stream`, second, "", byServer("ann")...)
	site.expect(204, "", first, "", byBrowser("ann")...)
	site.expect(204, "", second, "", byServer("eve")...)
}

// A visitor's session refuses every other name, whoever sends it.
func TestSessionsBelongToTheirVisitor(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	const take = "POST /v1/call/board/take"
	for _, ann := range []sender{byProxy, byBrowser} {
		session := site.session(ann("ann")...)
		for _, eve := range []sender{byProxy, byBrowser, byServer, forNobody} {
			site.expect(409, `/belongs to another client or user`, take, "", append(eve("eve"), "Idempotency-Key: "+session+".1000")...)
		}
		site.expect(200, `/"values":\["ann"\]`, take, "", append(ann("ann"), "Idempotency-Key: "+session+".1")...)
	}
}

// An application's server sends the current user's name with every request, even the one that opens
// its session. The session serves its other users too, but never shows one the result of another.
func TestServersSessionServesAllItsUsers(t *testing.T) {
	admin := boardSite(t)
	app := admin.newUserSite("app", "call:board.take", "as:shop:*")
	const take = "POST /v1/call/board/take"
	key := "Idempotency-Key: " + app.session("Syncsh-As: shop:ann")
	app.expect(200, `/"values":\["shop:ann"\]`, take, "", key+".1", "Syncsh-As: shop:ann")
	app.expect(422, `/"code":"mismatch"`, take, "", key+".1", "Syncsh-As: shop:bob")
	app.expect(200, `/"values":\["shop:bob"\]`, take, "", key+".2", "Syncsh-As: shop:bob")
	app.expect(200, `/"values":\["app"\]`, take, "", key+".3")

	app.expect(403, `/may not act for 'bank:eve'`, "POST /v1/session", "", "Syncsh-As: bank:eve")
	app.expect(403, `/may not act for 'bank:eve'`, take, "", key+".4", "Syncsh-As: bank:eve")
	admin.newUserSite("other", "call", "as:*").expect(403, `/of another login`, take, "", key+".5", "Syncsh-As: shop:ann")
}

// A visitor's stream lasts only while requests show that the visitor is still logged in.
func TestVisitorsStreamsHaveLeases(t *testing.T) {
	effort.Long(t)
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	for _, c := range []struct {
		what, as, other string
		leased          bool
	}{
		{"GET /v1/live/board/mine", visiting("ann"), "Accept: */*", true},
		{"GET /v1/stream", visiting("ann"), "Accept: */*", true},
		{"GET /v1/stream", "Syncsh-As: ann", "Sec-Fetch-Site: same-origin", true},
		{"GET /v1/stream", "Syncsh-As: ann", "Sec-Fetch-Mode: cors", false}, // as from Node's fetch
		{"GET /v1/live/board/mine", "Syncsh-As: ann", "Sec-Fetch-Site: same-origin", true},
		{"GET /v1/live/board/mine", "Syncsh-As: ann", "Accept: */*", false},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			response := site.request(ctx, c.what, "", c.as, c.other, "Prefer: lease=2")
			defer response.Body.Close()
			id, leased := strings.CutPrefix(response.Header.Get(leaseHeader), "2 ")
			if leased != c.leased {
				t.Fatalf("%+v: got the lease %q", c, id)
			}
			if !leased {
				return
			}
			renew := "POST /v1/sync/" + id + "?index=0"
			site.expect(404, `/no such stream`, renew, "", visiting("eve"))
			site.expect(404, `/no such stream`, renew, "", "Syncsh-As: eve")
			site.expect(404, `/no such stream`, renew, "")
			renewed := time.Now()
			for range 3 { // on a busy host, the lease may expire meanwhile
				sleep.For(ctx, time.Second/2)
				sent := time.Now()
				if status, _ := site.ask(renew, "", c.as); status == 204 && time.Since(renewed) < 2*time.Second {
					renewed = sent
				}
			}
			_, err := io.ReadAll(response.Body)
			if ctx.Err() != nil || time.Since(renewed) < 1900*time.Millisecond {
				t.Errorf("%+v: the stream ended %v after its renewal: %v", c, time.Since(renewed), err)
			}
		})
	}
}

// Without the permission to read events, a visitor can't see when a topic has them, except for the
// topics of the helpers for locks and queues. An application's server can.
func TestVisitorsFollowOnlyHelpersSignals(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	for _, c := range []struct {
		headers []string
		own     int // the status for a topic of the application
	}{{byProxy("eve"), 403}, {byBrowser("eve"), 403}, {byServer("eve"), 200}} {
		for topic, want := range map[string]int{"mail:ann": c.own, "ready": 200, "ready-for:k": 200, "ready:ann": c.own, "acquired": 200} {
			if status, _ := site.warningsOf("GET /v1/watch?from=0&topic="+topic, "", append(c.headers, "Prefer: signals")...); status != want {
				t.Errorf("%s with %q: got %d, want %d", topic, c.headers, status, want)
			}
		}
	}
}
