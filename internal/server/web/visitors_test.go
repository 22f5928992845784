package web

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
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

func TestStreamsBelongToTheirVisitor(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const mine = "/v1/live/board/mine"
	for _, c := range []struct{ opener, ann, eve string }{
		{visiting("ann"), visiting("ann"), visiting("eve")},
		{"Syncsh-As: ann", "Syncsh-As: ann", "Syncsh-As: eve"},
		{"Accept: */*", "Syncsh-As: ann", visiting("eve")}, // an application's server shares the proxy's login
	} {
		sh := site.openSharedStream(ctx, c.opener)
		defer sh.body.Close()
		site.expect(204, "", sh.addItemRequest(1, mine), "", c.ann)
		site.expect(421, `/no such stream`, "DELETE /v1/stream/"+sh.id+"/1", "", c.eve)
		site.expect(421, `/no such stream`, "DELETE /v1/stream/"+sh.id+"/1", "", "Syncsh-As: eve")
		site.expect(421, `/no such stream`, "DELETE /v1/stream/"+sh.id+"/2", "", "Syncsh-As: eve")
		site.expect(421, `/no such stream`, sh.addItemRequest(2, mine), "", c.eve)
		site.expect(404, `/no such stream`, "POST /v1/sync/"+sh.id+"?index=1", "", c.eve)
		site.expect(204, "", sh.addItemRequest(2, mine), "", c.ann)
		site.expect(204, "", "DELETE /v1/stream/"+sh.id+"/1", "", c.ann)
	}
}

// A visitor's stream lasts only while requests show that the visitor is still logged in.
func TestVisitorsStreamsHaveLeases(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	for _, c := range []struct {
		what, as, other string
		leased          bool
	}{
		{"GET /v1/live/board/mine", visiting("ann"), "Accept: */*", true},
		{"GET /v1/stream", "Syncsh-As: ann", "Accept: */*", true},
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
			site.expect(404, `/no such stream`, renew, "")
			renewed := time.Now()
			for range 3 { // on a busy host, the lease may expire meanwhile
				sleep(ctx, time.Second/2)
				sent := time.Now()
				if status, _ := site.ask(renew, "", c.as); status == 204 && time.Since(renewed) < 2*time.Second {
					renewed = sent
				}
			}
			if _, err := io.ReadAll(response.Body); ctx.Err() != nil || time.Since(renewed) < 1900*time.Millisecond {
				t.Errorf("%+v: the stream ended %v after its renewal: %v", c, time.Since(renewed), err)
			}
		})
	}
}

// Without the permission to read events, a visitor can't see when a topic has them, except for the
// topics of the helpers for locks and queues.
func TestVisitorsFollowOnlyHelpersSignals(t *testing.T) {
	site := boardSite(t).newUserSite("site", "call:board.*", "as:*")
	for topic, want := range map[string]int{"mail:ann": 403, "ready": 200, "acquired": 200} {
		if status, _ := site.warningsOf("GET /v1/watch?from=0&topic="+topic, "", "Prefer: signals", "Syncsh-As: eve"); status != want {
			t.Errorf("%s: got %d, want %d", topic, status, want)
		}
	}
}
