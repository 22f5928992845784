package page

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/scripts"
)

// The console of real nodes: their health, calls, objects with their state, a prompt, a
// deploy, and a node that is lost.
func TestConsole(t *testing.T) {
	findBrowser(t)
	d, err := repl.StartDev(t.Context(), 3, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, err := deploy.Run(t.Context(), d.Client, scripts.Default()); err != nil {
		t.Fatal(err)
	}
	c := NewConsole(d.Client)
	defer c.Close()
	const secret = "SECRET"
	s := httptest.NewServer(Handler(Running, c, secret))
	defer s.Close()
	for _, theme := range themes {
		t.Run(theme.name, func(t *testing.T) {
			b := openBrowser(t, s.URL+"/#"+secret, theme.width, theme.height, theme.dark)
			b.until(`document.querySelector("#say p")?.textContent.includes("is the leader. The cluster has 3 voters, tolerates 1 failure")`)
			b.run(`for i = 1, 100 do counter:inc() kv:set("key" .. i % 7, i) end return counter:set(7)`)
			b.until(answers)
			b.until(`[...document.querySelectorAll("#calls td")].some(e => e.textContent === "counter:inc")`)
			b.whole()
			if theme.dark {
				b.save("console-dark.png")
			} else {
				b.save("console.png")
			}
			b.click(`[...document.querySelectorAll("#tabs button")].find(b => b.textContent === "counter")`)
			b.until(`document.getElementById("state").textContent.includes("value = 7")`)
			b.run(`os.execute("true")`)
			b.until(`document.querySelector("#out .error")?.textContent.includes("'os'")`)
			if theme.dark {
				b.replace("(by or 1)", "(by or 10)")
				b.click(`document.getElementById("deploy")`)
				b.until(`document.getElementById("said").textContent === "Every node runs it now."`)
				kill := slices.IndexFunc(d.Commands(), func(c repl.DotCommand) bool { return c.Name == ".kill" })
				if err := d.Commands()[kill].Run(t.Context(), nil, b.await(`leader().name`).(string)); err != nil {
					t.Fatal(err)
				}
				b.run(`counter:inc()`)
				b.until(`document.querySelector("#out pre:last-child").textContent === "17"`)
				b.until(`document.querySelector(".node.off") && document.querySelector("#say p").textContent.includes("tolerates 0 failures")`)
			}
			b.clean()
		})
	}
}

// inTurn answers as one Asked until another takes over.
type inTurn struct{ atomic.Pointer[Asked] }

func (a *inTurn) set(next Asked) { a.Store(&next) }

func (a *inTurn) Ask(ctx context.Context, request []byte) []byte {
	return (*a.Load()).Ask(ctx, request)
}

// A page stays open when its first status fails, and while nodes join and leave.
func TestConsoleFollowsTheMembers(t *testing.T) {
	t.Parallel()
	findBrowser(t)
	d, err := repl.StartDev(t.Context(), 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	c := NewConsole(d.Client)
	defer c.Close()
	var cluster inTurn
	cluster.set(c)
	s := httptest.NewServer(Handler(Running, &cluster, "SECRET"))
	defer s.Close()
	b := openBrowser(t, s.URL+"/#SECRET", 1280, 720, false)
	shows := func(condition string) {
		t.Helper()
		b.until(`document.querySelector("#over button") || ` + condition)
		if why := b.eval(`over ? $("over").textContent : ""`); why != "" {
			t.Fatalf("the page has ended: %v", why)
		}
	}
	shows(`document.querySelector("#say p")?.textContent.includes("No node is responding")`)
	if tabs := b.eval(`$("tabs").textContent`); tabs != "Calls+" {
		t.Errorf("tabs without objects: %q", tabs)
	}
	for _, n := range []int{3, 4, 2} {
		cluster.set(manyNodes(n))
		shows(fmt.Sprintf(`document.querySelectorAll(".label").length === %d`, n))
	}
	b.clean()
}

// A user who may not see the status is told so. That is no outage, and the page ends.
func TestConsoleIsDenied(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(secure.NewKey().Line()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(node.Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 1, KeyFile: key})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Kill()
	<-n.Ready()
	dial := func(cfg client.Config) *client.Client {
		cfg.Addrs, cfg.Timeout = []string{n.Addr()}, patience
		c, err := client.Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	admin := dial(client.Config{KeyFile: key})
	defer admin.Close()
	secret, err := admin.AddUser(t.Context(), "anna", "call:counter")
	if err != nil {
		t.Fatal(err)
	}
	anna := dial(client.Config{User: "anna", Secret: secret})
	defer anna.Close()
	c := NewConsole(anna)
	defer c.Close()
	var answer string
	for by := time.Now().Add(patience); !strings.Contains(answer, "denied") && time.Now().Before(by); { // a status may be late
		answer = string(c.Ask(t.Context(), []byte(`{"op": "new"}`)))
	}
	if !strings.Contains(answer, `"error":"denied`) {
		t.Error(answer)
	}
}

// Completion works before the first input, and a page that falls silent stops writing.
func TestConsoleWithoutBrowser(t *testing.T) {
	t.Parallel()
	e, err := repl.StartEmbedded(t.Context(), "", "test")
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if _, err := deploy.Run(t.Context(), e.Client, scripts.Default()); err != nil {
		t.Fatal(err)
	}
	c := NewConsole(e.Client)
	defer c.Close()
	await := func(request, want string) {
		t.Helper()
		for by := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
			got := string(c.Ask(t.Context(), []byte(request)))
			if strings.Contains(got, want) {
				return
			} else if time.Now().After(by) {
				t.Fatalf("%s: got %s, want %s", request, got, want)
			}
		}
	}
	await(`{"op": "new"}`, `"world":1`)
	await(`{"op": "hint", "world": 1, "text": "counter:i"}`, `"inc("`)
	await(`{"op": "input", "world": 1, "text": "every(0.05, function() counter:inc() end)"}`, `"world":1`)
	await(`{"op": "move", "world": 1}`, `"end"`)
	c.idleMax = time.Millisecond
	await(`{"op": "move", "world": 1}`, "timers and watches were stopped")
}
