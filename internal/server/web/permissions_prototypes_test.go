package web

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/wire"
)

// The two prototypes have methods of the same names, and each instance holds the name of its own.
const storeAndVault = `for _, name in ipairs({"store", "vault"}) do
  local P = object(name)
  function P:init() self.kind = "a " .. name end
  function P.replicated:sell() end
  function P.query:front() return self.kind end
end`

func (s *site) deployTenants() {
	s.deploySource("tenants.lua", storeAndVault)
	s.mustExec(command.AppendCreate(nil, 0, 0, "acme", "store"))
	s.mustExec(command.AppendCreate(nil, 0, 0, "safe", "vault"))
}

func (s *site) mustExec(cmd []byte) uint64 {
	s.t.Helper()
	res, err := s.member.Exec(s.t.Context(), wire.OpPropose, client.Linearizable, cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	return res.Index
}

// passName gives the name acme to an instance of a prototype, and returns the index of that.
func (s *site) passName(prototype string) uint64 {
	s.mustExec(command.AppendDrop(nil, 0, 0, "acme"))
	return s.mustExec(command.AppendCreate(nil, 0, 0, "acme", prototype))
}

// restOfStream opens a stream, and returns once it has shown a store. The function reads the stream to its end.
func (s *site) restOfStream(path string) func() string {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	response := s.request(ctx, "GET "+path, "")
	for seen := []byte{}; !bytes.Contains(seen, []byte("a store")); {
		piece := make([]byte, 4096)
		n, err := response.Body.Read(piece)
		if err != nil {
			s.t.Fatalf("%s: %v after %q", path, err, seen)
		}
		seen = append(seen, piece[:n]...)
	}
	return func() string {
		defer cancel()
		defer response.Body.Close()
		rest, err := io.ReadAll(response.Body)
		if err != nil {
			s.t.Errorf("%s did not end: %v after %q", path, err, rest)
		}
		return string(rest)
	}
}

func TestWatchesFollowNoName(t *testing.T) {
	admin := newSecuredSite(t)
	admin.deployTenants()
	app := admin.newUserSite("app", "read:@store")
	streams := []func() string{app.restOfStream("/v1/watch/acme/kind"), app.restOfStream("/v1/live/acme/front")}
	admin.passName("vault")
	for _, rest := range streams {
		if text := rest(); strings.Contains(text, "a vault") {
			t.Errorf("a stream has shown the other prototype's instance: %s", text)
		}
	}
}

func TestStatusHasSizesByPrototype(t *testing.T) {
	admin := newSecuredSite(t)
	admin.deployTenants()
	app := admin.newUserSite("app", "read:@store")
	for status := new(client.NodeStatus); !strings.Contains(fmt.Sprint(status.State), "safe"); time.Sleep(10 * time.Millisecond) {
		var err error
		if status, err = admin.member.NodeStatus(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	_, overHTTP := app.ask("GET /v1/status", "")
	native, _ := app.send(wire.OpStatus, nil, "")
	for _, text := range []string{overHTTP, string(native.Values)} {
		if !strings.Contains(text, "acme") || strings.Contains(text, "safe") || strings.Contains(text, "vault") {
			t.Errorf("the status must list acme, but neither safe nor vault: %q", text)
		}
	}
}

// A lockedLog collects a node's log.
type lockedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lockedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// takeRefusals returns the lines about denied requests since the last call.
func (l *lockedLog) takeRefusals() (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		if strings.Contains(line, "msg=refused") {
			lines = append(lines, line)
		}
	}
	l.text.Reset()
	return lines
}

// Each denial gets one line, whether the door or the state machine has decided. A helper's probe gets none.
func TestDenialsByPrototypeAreAudited(t *testing.T) {
	log := new(lockedLog)
	admin := newSecuredSiteWith(t, &node.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	admin.deployTenants()
	app, worker := admin.newUserSite("app", "call:@store"), admin.newUserSite("worker", "call:@store.sell")
	watch := func(object string) []byte { return wire.AppendWatch(nil, wire.Watch{Object: object}) }
	for _, c := range []struct {
		user    *site
		op      wire.Op
		payload []byte
		want    string
	}{
		{app, wire.OpPropose, command.AppendCall(nil, 0, 0, "safe", "sell", nil), "target=safe:sell outcome=denied needs=call"},
		{app, wire.OpQuery, command.AppendQuery(nil, "safe", "front", nil), "target=safe outcome=denied needs=read"},
		{app, wire.OpQuery, command.AppendKeys(nil, "safe", nil, ""), "app may not read safe"},
		{app, wire.OpWatch, watch("safe"), "target=safe outcome=denied needs=read"},
		{worker, wire.OpQuery, command.AppendQuery(nil, "acme", "front", nil), "target=acme outcome=denied needs=read"},
		{worker, wire.OpWatch, watch("safe"), "target=safe outcome=denied needs=read"},
		{worker, wire.OpWatch, watch("acme"), ""},
	} {
		if _, err := c.user.send(c.op, c.payload, ""); client.CodeOf(err) != client.CodeDenied {
			t.Errorf("%v %q: got %v, want a denial", c.op, c.payload, err)
		}
		lines := log.takeRefusals()
		audited := len(lines) == 1 && strings.Contains(lines[0], c.want) && strings.Contains(lines[0], "user="+c.user.login.User)
		if (c.want == "" && len(lines) > 0) || (c.want != "" && !audited) {
			t.Errorf("%v %q: the log has %q, want %q", c.op, c.payload, lines, c.want)
		}
	}
}

// The gateway's login may read everything, so only the gateway keeps anonymous callers from the vault.
func TestPublicQueryOfPrototype(t *testing.T) {
	s, g := newGatewaySite(t)
	g.public.Queries = []string{"@store.front"}
	s.deployTenants()
	s.expect(200, `/a store`, "GET /v1/call/acme/front", "")
	for _, object := range []string{"safe", "vault", "globex"} {
		s.expect(401, `/not a public query`, "GET /v1/call/"+object+"/front", "")
	}
	s.mustExec(command.AppendCreate(nil, 0, 0, "globex", "store"))
	s.expect(200, `/a store`, "GET /v1/call/globex/front", "")

	rest := s.restOfStream("/v1/live/acme/front")
	whileVault := s.passName("vault")
	s.expect(401, `/not a public query`, "GET /v1/call/acme/front", "") // the gateway's description is outdated
	if text := rest(); strings.Contains(text, "a vault") {
		t.Errorf("the live query has shown the other prototype's instance: %s", text)
	}

	// A result from the vault is refused even if the name is a store's again by the time it is checked.
	s.passName("store")
	a, o := g.server.users[""], &options{visit: &visit{anonymous: true, public: &g.public}}
	d, err := a.describe(t.Context(), o, "acme", true)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.checkPublicAt(t.Context(), o, d, "front", whileVault); err == nil {
		t.Error("a result from the vault has passed")
	}
}

// BenchmarkPermissions makes pipelined calls under a permission by name and one by prototype in turns, and
// reports the ratio of their times.
func BenchmarkPermissions(b *testing.B) {
	s := newSite(b, node.Config{})
	s.deployTenants()
	var clients [2]*client.Client
	for i, permission := range []string{"call:acme.sell", "call:@store.sell"} {
		name := fmt.Sprint("user", i)
		text, err := s.member.AddUser(b.Context(), name, permission)
		if err != nil {
			b.Fatal(err)
		}
		secret, _ := secure.ParseSecret(text)
		user, err := s.node.Login(name, secret)
		if err != nil {
			b.Fatal(err)
		}
		if clients[i], err = client.Dial(b.Context(), client.Config{Addrs: []string{"n1"}, Dial: s.node.DialAs(user), Timeout: patience}); err != nil {
			b.Fatal(err)
		}
		defer clients[i].Close()
	}
	const callsPerTurn = 500
	sell := command.AppendCall(nil, 0, 0, "acme", "sell", nil)
	var took [2]time.Duration
	for round := 0; b.Loop(); round++ {
		for _, i := range []int{round % 2, 1 - round%2} {
			var calls sync.WaitGroup
			calls.Add(callsPerTurn)
			began := time.Now()
			for range callsPerTurn {
				clients[i].Lane("").DoContext(b.Context(), wire.OpPropose, client.Linearizable, patience, sell, func(_ client.Result, err error) {
					if err != nil {
						b.Error(err)
					}
					calls.Done()
				})
			}
			calls.Wait()
			took[i] += time.Since(began)
		}
	}
	b.ReportMetric(float64(took[1])/float64(took[0]), "prototype/name")
}
