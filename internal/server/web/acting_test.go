package web

import (
	"bufio"
	"context"
	"io"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// An application can act for one of its end users by naming that user in a request. The
// application's login needs an "as:" permission that matches the name. Otherwise every operation
// must be denied, whatever other permissions the login has.
func TestActingRequiresThePermission(t *testing.T) {
	s := boardSite(t).newUserSite("app", "deploy", "as:shop:*")
	for _, o := range operations {
		if _, err := s.send(o.op, o.payload, "bank:anna"); client.CodeOf(err) != client.CodeDenied {
			t.Errorf("%v %q: %v", o.op, o.payload, err)
		}
	}
	for _, what := range []string{"POST /v1/call/board/take", "GET /v1/call/board/mine?read=stale", "GET /v1/state/board", "GET /v1/mirror/board", "GET /v1/watch?topic=t"} {
		s.expect(403, `/app may not act for 'bank:anna'`, what, "", "Syncsh-As: bank:anna")
	}
	if _, err := s.send(wire.OpQuery, command.AppendSettings(nil), "shop:\x1b[2J"); client.CodeOf(err) != client.CodeBadArgument {
		t.Errorf("a name with a control character: %v", err)
	}
}

func TestActingHeader(t *testing.T) {
	admin := boardSite(t)
	app, root := admin.newUserSite("app", "call:board.take,board.mine", "as:shop:*"), admin.newUserSite("root", "admin")
	const anna = "Syncsh-As: shop:anna"
	app.expect(200, `/"values":\["shop:anna"\]`, "POST /v1/call/board/take?acting=true", "", anna)
	app.expect(200, `/"values":\["app"\]`, "POST /v1/call/board/take", "")
	for _, mode := range []string{"linearizable", "lease", "bounded", "stale"} {
		app.expect(200, `/"values":\["shop:anna"\]`, "GET /v1/call/board/mine?read="+mode, "", anna)
		app.expect(200, `/"values":\["app"\]`, "GET /v1/call/board/mine?read="+mode, "")
	}
	app.expect(200, `/"values":\["shop:zoë\+100% "\]`, "GET /v1/call/board/mine", "", "Syncsh-As: shop:zo%C3%AB+100%25%20")
	root.expect(200, `/"values":\["anybody"\]`, "POST /v1/call/board/take", "", "Syncsh-As: anybody")
	for _, kind := range []string{"", `,"read_only":true`, `,"dry_run":true`} {
		root.expect(200, `/\["anybody"\]`, "POST /v1/exec", `{"source":"return (select(2, caller()))"`+kind+`}`, "Syncsh-As: anybody")
	}

	// Try both a short and a long batch of calls, because the server sends long batches to the
	// cluster over a separate connection, which must also pass on the user's name.
	for _, lines := range []int{2, 5000} {
		_, text := app.ask("POST /v1/calls", strings.Repeat(`["board","take"]`+"\n", lines), anna)
		if n := strings.Count(text, `["shop:anna"]`); n != lines {
			t.Errorf("%d of %d lines acted for the user: %.200s", n, lines, text)
		}
	}

	// The parameter acting=true declares that a request must act for an end user. If that user's
	// name is missing or invalid, the request must fail instead of running as the application's own
	// login.
	app.expect(400, `/requires the header Syncsh-As`, "POST /v1/call/board/take?acting=true", "")
	app.expect(400, `/expected true`, "POST /v1/call/board/take?acting=shop:anna", "")
	for _, name := range []string{"", "shop:100%", "shop:%0A", "shop:%FF", "shop:" + strings.Repeat("a", 252)} {
		app.expect(400, `/invalid Syncsh-As`, "POST /v1/call/board/take", "", "Syncsh-As: "+name)
	}
	twice := httptest.NewRequest("GET", "/", nil)
	twice.Header["Syncsh-As"] = []string{"shop:anna", "shop:ben"}
	if _, err := optionsOf(twice); err == nil {
		t.Error("two names were accepted")
	}

	_, text := app.ask("POST /v1/session", "")
	key := "Idempotency-Key: " + regexp.MustCompile(`\d+`).FindString(text) + ".1"
	_, first := app.ask("POST /v1/call/board/take", "", key, anna)
	app.expect(422, `/"code":"mismatch"`, "POST /v1/call/board/take", "", key, "Syncsh-As: shop:ben")
	app.expect(422, `/"code":"mismatch"`, "POST /v1/call/board/take", "", key)
	app.expect(200, first, "POST /v1/call/board/take", "", key, anna)
}

// The server of "syncsh web" is not part of a node, and relays requests to the cluster through a
// client. It must pass on the user name in the Syncsh-As header.
func TestActingThroughAClient(t *testing.T) {
	s := boardSite(t)
	server := s.serverOfClient()
	server.Secret = "secret"
	defer server.Close()
	r := httptest.NewRequest("POST", "http://127.0.0.1/v1/call/board/take?acting=true", nil)
	r.SetBasicAuth("", server.Secret)
	r.Header.Set("Syncsh-As", "anna")
	w := httptest.NewRecorder()
	server.http.Handler.ServeHTTP(w, r)
	if !strings.Contains(w.Body.String(), `["anna"]`) {
		t.Error(w.Body)
	}
}

func TestChangedPermissions(t *testing.T) {
	admin := boardSite(t)
	root, anna := admin.newUserSite("root", "admin"), admin.newUserSite("anna", "call:counter", "read:board", "as:a")
	permit := func(rights string) { root.expect(204, "", "PUT /v1/users/anna/rights", `{"rights":[`+rights+`]}`) }
	root.expect(404, `/no user`, "PUT /v1/users/ben/rights", `{"rights":["read"]}`)
	root.expect(400, `/expected the user's permissions`, "PUT /v1/users/anna/rights", `{"rights":[]}`)
	anna.expect(200, `/"a"`, "GET /v1/call/board/mine", "", "Syncsh-As: a")
	anna.expect(404, `/no object 'kv', or user anna has no permission for it`, "POST /v1/call/kv/set", `["a",1]`)

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	streams := map[string]io.Reader{}
	for _, what := range []string{"GET /v1/watch/board", "GET /v1/live/board/mine"} {
		response := anna.request(ctx, what, "", "Syncsh-As: a")
		defer response.Body.Close()
		if line, err := bufio.NewReader(response.Body).ReadString('\n'); err != nil || response.StatusCode != 200 {
			t.Fatal(what, line, err)
		}
		streams[what] = response.Body
	}
	permit(`"call:counter,kv,board.mine"`)
	for what, stream := range streams {
		_, err := io.ReadAll(stream)
		if ctx.Err() != nil {
			t.Errorf("%s outlived its permission: %v", what, err)
		}
	}
	anna.expect(403, `/may not read the state`, "GET /v1/watch/board", "")
	anna.expect(403, `/may not act`, "GET /v1/call/board/mine", "", "Syncsh-As: a")
	anna.expect(200, `/"values"`, "POST /v1/call/kv/set", `["a",1]`)

	// Change anna's permissions repeatedly while she makes calls that both the old and the new
	// permissions allow. Each call must succeed and execute exactly once.
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for range 25 {
				anna.expect(200, `/"values"`, "POST /v1/call/counter/inc", "")
			}
		})
	}
	for range 3 {
		permit(`"call:counter"`)
		permit(`"call"`)
	}
	callers.Wait()
	anna.expect(200, `/"values":\[100\]`, "GET /v1/call/counter/get", "")
}

