package browser

import (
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
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// newPageProject returns a directory in which the npm packages can be imported.
func newPageProject(t *testing.T) string {
	clienttest.Require(t)
	chromium.Find(t)
	dir := t.TempDir()
	clienttest.LinkPackages(t, dir)
	nodetest.WriteText(t, filepath.Join(dir, "package.json"), `{"type": "module"}`)
	return dir
}

// newBalancer returns a load balancer that takes turns, with neither affinity nor health checks. It
// has not started yet.
func newBalancer(t *testing.T, gateways *[]*nodetest.Member) *httptest.Server {
	var turn atomic.Int32
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", (*gateways)[int(turn.Add(1))%len(*gateways)].Addr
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
func logInWithProvider(v *clienttest.Visitor, name string) {
	v.T.Helper()
	awaitPublicPage(v)
	v.Await(0, `auth.signinRedirect({prompt: "login consent"}), true`, true)
	v.Await(0, fmt.Sprintf(`with (document.forms[0]) { login.value = %q; password.value = "secret"; submit() } true`, name), true)
	v.Await(0, `document.querySelector("[value=consent]").form.submit(), true`, true)
	awaitPublicPage(v)
	v.Await(0, `auth.signinCallback().then(() => true)`, true)
	v.Await(0, `greeting.innerText + mine.className`, "visitor:"+name+" has 0")
	v.Await(0, `seen.errors.length = seen.streams = 0`, 0.0)
}

// awaitPublicPage waits until the page shows its public query, which has never failed, and no notes.
func awaitPublicPage(v *clienttest.Visitor) {
	v.T.Helper()
	v.Await(0, `greeting.innerText + seen.publicErrors`, "visitor: has 0")
	v.Await(0, `seen.errors[0] + " " + mine.children.length`, "login 0")
}

// Two visitors log in with an OpenID provider, and then notice nothing while their tokens are refreshed,
// the keys rotate, and the leader and the gateways fail. Ann's page comes through a load balancer. Bob's
// is on another origin, and knows both gateways.
func TestGatewayWithProvider(t *testing.T) {
	dir := newPageProject(t)
	c := nodetest.NewCluster(t, 3)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	for _, n := range c.Nodes {
		n.Args = append(n.Args, "--key-file", c.Key)
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/gateway/notes.lua", "-c", c.Connect())
	login := c.Syncsh("user", "add", "site", "call:notes.add,notes.mine,notes.greeting", "as:visitor:*", "-c", c.Connect())

	public := t.TempDir()
	var gateways []*nodetest.Member
	balancer := newBalancer(t, &gateways)
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.TrimSuffix(r.URL.Path, "callback")
		http.FileServer(http.Dir(public)).ServeHTTP(w, r)
	}))
	t.Cleanup(files.Close)
	annsOrigin, bobsOrigin := "http://"+balancer.Listener.Addr().String(), files.URL

	providerAddr := wiretest.Addrs(t, 1)[0]
	for _, file := range []string{"provider.mjs", "page.tsx"} {
		nodetest.CopyFile(t, "../testdata/gateway/"+file, filepath.Join(dir, file))
	}
	provider := clienttest.StartProgram(c, dir, []string{"node", "provider.mjs", providerAddr, annsOrigin, bobsOrigin})
	provider.ReadLine()
	for range 2 {
		gateways = append(gateways, clienttest.StartGateway(t, login, "--issuer", "http://"+providerAddr, "--files", public, "--allow-origin", bobsOrigin))
	}
	balancer.Start()

	c.Syncsh("generate", "ts", "--runtime", "import", "notes", "-o", filepath.Join(dir, "objects.ts"), "-c", c.Connect())
	nodetest.OutputIn(t, dir, filepath.Join(dir, "node_modules", clienttest.TSCPath), "--strict", "--noEmit", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", "--jsx", "react-jsx", "page.tsx")
	nodetest.OutputIn(t, dir, filepath.Join(dir, "node_modules/.bin/esbuild"), "page.tsx", "--bundle", "--format=esm", "--jsx=automatic", "--outfile="+filepath.Join(public, "page.js"),
		fmt.Sprintf(`--define:ISSUER="http://%s"`, providerAddr),
		fmt.Sprintf(`--define:TARGETS={%q: "/syncsh", %q: "http://%s/syncsh,http://%s/syncsh"}`, annsOrigin, bobsOrigin, gateways[0].Addr, gateways[1].Addr))
	nodetest.WriteText(t, filepath.Join(public, "index.html"), `<!doctype html><div id="root"></div><script type="module" src="/page.js"></script>`)

	browser := chromium.Start(t, "--disable-background-timer-throttling")
	open := func(name, origin string) *clienttest.Visitor {
		v := &clienttest.Visitor{T: t, Name: name, Tabs: []*chromium.Tab{browser.NewTab(browser.NewProfile())}}
		v.Tabs[0].Must("Page.navigate", map[string]any{"url": origin}, nil)
		logInWithProvider(v, name)
		return v
	}
	ann, bob := open("ann", annsOrigin), open("bob", bobsOrigin)
	rows := map[*clienttest.Visitor][]string{}
	// After each event both add a note, and must see exactly their own.
	after := func(event string) {
		t.Helper()
		t.Log(event)
		for _, v := range []*clienttest.Visitor{ann, bob} {
			note := v.Name + " " + event
			if got, err := v.Tabs[0].Eval(fmt.Sprintf(`notes.add(%q).then(() => "ok", String)`, note)); got != "ok" {
				t.Fatalf("%s: got %v (%v)", note, got, err)
			}
			rows[v] = append(rows[v], note)
			v.AwaitRows("mine", strings.Join(rows[v], ", "))
			v.Await(0, `greeting.innerText`, fmt.Sprintf("visitor:%s has %d", v.Name, len(rows[v])))
			v.Await(0, `seen.errors.join() + seen.publicErrors`, "")
		}
	}
	after("logged in")

	// The first tokens have expired by the time of the fifth, and the streams of the login are still open.
	for _, v := range []*clienttest.Visitor{ann, bob} {
		v.Await(0, `seen.tokens >= 5`, true)
		v.Await(0, `seen.streams`, 0.0)
	}
	after("refreshed")

	provider.SendLine("rotate")
	key := provider.ReadLine()
	ann.Await(0, `seen.key`, key)
	bob.Await(0, `seen.key`, key)
	after("got a new key")

	leader := c.AwaitHealthy(3).Leader
	c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodetest.Member) bool { return n.Name == leader })].Kill()
	after("lost the leader")

	// Whichever gateway has a visitor's stream is stopped once.
	gateways[0].Kill()
	after("lost a gateway")
	gateways[0].MustStart(t)
	gateways[0].AwaitLine(t, "msg=ready")
	if code := gateways[1].Stop(t); code != 0 {
		t.Errorf("the gateway exits with %d after SIGTERM", code)
	}
	after("lost the other")
	gateways[1].MustStart(t)
	gateways[1].AwaitLine(t, "msg=ready")

	// Ann logs out, which leaves the public page. Cat then uses her tab.
	ann.Await(0, `auth.removeUser().then(() => notes.add("too late")).catch(e => e.code + " " + e.happened)`, "login false")
	awaitPublicPage(ann)
	ann.Name, rows[ann] = "cat", nil
	logInWithProvider(ann, "cat")
	after("came later")

	for _, n := range c.Nodes {
		if strings.Contains(n.Log(), "eyJ") {
			t.Errorf("%s has logged a token", n.Name)
		}
	}
}

