package e2e

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var gatewayTests = flag.Bool("gateway", false, "run the tests of make gateway")

// newPageProject returns a directory in which the npm packages can be imported.
func newPageProject(t *testing.T) string {
	if !*gatewayTests {
		t.Skip("run by make gateway")
	}
	needClients(t)
	chromium.Find(t)
	dir := t.TempDir()
	linkPackages(t, dir)
	writeText(t, filepath.Join(dir, "package.json"), `{"type": "module"}`)
	return dir
}

func writeText(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// newBalancer returns a load balancer that takes turns, with neither affinity nor health checks. It
// has not started yet.
func newBalancer(t *testing.T, gateways *[]*process) *httptest.Server {
	var turn atomic.Int32
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", (*gateways)[int(turn.Add(1))%len(*gateways)].addr
		},
		ErrorLog: log.New(io.Discard, "", 0),
	})
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server
}

// logInWithProvider goes from the public page through the provider's forms, and back.
func (v *visitor) logInWithProvider(name string) {
	v.t.Helper()
	v.awaitPublicPage()
	v.await(0, `auth.signinRedirect({prompt: "login consent"}), true`, true)
	v.await(0, fmt.Sprintf(`with (document.forms[0]) { login.value = %q; password.value = "secret"; submit() } true`, name), true)
	v.await(0, `document.querySelector("[value=consent]").form.submit(), true`, true)
	v.awaitPublicPage()
	v.await(0, `auth.signinCallback().then(() => true)`, true)
	v.await(0, `greeting.innerText + mine.className`, "visitor:"+name+" has 0")
	v.await(0, `seen.errors.length = seen.streams = 0`, 0.0)
}

// awaitPublicPage waits until the page shows its public query, which has never failed, and no notes.
func (v *visitor) awaitPublicPage() {
	v.t.Helper()
	v.await(0, `greeting.innerText + seen.publicErrors`, "visitor: has 0")
	v.await(0, `seen.errors[0] + " " + mine.children.length`, "login 0")
}

