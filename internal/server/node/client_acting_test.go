package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// With Client.As, a client makes requests on behalf of another user. The script must see that user
// as the caller, no matter which node receives the request. The user's name must also appear in the
// audit log.
func TestActingAtEveryNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		key, ctx := keyFile(t, "", secure.NewKey()), t.Context()
		var log logLines
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { cfg.KeyFile, cfg.Logger = key, slog.New(slog.NewTextHandler(&log, nil)) })
		login := func(cfg client.Config) *client.Client {
			c, err := dialWith(t, cfg)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
		admin := login(client.Config{Addrs: addrs, KeyFile: key})
		deployNamed(t, admin, "who.lua", `local W = object "who"
function W.replicated:call() return (select(2, caller())) end
function W.query:query() return (select(2, caller())) end`)
		secret, err := admin.AddUser(ctx, "app", "call:who", "as:shop:*")
		if err != nil {
			t.Fatal(err)
		}
		var app *client.Client
		for _, addr := range addrs {
			app = login(client.Config{Addrs: []string{addr}, User: "app", Secret: secret})
			if v, err := app.As("shop:anna").Call(ctx, "who", "call"); mustSingleValue(t, v, err) != "shop:anna" {
				t.Errorf("a call at %s was made by %v", addr, v)
			}
			if v, err := app.As("shop:ben").Query(ctx, "who", "query"); mustSingleValue(t, v, err) != "shop:ben" {
				t.Errorf("a query at %s was made by %v", addr, v)
			}
		}

		// A change of permissions applies to a client that is already connected.
		if err := admin.As("otto").SetPermissions(ctx, "app", "call:who"); err != nil {
			t.Fatal(err)
		}
		// The client's node may not have applied the change yet, so repeat the request until it is
		// denied.
		for deadline := time.Now().Add(patience); err == nil && time.Now().Before(deadline); time.Sleep(TickInterval) {
			_, err = app.As("shop:ben").NodeStatus(ctx)
		}
		if client.CodeOf(err) != client.CodeDenied {
			t.Errorf("after the permission was withdrawn: %v", err)
		}
		if v, err := app.Call(ctx, "who", "call"); mustSingleValue(t, v, err) != "app" {
			t.Errorf("the login's own call was made by %v", v)
		}
		user := nodes[0].users()["app"]
		user.Rights, user.Acting = access.Rights{{Right: access.Call}}, "shop:ben"
		if _, err := nodes[0].Watch(user, wire.Watch{Object: "who", Method: "query"}, patience, func() {}); client.CodeOf(err) != client.CodeDenied {
			t.Errorf("an in-process live query without the permission: %v", err)
		}
		for _, want := range []string{
			`what=user user="" as=otto from=`, `target="permit app: call:who"`, `what=status user=app as=shop:ben from=`,
			`user=app as=shop:ben op=watch target=who outcome=denied needs=as`,
		} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %s", want)
			}
		}
	})
}

// A worker that may use only a queue's methods tries to watch its state. That is nothing to warn about.
func TestProbingWatchIsNotLogged(t *testing.T) {
	t.Parallel()
	var log logLines
	n := startNode(t, Config{Name: "n1", Single: true, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	t.Cleanup(n.Kill)
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	_, err := cl.AddUser(t.Context(), "worker", "call:queue.*")
	mustSucceed(t, err)
	for n.users()["worker"].Name == "" { // the response may leave before the node's list has the user
		time.Sleep(time.Millisecond)
	}
	for _, object := range []string{"queue", "ledger"} {
		_, err := n.Watch(n.users()["worker"], wire.Watch{Object: object}, patience, func() {})
		if client.CodeOf(err) != client.CodeDenied {
			t.Errorf("a watch of %s: got %v, want denied", object, err)
		}
	}
	if got := strings.Count(log.String(), "op=watch target="); got != 1 {
		t.Errorf("got %d lines about a denied watch, want one for the ledger", got)
	}
}
