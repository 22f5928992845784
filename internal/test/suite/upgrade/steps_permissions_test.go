package upgrade

import (
	"bufio"
	"io"
	"net/http"
	"strings"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	itemsPath = "/syncsh/v1/call/shop/items"
	sumOfAll  = `select sum(cents) from "@store".orders`
)

var permissionSteps = []step{
	{
		feature: "a gateway |", advice: "upgrade the nodes before the gateway",
		setUp: func(app *oldApplication) { app.addUser("page", "call:shop.items", "as:visitor:*") },
		use: func(app *oldApplication) outcome {
			old := app.staging([]string{"--expect", "1", "--key-file", app.c.Key})
			defer kill(old)
			old.Key = app.c.Key
			old.Nodes[0].Binary = nodetest.LastRelease(old.T)
			old.StartAll()
			old.Nodes[0].AwaitLine(old.T, ready)
			app.logins["early"] = old.Syncsh("user", "add", "early", "call:shop.items", "as:visitor:*")
			return visit(app, "early", "/livez")
		},
		symptom: "upgrade the nodes before the gateway",
		follow: func(app *oldApplication) {
			for _, gateway := range []string{nodetest.LastRelease(app.c.T), ""} {
				app.c.CLI = gateway
				checkVisit(app, "page", itemsPath, `["tea"]`)
			}
		},
	},
	{
		feature: "a gateway whose login has `call`", advice: "prints the `syncsh user permit` command",
		setUp:   func(app *oldApplication) { app.addUser("site", "call:shop", "as:visitor:*") },
		use:     func(app *oldApplication) outcome { return visit(app, "site", itemsPath) },
		symptom: "lets visitors call methods that it doesn't name",
		follow: func(app *oldApplication) {
			_, printed, _ := strings.Cut(visit(app, "site", itemsPath).text, "syncsh user permit ")
			printed = strings.NewReplacer("OBJECT.METHOD", "shop.items,shop.price", "'", "").Replace(printed)
			app.quietly(append([]string{"user", "permit"}, strings.Fields(printed)...)...)
			checkVisit(app, "site", itemsPath, `["tea"]`)
		},
	},
	{
		feature: "`gateway --files` on a directory", advice: "keep the page's files in a directory of their own",
		setUp: func(app *oldApplication) {
			app.write("site/index.html", "<h1>Tea</h1>")
			app.write("site/login.txt", app.logins["page"])
		},
		use:     func(app *oldApplication) outcome { return visit(app, "page", "/", "--files", app.path("site")) },
		symptom: "which has a login",
		follow: func(app *oldApplication) {
			app.write("site/public/index.html", "<h1>Tea</h1>")
			checkVisit(app, "page", "/", "<h1>Tea</h1>", "--files", app.path("site/public"))
		},
	},
	{
		feature: "SQL on `\"@PROTOTYPE\"`", advice: "permit `read:@PROTOTYPE`, name the instance, or pass `--ignore hidden-instances`",
		setUp: func(app *oldApplication) {
			app.c.Syncsh("deploy", app.write("store.lua", `local Store = object "store"
function Store:init() self.orders = {} end`))
			app.c.Syncsh("eval", `object("acme", "store") object("globex", "store")`)
			app.c.Syncsh("exec", "acme.orders[1] = {cents = 5} globex.orders[1] = {cents = 7}")
			app.addUser("report", "read:store,acme")
		},
		use:     func(app *oldApplication) outcome { return run(app.as("report").Command("sql", sumOfAll)) },
		symptom: "--ignore hidden-instances",
		follow: func(app *oldApplication) {
			checkSum(app, "5", "select sum(cents) from acme.orders")
			checkSum(app, "5", sumOfAll, "--ignore", "hidden-instances")
			app.quietly("user", "permit", "report", "read:@store")
			checkSum(app, "12", sumOfAll)
		},
	},
	{feature: "`read:@PROTOTYPE` to resume events", excuse: "the last release can't write such events; see TestReplayOfEventsWithoutPrototype"},
}

// visit starts a gateway with a user's login, and requests a path. The outcome is the response, or the gateway's refusal to start.
func visit(app *oldApplication, user, path string, flags ...string) outcome {
	t := app.c.T
	addr := wiretest.Addrs(t, 1)[0]
	secret := app.write("token.secret", clienttest.TokenSecret)
	gateway := app.as(user).Command(append([]string{"gateway", "--addr", addr, "--audience", "shop", "--secret-file", secret, "--public", "shop.items"}, flags...)...)
	stderr, err := gateway.StderrPipe()
	nodetest.NoError(t, err)
	nodetest.NoError(t, gateway.Start())
	defer gateway.Wait()
	defer gateway.Process.Kill()

	var log strings.Builder
	for lines := bufio.NewScanner(stderr); !strings.Contains(log.String(), ready); {
		if !lines.Scan() {
			return outcome{log.String(), true}
		}
		log.WriteString(lines.Text() + "\n")
	}
	browser := http.Client{Timeout: wiretest.Patience}
	response, err := browser.Get("http://" + addr + path)
	nodetest.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	nodetest.NoError(t, err)
	return outcome{string(body), response.StatusCode != http.StatusOK}
}

func checkVisit(app *oldApplication, user, path, want string, flags ...string) {
	app.c.T.Helper()
	if got := visit(app, user, path, flags...); got.failed || !strings.Contains(got.text, want) {
		app.c.T.Errorf("a visit of %s got %s, want %s", path, got.text, want)
	}
}

func checkSum(app *oldApplication, want string, args ...string) {
	app.c.T.Helper()
	got := app.as("report").Syncsh(append([]string{"sql", "--format", "csv"}, args...)...)
	if _, sum, _ := strings.Cut(got, "\n"); strings.TrimSpace(sum) != want {
		app.c.T.Errorf("%s gives %q, want %s", args[0], got, want)
	}
}
