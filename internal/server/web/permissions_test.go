package web

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
)

// testUsers lists the users that the tests log in as, one for each kind of permission. Each user's
// name is a single letter, so the tables below can write a set of users as a string, such as "DA".
var testUsers = []struct {
	letter     rune
	permission string
}{
	{'x', "call:counter"}, // a permission on an object other than board
	{'q', "read:board.mine"},
	{'m', "call:board.take,board.mine"},
	{'r', "read:board"},
	{'c', "call:bo*"},
	{'y', "call:@counter"}, // a prototype other than board's
	{'s', "read:@board.mine"},
	{'t', "call:@board.take,@board.mine"},
	{'p', "read:@board"},
	{'P', "call:@board"},
	{'R', "read"},
	{'C', "call"},
	{'D', "deploy"},
	{'A', "admin"},
}

const (
	anyone       = "xyqmrcstpPRCDA"
	methodUsers  = "qmrcstpPRCDA"
	boardReaders = "rcpPRCDA"
	allReaders   = "RCDA"
)

// secrets maps each confidential string to the letters of the users whose responses may contain it.
var secrets = map[string]string{"hidden_tenant": allReaders, "SECRET STATE": boardReaders}

var key32 = make([]byte, 32)

// operations lists sample requests for the binary protocol. The field "allowed" is the set of users
// who may send the request, written with one letter per user (see testUsers).
var operations = []struct {
	op      wire.Op
	payload []byte
	allowed string
}{
	{wire.OpPropose, command.AppendCall(nil, 0, 0, "board", "take", nil), "mctPCDA"},
	{wire.OpPropose, command.AppendCall(nil, 0, 0, "board", "reset", nil), "cPCDA"},
	{wire.OpPropose, command.AppendOpen(nil), "xymctPCDA"},
	{wire.OpPropose, command.AppendCreate(nil, 0, 0, "new", "none"), "DA"},
	{wire.OpPropose, command.AppendDrop(nil, 0, 0, "none"), "DA"},
	{wire.OpPropose, command.AppendDropAll(nil, []string{"none"}), "DA"},
	{wire.OpPropose, command.AppendLoadAbort(nil, 1), "A"},
	{wire.OpPropose, command.AppendExec(nil, "return", nil), "DA"},
	{wire.OpPropose, command.AppendTimers(nil, command.RetryTimers, 0), "DA"},
	{wire.OpPropose, command.AppendTimersAfter(nil, command.RetryTimers, 0), "DA"},
	{wire.OpPropose, command.AppendSetting(nil, 0, 0, "none", 1), "A"},
	{wire.OpPropose, command.AppendSetUser(nil, 0, 0, "new", key32, key32, []string{"read"}), "A"},
	{wire.OpPropose, command.AppendTick(nil), ""},
	{wire.OpPropose, command.AppendUpgrade(nil, 99), ""},
	{wire.OpPropose, command.AppendBy(nil, "A", command.AppendOpen(nil)), ""},
	{wire.OpPropose, command.AppendDemoted(nil, 1, true), ""},
	{wire.OpDeploy, command.AppendDeploy(nil, 0, 0, nil), "DA"},
	{wire.OpDeploy, command.AppendStartup(nil, "n1", nil), "DA"},
	{wire.OpDeploy, command.AppendReplace(nil, nil, nil), "DA"},
	{wire.OpDeploy, command.AppendSuspend(nil, nil, nil), "DA"},
	{wire.OpCheck, command.AppendCall(nil, 0, 0, "board", "take", nil), "DA"},
	{wire.OpCheck, command.AppendLoadAbort(nil, 1), "A"},

	{wire.OpQuery, command.AppendQuery(nil, "board", "mine", nil), methodUsers},
	{wire.OpQuery, command.AppendQuery(nil, "board", "all", nil), boardReaders},
	{wire.OpQuery, command.AppendGet(nil, "board", nil), boardReaders},
	{wire.OpQuery, command.AppendGet(nil, "board", codec.AppendString(codec.AppendArrayLen(nil, 1), "mine")), boardReaders},
	{wire.OpQuery, command.AppendKeys(nil, "board", nil, ""), boardReaders},
	{wire.OpQuery, command.AppendPageQuery(nil, command.PageQuery{Object: "board"}), boardReaders},
	{wire.OpQuery, command.AppendDescribe(nil), anyone},
	{wire.OpQuery, command.AppendListIndexes(nil, "board"), anyone},
	{wire.OpQuery, command.AppendListRules(nil), anyone},
	{wire.OpQuery, command.AppendUnreadable(nil, "board"), anyone},
	{wire.OpQuery, command.AppendCallable(nil, "board", "mine"), anyone},
	{wire.OpQuery, command.AppendPermissions(nil), anyone},
	{wire.OpQuery, command.AppendQueues(nil), allReaders},
	{wire.OpQuery, command.AppendListSchemas(nil, "board"), anyone},
	{wire.OpQuery, command.AppendCatalogQuery(nil, command.CatalogQuery{Others: 10, Names: []string{"hidden_tenant"}}), anyone},
	{wire.OpQuery, command.AppendSettings(nil), anyone},
	{wire.OpQuery, command.AppendCloseCursor(nil, 1), anyone},
	{wire.OpQuery, command.AppendCancel(nil, 1<<40), anyone},
	{wire.OpQuery, command.AppendExplain(nil, "board", "take", nil), allReaders},
	{wire.OpQuery, command.AppendListTimers(nil), allReaders},
	{wire.OpQuery, command.AppendListTimersAfter(nil, 1), allReaders},
	{wire.OpQuery, command.AppendPendingTimers(nil, command.PendingQuery{Limit: 1}), allReaders},
	{wire.OpQuery, command.AppendPendingTimers(nil, command.PendingQuery{Object: "board", Limit: 1}), boardReaders},
	{wire.OpQuery, command.AppendListMigrations(nil), allReaders},
	{wire.OpQuery, command.AppendSelect(nil, command.SelectQuery{Object: "board", Index: "by_owner", Method: "count"}), boardReaders},
	{wire.OpQuery, command.AppendMigrationWarning(nil), allReaders},
	{wire.OpQuery, command.AppendDeploymentsQuery(nil, true), allReaders},
	{wire.OpQuery, command.AppendExecQuery(nil, command.ExecReadOnly, "return board", nil), "DA"},
	{wire.OpQuery, command.AppendExecQuery(nil, command.ExecDryRun, "return board", nil), "DA"},
	{wire.OpQuery, command.AppendTrace(nil, command.TraceOptions{}, command.AppendExplain(nil, "board", "take", nil)), allReaders},
	{wire.OpQuery, command.AppendTrace(nil, command.TraceOptions{}, command.AppendExplainAs(nil, "m", "board", "take", nil)), "A"},
	{wire.OpQuery, command.AppendExplainAs(nil, "m", "board", "take", nil), "A"},
	{wire.OpQuery, command.AppendUsers(nil), "A"},

	{wire.OpWatch, wire.AppendWatch(nil, wire.Watch{Object: "board"}), boardReaders},
	{wire.OpWatch, wire.AppendWatch(nil, wire.Watch{Topic: "*"}), "xy" + boardReaders},
	{wire.OpStatus, nil, anyone},
	{wire.OpStatus, wire.AppendStatusAsk(nil, wire.AskCalls), allReaders},
	{wire.OpSnapshot, nil, "A"},
	{wire.OpMember, nil, "A"},
	{wire.OpTransfer, nil, "A"},
	{wire.OpBackup, nil, "A"},
	{wire.OpRecentLog, nil, "A"},
	{wire.OpHold, wire.AppendHold(nil, wire.Hold{Session: 1, Release: true}), "DA"},
}

