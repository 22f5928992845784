//go:build unix

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var browserEngines = []struct {
	name  string
	start func(t *testing.T, project string) func() browserTab
}{{"Chromium", startChromium}, {"Firefox", startFirefox}, {"WebKit", startWebKit}}

// The application of docs/WEB.md and the console work in each browser engine, over HTTP/1.1.
func TestGatewayWithBrowsers(t *testing.T) {
	project := newPageProject(t)
	site := startNotesSite(t, project)
	for _, engine := range browserEngines[:effort.Pick(1, 1, len(browserEngines))] {
		t.Run(engine.name, func(t *testing.T) {
			openTab := engine.start(t, project)
			first := openTab()
			second := openTab()
			site.logIn(t, engine.name)

			site.checkTwoTabs(first, second, site.url+"/")
			first.do(`document.forms[0].text.value = "buy tea"; document.querySelector("button").click()`)
			second.await(`document.querySelector("ul").textContent`, "buy tea")
			site.followLinks(second, 8)
			restored := site.goBack(second)
			if engine.name == "Chromium" && !restored {
				site.awaitRestoredPage(second)
			}

			site.checkTwoTabs(first, second, site.workerURL)
			if engine.name == "Chromium" { // the others don't run out of connections
				site.followLinks(second, 8)
				site.goBack(second)

				second.navigate(site.workerURL + "terminating.html")
				second.await(`location.pathname`, "/terminating.html")
				site.followLinks(second, 8)
				site.goBack(second)
			}

			site.walkThroughConsole(second)
		})
	}
}

// A notesSite is the application of docs/WEB.md.
type notesSite struct {
	cluster    *nodetest.Cluster
	gateway    *nodetest.Member
	dir        string
	url        string
	workerURL  string // of a page on another origin, which shows the banner through a Web Worker
	consoleURL string

	visitor string
	token   string
	banners int // how many have been set
}

const (
	bannerWorker = `import { Cluster } from "syncsh";
if (name === "without locks") delete WorkerNavigator.prototype.locks;
const cluster = new Cluster("%s/syncsh", { token: () => null });
const banner = cluster.store(null, () => cluster.live("notes", "banner"));
banner.subscribe(() => postMessage(banner.getSnapshot().value));`

	workerPage = `<!doctype html><h1></h1><script>
const worker = new Worker("worker.js");
worker.onmessage = ({ data }) => document.querySelector("h1").textContent = data;
</script>`

	// terminatingPage follows the guide's advice for a site that has no Web Locks.
	terminatingPage = `<!doctype html><h1></h1><script>
onpageshow = () => {
  const worker = new Worker("worker.js", { name: "without locks" });
  worker.onmessage = ({ data }) => document.querySelector("h1").textContent = data;
  onpagehide = () => worker.terminate();
};
</script>`
)