// Two visitors log in with an OpenID provider, and then notice nothing while their tokens are refreshed,
// the keys rotate, and the leader and the gateways fail. Ann's page comes through a load balancer. Bob's
// is on another origin, and knows both gateways.
func TestGatewayWithProvider(t *testing.T) {
	dir := newPageProject(t)
	c := newCluster(t, 3)
	c.key = filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	for _, n := range c.nodes {
		n.Args = append(n.Args, "--key-file", c.key)
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/gateway/notes.lua", "-c", c.connect())
	login := c.syncsh("user", "add", "site", "call:notes.*", "as:visitor:*", "-c", c.connect())

	public := t.TempDir()
	var gateways []*process
	balancer := newBalancer(t, &gateways)
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.TrimSuffix(r.URL.Path, "callback")
		http.FileServer(http.Dir(public)).ServeHTTP(w, r)
	}))
	t.Cleanup(files.Close)
	annsOrigin, bobsOrigin := "http://"+balancer.Listener.Addr().String(), files.URL

	providerAddr := wiretest.Addrs(t, 1)[0]
	for _, file := range []string{"provider.mjs", "page.tsx"} {
		copyFile(t, "testdata/gateway/"+file, filepath.Join(dir, file))
	}
	provider := c.startProgram(dir, []string{"node", "provider.mjs", providerAddr, annsOrigin, bobsOrigin})
	provider.readLine()
	for range 2 {
		gateways = append(gateways, startGateway(t, login, "--issuer", "http://"+providerAddr, "--files", public, "--allow-origin", bobsOrigin))
	}
	balancer.Start()

	c.syncsh("generate", "ts", "--runtime", "import", "notes", "-o", filepath.Join(dir, "objects.ts"), "-c", c.connect())
	outputIn(t, dir, filepath.Join(dir, "node_modules", tscPath), "--strict", "--noEmit", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", "--jsx", "react-jsx", "page.tsx")
	outputIn(t, dir, filepath.Join(dir, "node_modules/.bin/esbuild"), "page.tsx", "--bundle", "--format=esm", "--jsx=automatic", "--outfile="+filepath.Join(public, "page.js"),
		fmt.Sprintf(`--define:ISSUER="http://%s"`, providerAddr),
		fmt.Sprintf(`--define:TARGETS={%q: "/syncsh", %q: "http://%s/syncsh,http://%s/syncsh"}`, annsOrigin, bobsOrigin, gateways[0].addr, gateways[1].addr))
	writeText(t, filepath.Join(public, "index.html"), `<!doctype html><div id="root"></div><script type="module" src="/page.js"></script>`)

	browser := chromium.Start(t, "--disable-background-timer-throttling")
	open := func(name, origin string) *visitor {
		v := &visitor{t: t, name: name, tabs: []*chromium.Tab{browser.NewTab(browser.NewProfile())}}
		v.tabs[0].Must("Page.navigate", map[string]any{"url": origin}, nil)
		v.logInWithProvider(name)
		return v
	}
	ann, bob := open("ann", annsOrigin), open("bob", bobsOrigin)
	rows := map[*visitor][]string{}
	// After each event both add a note, and must see exactly their own.
	after := func(event string) {
		t.Helper()
		t.Log(event)
		for _, v := range []*visitor{ann, bob} {
			note := v.name + " " + event
			if got, err := v.tabs[0].Eval(fmt.Sprintf(`notes.add(%q).then(() => "ok", String)`, note)); got != "ok" {
				t.Fatalf("%s: got %v (%v)", note, got, err)
			}
			rows[v] = append(rows[v], note)
			v.awaitRows("mine", strings.Join(rows[v], ", "))
			v.await(0, `greeting.innerText`, fmt.Sprintf("visitor:%s has %d", v.name, len(rows[v])))
			v.await(0, `seen.errors.join() + seen.publicErrors`, "")
		}
	}
	after("logged in")

	// The first tokens have expired by the time of the fifth, and the streams of the login are still open.
	for _, v := range []*visitor{ann, bob} {
		v.await(0, `seen.tokens >= 5`, true)
		v.await(0, `seen.streams`, 0.0)
	}
	after("refreshed")

	provider.sendLine("rotate")
	key := provider.readLine()
	ann.await(0, `seen.key`, key)
	bob.await(0, `seen.key`, key)
	after("got a new key")

	leader := c.awaitHealthy(3).Leader
	c.nodes[slices.IndexFunc(c.nodes, func(n *process) bool { return n.Name == leader })].Kill()
	after("lost the leader")

	// Whichever gateway has a visitor's stream is stopped once.
	gateways[0].Kill()
	after("lost a gateway")
	gateways[0].start(t)
	gateways[0].AwaitLine(t, "msg=ready")
	if code := gateways[1].Stop(t); code != 0 {
		t.Errorf("the gateway exits with %d after SIGTERM", code)
	}
	after("lost the other")
	gateways[1].start(t)
	gateways[1].AwaitLine(t, "msg=ready")

	// Ann logs out, which leaves the public page. Cat then uses her tab.
	ann.await(0, `auth.removeUser().then(() => notes.add("too late")).catch(e => e.code + " " + e.happened)`, "login false")
	ann.awaitPublicPage()
	ann.name, rows[ann] = "cat", nil
	ann.logInWithProvider("cat")
	after("came later")

	for _, n := range c.nodes {
		if strings.Contains(n.Log(), "eyJ") {
			t.Errorf("%s has logged a token", n.Name)
		}
	}
}