// Better Auth has no OpenID discovery, and issues tokens for addresses that nobody has verified.
func TestGatewayWithBetterAuth(t *testing.T) {
	dir := newPageProject(t)
	c := nodetest.NewCluster(t, 1, clienttest.OptionalLogins(t)...)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/gateway/notes.lua", "-c", c.Connect())
	nodetest.CopyFile(t, "../testdata/gateway/better-auth.mjs", filepath.Join(dir, "better-auth.mjs"))
	base := "http://" + wiretest.Addrs(t, 1)[0]
	provider := clienttest.StartProgram(c, dir, []string{"node", "better-auth.mjs", base})
	id := provider.ReadLine()
	unverified := provider.ReadLine()
	verified := provider.ReadLine()

	login := clienttest.GatewayLogin(t, c.Connect())
	start := func(issuer, claim string) *nodetest.Member {
		return clienttest.StartGateway(t, login, "--issuer", issuer, "--audience", base, "--jwks-url", base+"/api/auth/jwks", "--claim", claim)
	}
	byEmail := start(base, "email")
	for _, visit := range []struct {
		gateway     *nodetest.Member
		token, want string
	}{
		{start(base, "sub"), unverified, "visitor:" + id + " has 0"},
		{start(base+"/other", "sub"), verified, "issuer (iss) is not"},
		{byEmail, unverified, "not verified"},
		{byEmail, verified, "visitor:ann@example.com has 0"},
	} {
		got := nodetest.OutputIn(t, dir, "curl", "-s", "--oauth2-bearer", visit.token, "http://"+visit.gateway.Addr+"/syncsh/v1/call/notes/greeting")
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
	text, err := os.ReadFile("../../../../docs/WEB.md")
	if err != nil {
		t.Fatal(err)
	}
	p := &pagetest.Page{T: t, File: "docs/WEB.md", Dir: pagetest.NewFakeCheckout(t), Addrs: wiretest.Addrs(t, 6)}
	if err := os.Symlink(dir, filepath.Join(p.Dir, "packages")); err != nil {
		t.Fatal(err)
	}
	p.Shell = pagetest.OpenTerminal(t, p.Dir, p.Env())
	upToGateway, _, _ := strings.Cut(string(text), "## The gateway")
	for _, s := range pagetest.ParsePage(upToGateway) {
		p.RunStep(s)
	}
	_, loop, _ := strings.Cut(upToGateway, "\nsyncsh dev ")
	dev, _, _ := strings.Cut(loop, "&")
	_, port, _ := strings.Cut(p.Addrs[1], ":")
	p.Shell.Run(p.ToTestAddrs("syncsh dev "+dev+">dev.log 2>&1 </dev/null &"), nil)
	p.Shell.Run("node_modules/.bin/vite --host 127.0.0.1 --port "+port+" >vite.log 2>&1 </dev/null &", nil)
	p.Shell.Run("until grep -qs Listening dev.log && grep -qs Local vite.log; do sleep 0.1; done", nil)

	browser := chromium.Start(t)
	ann := &clienttest.Visitor{T: t, Name: "ann", Tabs: []*chromium.Tab{browser.NewTab(browser.NewProfile())}}
	ann.Tabs[0].Must("Page.navigate", map[string]any{"url": "http://" + p.Addrs[1]}, nil)
	ann.Await(0, `with (document.forms[0]) { text.value = "buy tea"; requestSubmit() } true`, true)
	ann.Await(0, `document.querySelector("ul").innerText`, "buy tea")
	p.Shell.Run(`sed -i 's/return self.by_user.me... or {}/return {me(), self.by_user[me()][1]}/' notes.lua`, nil)
	ann.Await(0, `document.querySelector("ul").innerText`, "visitor:ann\nbuy tea")

	_, port, _ = strings.Cut(p.Addrs[2], ":")
	p.Shell.Run("VISITOR= node_modules/.bin/vite --bypass-lock --host 127.0.0.1 --port "+port+" >stranger.log 2>&1 </dev/null &", nil)
	p.Shell.Run("until grep -qs Local stranger.log; do sleep 0.1; done", nil)
	stranger := &clienttest.Visitor{T: t, Name: "a stranger", Tabs: []*chromium.Tab{browser.NewTab(browser.NewProfile())}}
	stranger.Tabs[0].Must("Page.navigate", map[string]any{"url": "http://" + p.Addrs[2]}, nil)
	stranger.Await(0, `document.querySelector("h1").innerText`, "Welcome")
	stranger.Await(0, `document.forms[0].innerText.includes("log in first")`, true)
}