// A method may show a session's id, as the first value of caller(). A key with that number must not reach the
// session in which the HTTP server sends the calls that have no key.
func TestKeysMissTheServersOwnSession(t *testing.T) {
	admin := boardSite(t)
	admin.deploySource("who.lua", "local Who = object 'who'\nfunction Who.replicated:session() return tonumber((caller()), 16) end")
	site := admin.newUserSite("site", "call:who.session", "as:*")
	const call = "POST /v1/call/who/session"
	_, text := site.ask(call, "")
	session := regexp.MustCompile(`\d+`).FindString(text)
	for _, eve := range []sender{byProxy, byBrowser, byServer, forNobody} {
		headers := append(eve("eve"), "Idempotency-Key: "+session+".1000000")
		site.expect(409, `/belongs to another client or user`, call, "", headers...)
		site.expect(200, `/belongs to another client or user`, "POST /v1/calls", `["who","session"]`, headers...)
	}
	site.expect(200, `/"values":\[`+session, call, "")
}

func TestLinesNameTheirUsers(t *testing.T) {
	admin := boardSite(t)
	app, root := admin.newUserSite("app", "call:board.*", "as:shop:*"), admin.newUserSite("root", "admin")
	const lines = `[{"as":"shop:anna"},"board","take"]
["board","take"]
[{"as":"shop:ben"},"board","mine"]
[{"as":"bank:eve"},"board","take"]
[{"as":""},"board","take"]
[{"as":"shop:ben","and":1},"board","take"]`
	app.expect(200, `/^.*\["shop:anna"\].*\n.*\["app"\].*\n.*\["shop:ben"\].*\n.*may not act.*\n.*"status":400.*\n.*"status":400`, "POST /v1/calls?as=lines", lines)
	app.expect(400, `/expected lines`, "POST /v1/calls?as=shop:anna", lines)
	// A line never overrides the header, which a proxy has set.
	app.expect(200, `/^.*\["shop:anna"\].*\n.*\["shop:anna"\].*\n.*meant for the user 'shop:ben'`, "POST /v1/calls?as=lines", lines, "Syncsh-As: shop:anna")
	root.expect(200, `/^{"values":\[\].*\n.*"values":\[1\].*\n{"values":\[\]`, "POST /v1/calls",
		`{"create":"hits","prototype":"counter","as":"anna"}`+"\n"+`[{"as":"anna"},"hits","inc"]`+"\n"+`{"drop":"hits","as":"ben"}`)

	// A long batch takes another connection. Its retry gets the same results.
	key, long := "Idempotency-Key: "+app.session()+".1", strings.Repeat(`[{"as":"shop:anna"},"board","take"]`+"\n"+`[{"as":"shop:ben"},"board","take"]`+"\n", 50)
	_, first := app.ask("POST /v1/calls", long, key)
	if strings.Count(first, `["shop:anna"]`) != 50 || strings.Count(first, `["shop:ben"]`) != 50 {
		t.Errorf("got %.300s", first)
	}
	app.expect(200, first, "POST /v1/calls", long, key)
}