// requests lists sample HTTP requests for every route. The fields "allowed" and "unaware" are sets
// of users, written with one letter per user (see testUsers). The users in "allowed" may send the
// request. The users in "unaware" can't see that the object exists, so they may get the error
// "not_found" instead of "denied".
var requests = []struct{ route, path, body, allowed, unaware string }{
	{"POST /v1/call/{object}/{method}", "/v1/call/board/take", "", "mctPCDA", "xy"},
	{"POST /v1/call/{object}/{method}", "/v1/call/board/reset", "", "cPCDA", "xy"},
	// The error for this misspelt name must not suggest hidden_tenant to users who may not see it.
	{"POST /v1/call/{object}/{method}", "/v1/call/hidden_tenan/get", "", "", anyone},
	{"GET /v1/call/{object}/{method}", "/v1/call/board/mine", "", methodUsers, "xy"},
	{"GET /v1/call/{object}/{method}/{args...}", "/v1/call/board/all/1", "", boardReaders, "xy"},
	{"POST /v1/calls", "/v1/calls", `["board","all"]`, boardReaders, "xy"},
	{"POST /v1/calls", "/v1/calls", `{"drop":"none"}`, "DA", ""},
	{"GET /v1/state/{object}", "/v1/state/board", "", boardReaders, ""},
	{"GET /v1/state/{object}/{path...}", "/v1/state/board/mine", "", boardReaders, ""},
	{"GET /v1/watch", "/v1/watch?topic=*", "", "xy" + boardReaders, ""},
	{"GET /v1/watch/{object}", "/v1/watch/board", "", boardReaders, ""},
	{"GET /v1/watch/{object}/{path...}", "/v1/watch/board/mine", "", boardReaders, ""},
	{"GET /v1/mirror/{object}", "/v1/mirror/board", "", boardReaders, ""},
	{"GET /v1/mirror/{object}/{path...}", "/v1/mirror/board/mine", "", boardReaders, ""},
	{"GET /v1/live/{object}/{method}", "/v1/live/board/mine", "", methodUsers, "xy"},
	{"GET /v1/live/{object}/{method}/{args...}", "/v1/live/board/all/1", "", boardReaders, "xy"},
	{"POST /v1/live/{object}/{method}", "/v1/live/board/mine?stream=STREAM&item=6", "", methodUsers, "xy"},
	{"POST /v1/live/{object}/{method}/{args...}", "/v1/live/board/all/1?stream=STREAM&item=7", "", boardReaders, "xy"},
	{"GET /v1/stream", "/v1/stream", "", anyone, ""},
	{"POST /v1/watch", "/v1/watch?topic=*&stream=STREAM&item=1", "", "xy" + boardReaders, ""},
	{"POST /v1/watch/{object}", "/v1/watch/board?stream=STREAM&item=2", "", boardReaders, ""},
	{"POST /v1/watch/{object}/{path...}", "/v1/watch/board/mine?stream=STREAM&item=3", "", boardReaders, ""},
	{"POST /v1/mirror/{object}", "/v1/mirror/board?stream=STREAM&item=4", "", boardReaders, ""},
	{"POST /v1/mirror/{object}/{path...}", "/v1/mirror/board/mine?stream=STREAM&item=5", "", boardReaders, ""},
	{"DELETE /v1/stream/{stream}/{item}", "/v1/stream/STREAM/1", "", anyone, ""},
	{"POST /v1/sync/{stream}", "/v1/sync/none?index=1", "", "", anyone},
	{"POST /v1/exec", "/v1/exec", `{"source":"return board"}`, "DA", ""},
	{"POST /v1/exec", "/v1/exec", `{"source":"return board","read_only":true}`, "DA", ""},
	{"POST /v1/exec", "/v1/exec", `{"source":"return board","dry_run":true}`, "DA", ""},
	{"POST /v1/session", "/v1/session", "", "xymctPCDA", ""},
	{"PUT /v1/scripts/{name}", "/v1/scripts/bad.lua", "?", "DA", ""},
	{"POST /v1/scripts", "/v1/scripts", `{"bad.lua":"?"}`, "DA", ""},
	{"PUT /v1/objects/{object}", "/v1/objects/new", `{"prototype":"none"}`, "DA", ""},
	{"DELETE /v1/objects/{object}", "/v1/objects/none", "", "DA", ""},
	{"GET /v1/objects", "/v1/objects", "", anyone, ""},
	{"GET /v1/openapi.json", "/v1/openapi.json", "", anyone, ""},
	{"GET /v1/users", "/v1/users", "", "A", ""},
	{"PUT /v1/users/{name}", "/v1/users/new", `{"rights":["read"]}`, "A", ""},
	{"PUT /v1/users/{name}/rights", "/v1/users/new/rights", `{"rights":["call"]}`, "A", ""},
	{"DELETE /v1/users/{name}", "/v1/users/new", "", "A", ""},
	{"GET /v1/status", "/v1/status", "", anyone, ""},
	{"GET /v1/members", "/v1/members", "", anyone, ""},
	{"GET /metrics", "/metrics", "", allReaders, ""},
	{"GET /livez", "/livez", "", anyone, ""},
	{"GET /readyz", "/readyz", "", anyone, ""},
}