func startNotesSite(t *testing.T, project string) *notesSite {
	p := &pagetest.Page{T: t, File: "docs/WEB.md", Dir: pagetest.NewFakeCheckout(t), Addrs: wiretest.Addrs(t, 6)}
	if err := os.Symlink(project, filepath.Join(p.Dir, "packages")); err != nil {
		t.Fatal(err)
	}
	p.Shell = pagetest.OpenTerminal(t, p.Dir, p.Env())
	// This writes the guide's files and builds its page. TestWebPage runs the other commands.
	builds := regexp.MustCompile(`^($|mkdir|echo|npm|syncsh generate|npx vite build)`)
	for _, s := range pagetest.ParsePage(nodetest.MustReadFile(t, "../../../../docs/WEB.md")) {
		if builds.MatchString(s.Command) {
			p.RunStep(s)
		}
	}
	c := nodetest.NewCluster(t, 1, clienttest.OptionalLogins(t)...)
	s := &notesSite{cluster: c, dir: filepath.Join(p.Dir, "notes")}
	c.StartAll()
	c.Syncsh("status", "--wait", wiretest.Patience.String(), "-c", c.Connect())
	c.Syncsh("deploy", filepath.Join(s.dir, "notes.lua"), "-c", c.Connect())

	workerFiles := t.TempDir()
	workerSite := httptest.NewServer(http.FileServer(http.Dir(workerFiles)))
	t.Cleanup(workerSite.Close)
	s.workerURL = workerSite.URL + "/"
	secret := filepath.Join(s.dir, "token.secret")
	nodetest.WriteText(t, secret, clienttest.TokenSecret)
	s.gateway = clienttest.StartGateway(t, clienttest.GatewayLogin(t, c.Connect()), "--secret-file", secret, "--files", filepath.Join(s.dir, "dist"),
		"--public", "notes.banner", "--allow-origin", workerSite.URL)
	s.url = "http://" + s.gateway.Addr
	nodetest.WriteText(t, filepath.Join(workerFiles, "index.html"), workerPage)
	nodetest.WriteText(t, filepath.Join(workerFiles, "terminating.html"), terminatingPage)
	nodetest.WriteText(t, filepath.Join(project, "worker.js"), fmt.Sprintf(bannerWorker, s.url))
	nodetest.OutputIn(t, project, filepath.Join(project, "node_modules/.bin/esbuild"), "worker.js", "--bundle", "--outdir="+workerFiles)

	console := pagetest.OpenTerminal(t, s.dir, p.Env(), "-c", fmt.Sprintf("exec syncsh web --addr %s --timeout %v -c %s", p.Addrs[1], wiretest.Patience, c.Connect()))
	s.consoleURL, _ = console.Take(func(out string) (string, string, bool) {
		address := regexp.MustCompile(`http://\S+#\w+\s`).FindString(out)
		return strings.TrimSpace(address), "", address != ""
	})
	return s
}

// logIn chooses the visitor, who is also an administrator.
func (s *notesSite) logIn(t *testing.T, name string) {
	s.visitor = "visitor:" + name
	s.token = strings.TrimSpace(nodetest.OutputIn(t, s.dir, "node", "sign.js", name))
	s.call(t, "make_admin", s.visitor)
}

func (s *notesSite) call(t *testing.T, args ...string) {
	t.Helper()
	nodetest.OutputIn(t, s.dir, append([]string{nodetest.Binary, "call", "-c", s.cluster.Connect(), "--timeout", wiretest.Patience.String(), "notes"}, args...)...)
}

// checkLive changes the banner, which all the tabs must then show.
func (s *notesSite) checkLive(tabs ...browserTab) {
	t := tabs[0].t
	t.Helper()
	s.banners++
	banner := fmt.Sprint("banner ", s.banners)
	s.call(t, "set_banner", banner, "--as", s.visitor)
	for _, tab := range tabs {
		tab.await(`document.querySelector("h1").textContent`, banner)
	}
}

// checkTwoTabs opens a page in two tabs. When the gateway restarts, both reconnect with the same URL.
func (s *notesSite) checkTwoTabs(first, second browserTab, pageURL string) {
	t := first.t
	t.Log("two tabs of", pageURL)
	for _, tab := range []browserTab{first, second} {
		tab.navigate(pageURL + "#" + s.token)
		tab.await(`location.origin + location.pathname`, pageURL)
	}
	s.checkLive(first, second)
	s.gateway.Kill()
	s.gateway.MustStart(t)
	s.gateway.AwaitLine(t, "msg=ready")
	s.checkLive(first, second)
}

// followLinks visits so many further copies of the tab's page, each of which must be live.
func (s *notesSite) followLinks(tab browserTab, count int) {
	for range count {
		query := fmt.Sprint("?page=", s.banners)
		tab.await(`document.readyState`, "complete") // or the next page could replace this one in the history
		tab.do(`window.wasShown = true; sessionStorage.previous = location.search`)
		tab.leave(fmt.Sprintf(`Object.assign(document.createElement("a"), {href: %q + location.hash}).click()`, query))
		tab.await(`location.search`, query)
		s.checkLive(tab)
	}
}