// Better Auth has no OpenID discovery, and issues tokens for addresses that nobody has verified.
func TestGatewayWithBetterAuth(t *testing.T) {
	dir := newPageProject(t)
	c := newCluster(t, 1, optionalLogins(t)...)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/gateway/notes.lua", "-c", c.connect())
	copyFile(t, "testdata/gateway/better-auth.mjs", filepath.Join(dir, "better-auth.mjs"))
	base := "http://" + wiretest.Addrs(t, 1)[0]
	provider := c.startProgram(dir, []string{"node", "better-auth.mjs", base})
	id := provider.readLine()
	unverified := provider.readLine()
	verified := provider.readLine()

	login := gatewayLogin(t, c.connect())
	start := func(issuer, claim string) *process {
		return startGateway(t, login, "--issuer", issuer, "--audience", base, "--jwks-url", base+"/api/auth/jwks", "--claim", claim)
	}
	byEmail := start(base, "email")
	for _, visit := range []struct {
		gateway     *process
		token, want string
	}{
		{start(base, "sub"), unverified, "visitor:" + id + " has 0"},
		{start(base+"/other", "sub"), verified, "issuer (iss) is not"},
		{byEmail, unverified, "not verified"},
		{byEmail, verified, "visitor:ann@example.com has 0"},
	} {
		got := outputIn(t, dir, "curl", "-s", "--oauth2-bearer", visit.token, "http://"+visit.gateway.addr+"/syncsh/v1/call/notes/greeting")
		if !strings.Contains(got, visit.want) {
			t.Errorf("got %s, want %s", got, visit.want)
		}
	}
}

// The development loop of docs/WEB.md: a page has a visitor without a login, and shows the effect of
// a saved script. A second page is a stranger's.
func TestDevelopmentLoop(t *testing.T) {
	dir := newPageProject(t)
	t.Parallel()
	text, err := os.ReadFile("../../../docs/WEB.md")
	if err != nil {
		t.Fatal(err)
	}
	p := &page{t: t, file: "docs/WEB.md", dir: newFakeCheckout(t), addrs: wiretest.Addrs(t, 6)}
	if err := os.Symlink(dir, filepath.Join(p.dir, "packages")); err != nil {
		t.Fatal(err)
	}
	p.shell = openTerminal(t, p.dir, p.env())
	upToGateway, _, _ := strings.Cut(string(text), "## The gateway")
	for _, s := range parsePage(upToGateway) {
		p.runStep(s)
	}
	_, loop, _ := strings.Cut(upToGateway, "\nsyncsh dev ")
	dev, _, _ := strings.Cut(loop, "&")
	_, port, _ := strings.Cut(p.addrs[1], ":")
	p.shell.run(p.toTestAddrs("syncsh dev "+dev+">dev.log 2>&1 </dev/null &"), nil)
	p.shell.run("node_modules/.bin/vite --host 127.0.0.1 --port "+port+" >vite.log 2>&1 </dev/null &", nil)
	p.shell.run("until grep -qs Listening dev.log && grep -qs Local vite.log; do sleep 0.1; done", nil)

	browser := chromium.Start(t)
	ann := &visitor{t: t, name: "ann", tabs: []*chromium.Tab{browser.NewTab(browser.NewProfile())}}
	ann.tabs[0].Must("Page.navigate", map[string]any{"url": "http://" + p.addrs[1]}, nil)
	ann.await(0, `with (document.forms[0]) { text.value = "buy tea"; requestSubmit() } true`, true)
	ann.await(0, `document.querySelector("ul").innerText`, "buy tea")
	p.shell.run(`sed -i 's/return self.by_user.me... or {}/return {me(), self.by_user[me()][1]}/' notes.lua`, nil)
	ann.await(0, `document.querySelector("ul").innerText`, "visitor:ann\nbuy tea")

	_, port, _ = strings.Cut(p.addrs[2], ":")
	p.shell.run("VISITOR= node_modules/.bin/vite --bypass-lock --host 127.0.0.1 --port "+port+" >stranger.log 2>&1 </dev/null &", nil)
	p.shell.run("until grep -qs Local stranger.log; do sleep 0.1; done", nil)
	stranger := &visitor{t: t, name: "a stranger", tabs: []*chromium.Tab{browser.NewTab(browser.NewProfile())}}
	stranger.tabs[0].Must("Page.navigate", map[string]any{"url": "http://" + p.addrs[2]}, nil)
	stranger.await(0, `document.querySelector("h1").innerText`, "Welcome")
	stranger.await(0, `document.forms[0].innerText.includes("log in first")`, true)
}