// boardSite returns a cluster that requires authentication and has two extra objects. The tests
// grant users various permissions on the object "board". The object "hidden_tenant" must stay
// invisible to users who have no permission on it.
func boardSite(t *testing.T) *site {
	s := newSecuredSite(t)
	_, _, err := s.member.Deploy(t.Context(), []client.Script{
		{Name: "hidden.lua", Source: `local H = object "hidden_tenant" function H:init() self.x = ("x"):rep(1000) end`},
		{Name: "names.lua", Source: `return {of = function() return select(2, caller()) end}`},
		{Name: "board.lua", Source: `local names, B = require("names"), object "board"
function B:init() self.note = "SECRET" .. " STATE" end
function B.replicated:take() return names.of() end
function B.replicated:reset() end
function B.query:mine() return names.of() end
function B.query:all() return self.note end`},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// send sends a single request over the binary protocol, logged in as the site's user. If endUser is
// not empty, the request acts on behalf of that end user. send writes the frames itself, because a
// client.Client would open a session and retry failed requests.
func (s *site) send(op wire.Op, payload []byte, endUser string) (command.Result, error) {
	secret, _ := secure.ParseSecret(s.login.Secret)
	user, err := s.node.Login(s.login.User, secret)
	if err != nil {
		s.t.Fatal(err)
	}
	conn, err := s.node.DialAs(user)(s.t.Context(), "")
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	b, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RoleClient))
	b, mark = wire.BeginFrame(wire.EndFrame(wire.AppendHello(b, "test"), mark))
	request := wire.Request{ID: 1, Op: op, TimeoutMs: uint32(patience.Milliseconds()), Payload: payload, As: endUser}
	if _, err := conn.Write(wire.EndFrame(wire.AppendRequest(b, request), mark)); err != nil {
		s.t.Fatal(err)
	}
	for r := wire.NewReader(conn, wire.FrameBytesMax); ; {
		frame, err := r.Next()
		if err != nil {
			s.t.Fatalf("%v %q: %v", op, payload, err)
		}
		if _, res, err := wire.DecodeReply(frame); err == nil {
			return res, res.Err()
		}
	}
}

// TestPermissions sends every operation and route as a user with each kind of permission.
func TestPermissions(t *testing.T) { checkPermissions(t, "") }

// A login can act for an end user by naming that user in a request. Doing so must not add to the
// login's permissions, even if the name ("A" here) is also that of an administrator.
func TestPermissionsWhileActing(t *testing.T) {
	effort.Long(t)
	checkPermissions(t, "A")
}

func checkPermissions(t *testing.T, endUser string) {
	var also, headers []string
	if endUser != "" {
		also, headers = []string{"as:" + endUser}, []string{"Syncsh-As: " + endUser}
	}
	admin := boardSite(t)
	// Wait until the status lists the objects' sizes, which it does only after a delay.
	for status := new(client.NodeStatus); !strings.Contains(fmt.Sprint(status.State), "hidden_tenant"); {
		var err error
		if status, err = admin.member.NodeStatus(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	admin.newUserSite("A", "admin")
	for _, h := range testUsers {
		permissions := append(also, h.permission)
		if objects, ok := strings.CutPrefix(h.permission, "call"); ok && endUser != "" { // see TestVisitorsReadOnlyWithRead
			permissions = append(permissions, "read"+objects)
		}
		s := admin.newUserSite(string(h.letter), permissions...)
		check := func(what, response string, denied bool, allowed string) {
			if want := !strings.ContainsRune(allowed, h.letter); denied != want {
				t.Errorf("%s with %s: denied is %v, want %v: %.200q", what, h.permission, denied, want, response)
			}
			for secret, readers := range secrets {
				if strings.Contains(response, secret) && !strings.ContainsRune(readers, h.letter) {
					t.Errorf("%s with %s reveals %q", what, h.permission, secret)
				}
			}
		}
		for _, o := range operations {
			res, err := s.send(o.op, o.payload, endUser)
			check(fmt.Sprintf("%v %q", o.op, o.payload), fmt.Sprint(string(res.Values), err), client.CodeOf(err) == client.CodeDenied, o.allowed)
		}
		shared := s.openSharedStream(t.Context())
		for _, r := range requests {
			method, _, _ := strings.Cut(r.route, " ")
			response := s.finiteBody(method+" "+strings.Replace(r.path, "STREAM", shared.id, 1), r.body, headers...)
			blind := strings.ContainsRune(r.unaware, h.letter) && strings.Contains(response, `"code":"not_found"`)
			check(method+" "+r.path, response, blind || strings.Contains(response, `"code":"denied"`), r.allowed)
		}
	}
}

// finiteBody sends a request and returns the body of the response. If the response is a stream of
// server-sent events, which would never end, it returns "".
func (s *site) finiteBody(methodAndPath, body string, headers ...string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	response := s.request(ctx, methodAndPath, body, headers...)
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK && strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		return ""
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatalf("%s: %v", methodAndPath, err)
	}
	return string(text)
}

// Every operation, kind of command or query, and route must have a row in this file's permission
// tables.
func TestPermissionTablesAreComplete(t *testing.T) {
	listed := map[string]bool{}
	for _, o := range operations {
		listed[fmt.Sprint("operation ", uint8(o.op))] = true
		switch o.op {
		case wire.OpPropose, wire.OpDeploy:
			listed[fmt.Sprint("command ", o.payload[1])] = true
		case wire.OpQuery:
			listed[fmt.Sprint("query ", o.payload[1])] = true
		}
	}
	for _, r := range requests {
		listed[r.route] = true
	}
	var exist []string
	for n := range uint8(128) {
		if _, err := wire.DecodeRequest(wire.AppendRequest(nil, wire.Request{Op: wire.Op(n)})); err == nil {
			exist = append(exist, fmt.Sprint("operation ", n))
		}
		for fields := range 20 {
			encoded := append(codec.AppendArrayLen(nil, fields), n, 0, 0, 0)
			if _, _, err := command.Split(encoded); err == nil || command.Kind(n).String() != "?" {
				exist = append(exist, fmt.Sprint("command ", n))
			}
			d := codec.NewDecoder(encoded)
			if _, err := command.DecodeQueryKind(&d); err == nil {
				exist = append(exist, fmt.Sprint("query ", n))
			}
		}
	}
	source, err := os.ReadFile("server.go")
	routes := regexp.MustCompile(`"([A-Z]+ /[^" ]*)"`).FindAllSubmatch(source, -1)
	if err != nil || len(routes) < 20 {
		t.Fatalf("%d routes, %v", len(routes), err)
	}
	for _, route := range routes {
		exist = append(exist, string(route[1]))
	}
	for _, what := range exist {
		if !listed[what] {
			t.Errorf("%s is not in the table", what)
			listed[what] = true
		}
	}
}

func TestSingleMethods(t *testing.T) {
	admin := boardSite(t)
	root := admin.newUserSite("root", "admin")
	_, text := root.ask("PUT /v1/users/anna", `{"rights":["call:board.take","read:board.mi*"]}`)
	anna := *root
	anna.login = &client.Target{User: "anna", Secret: regexp.MustCompile(`.*"secret":"|".*`).ReplaceAllString(text, "")}
	root.expect(200, `[{"name":"anna","rights":["call:board.take","read:board.mi*"]},{"name":"root","rights":["admin"]}]`, "GET /v1/users", "")
	root.expect(400, `/expected read, call`, "PUT /v1/users/anna", `{"rights":[1]}`)
	anna.expect(200, `/"values":\["anna"\]`, "POST /v1/call/board/take", "")
	anna.expect(200, `/"values":\["anna"\]`, "GET /v1/call/board/mine?read=stale", "")
	root.expect(200, `/"values":\["root"\]`, "GET /v1/call/board/mine", "")
	anna.expect(403, `/anna may not call board:reset`, "POST /v1/call/board/reset", "")
	anna.expect(403, `/anna may not read the state of board`, "GET /v1/state/board", "")
	anna.expect(200, `/^\[\{"name":"names.lua".*\{"name":"board.lua"`, "GET /v1/objects", "")

	for _, c := range [][3]string{{"anna", "take", "anna"}, {"anna", "mine", "anna"}, {"anna", "reset", "anna may not call"}, {"anna", "all", "anna may not read"}, {"ana", "take", "no user"}} {
		res, err := admin.member.Exec(t.Context(), wire.OpQuery, client.Linearizable, command.AppendExplainAs(nil, c[0], "board", c[1], nil))
		if got := fmt.Sprint(string(res.Values), err); !strings.Contains(got, c[2]) || strings.Contains(got, "may not") != strings.Contains(c[2], "may not") {
			t.Errorf("%s explained as %s: %q", c[1], c[0], got)
		}
	}
	root.expect(204, "", "DELETE /v1/users/anna", "")
	root.expect(404, `/no user`, "DELETE /v1/users/anna", "")
	anna.expect(401, `/login`, "GET /v1/call/board/mine", "")
}

// The test looks up a misspelt object name twice. The first lookup queries the cluster, and returns
// the existing objects as candidates for a "did you mean" hint. The second lookup is served from
// the cache and returns no candidates. An HTTP request must still get the hint, because the server
// bypasses the cache before it reports that an object does not exist.
func TestCachedLookupHasNoCandidates(t *testing.T) {
	s := newSite(t, node.Config{})
	server := s.serverOfClient()
	defer server.Close()
	a, o := server.users[""], &options{}
	for _, want := range []bool{true, false} {
		d, err := a.describe(t.Context(), o, "countr", false)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(d.notFound.Error(), "did you mean") != want {
			t.Errorf("got %q, want a hint: %v", d.notFound, want)
		}
	}
	s.expect(404, `/did you mean 'counter'`, "POST /v1/call/countr/inc", "")
}