// goBack returns to the previous page, which must be live. It reports whether the browser had kept that page.
func (s *notesSite) goBack(tab browserTab) (restored bool) {
	previous, err := tab.eval(`sessionStorage.previous`)
	if err != nil {
		tab.t.Fatal(err)
	}
	tab.leave(`history.back()`)
	tab.await(`location.search`, previous)
	s.checkLive(tab)
	wasShown, _ := tab.eval(`window.wasShown === true`)
	tab.t.Log("Back restored the page:", wasShown)
	return wasShown == true
}

// awaitRestoredPage checks that the client lets the browser keep its page for Back. On a busy host, the
// browser doesn't always do that.
func (s *notesSite) awaitRestoredPage(tab browserTab) {
	restored := nodetest.PollUntil(wiretest.Patience, func() bool {
		s.followLinks(tab, 1)
		return s.goBack(tab)
	})
	if !restored {
		tab.t.Error("Back always loads the page anew")
	}
}

// walkThroughConsole calls a method, uses the prompt, finds and edits a value, and looks at the cluster.
func (s *notesSite) walkThroughConsole(tab browserTab) {
	tab.navigate(s.consoleURL)
	tab.click("#objects button", "notes")
	tab.click("#parts button", "Methods")
	tab.click("#method-list button", "set_banner")
	tab.awaitText("#form h2", "set_banner")
	tab.fill("#form textarea", "from the form")
	tab.fill("#form input", s.visitor)
	tab.click("#form button", "Call")
	tab.awaitText("#result", "Applied")

	tab.click("#parts button", "Records")
	tab.awaitText("#rows", "from the form")
	tab.click("#rows button", "banner_text")
	tab.awaitText("#value", "from the form")
	tab.click("#edit", "Edit")
	tab.awaitText("#change", "Read it as")
	tab.fill("#draft", "from the dialog")
	tab.click("#preview", "Preview")
	tab.click("#apply", "")
	tab.awaitText("#undo", "syncsh undo")
	tab.click("#change-close", "Close")

	tab.fill("#input", "notes:banner():upper()")
	tab.do(`document.querySelector("#input").dispatchEvent(new KeyboardEvent("keydown", {key: "Enter"}))`)
	tab.awaitText("#out", "FROM THE DIALOG")

	tab.click("#views button", "Cluster")
	tab.awaitText("#nodes", "leader")
	tab.leave(`history.back()`)
	tab.awaitText("#value", "from the dialog")
}

// A vote on the page of examples/poll counts once, although its first responses are lost.
func TestPollCountsAVoteOnce(t *testing.T) {
	clienttest.Require(t)
	tab := startChromium(t, "")()
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	c.Syncsh("status", "--wait", wiretest.Patience.String(), "-c", c.Connect())
	c.Syncsh("deploy", "../../../../examples/poll/poll.lua", "-c", c.Connect())
	dir := t.TempDir()
	c.Syncsh("generate", "ts", "poll", "-o", filepath.Join(dir, "syncsh.ts"), "-c", c.Connect())
	nodetest.CopyFile(t, "../../../../examples/poll/server.ts", filepath.Join(dir, "server.ts"))
	addr := wiretest.Addrs(t, 1)[0]
	clienttest.StartProgram(c, dir, append(clienttest.CompileClients(c, dir, "server")[0], addr), "SYNCSH_CONNECT="+c.Connect()).ReadLine()

	var posts atomic.Int32
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/tea" || posts.Add(1) > 2 {
			proxy.ServeHTTP(w, r)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		if posts.Load() == 1 {
			panic(http.ErrAbortHandler) // the browser repeats the request
		}
		w.WriteHeader(http.StatusBadGateway) // the page does
	}))
	t.Cleanup(func() {
		site.Listener.Close() // or the page would open its stream again
		site.CloseClientConnections()
	})

	tab.navigate(site.URL)
	tab.await(`document.querySelector("pre").textContent`, "{}")
	for clicks := 1; clicks <= 2; clicks++ {
		tab.do(`document.querySelector("button").click()`)
		tab.await(`document.querySelector("output").value`, "Your vote has counted.")
		tab.await(`document.querySelector("pre").textContent`, fmt.Sprintf(`{"tea":%d}`, clicks))
	}
}
