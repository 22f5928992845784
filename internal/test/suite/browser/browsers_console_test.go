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
	"sync"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const blogScript = `---@class Blog: syncsh.Object<Blog>
---@field articles table<integer, {slug: string}>
---@field sites {name: string, readers: {city: string, notes: string}[]}[]
---@field likes integer
local Blog = object("blog", {schema = "Blog"})
function Blog:init()
  self.articles, self.sites, self.likes = {}, {{name = "main", readers = {}}}, 0
  for i = 1, 60 do self.articles[i] = {slug = "post-" .. i} end
  for i = 1, 3000 do self.sites[1].readers[i] = {city = "Voss", notes = ("n"):rep(100)} end
end
function Blog.replicated:like() self.likes = self.likes + 1 return "likes: " .. self.likes end`

// In each browser engine, the console changes only what the user meant, and shows nothing stale as live.
func TestGatewayWithConsole(t *testing.T) {
	project := newPageProject(t)
	for _, engine := range browserEngines {
		t.Run(engine.name, func(t *testing.T) {
			s := startConsoleSession(t, engine.start(t, project)())
			s.awaitText("#empty", "syncsh deploy")
			script := filepath.Join(t.TempDir(), "blog.lua")
			nodetest.WriteText(t, script, blogScript)
			s.syncsh("deploy", script)
			s.awaitText("#rows", "articles")
			s.await(`document.querySelector("#empty").hidden`, true)

			s.deleteFromMap()
			s.addRecord()
			s.editInLargeItem()
			s.pressTwice()
			s.stall()
			s.cut()
		})
	}
}

// A consoleSession is a tab with the console, whose connection to syncsh web can fail.
type consoleSession struct {
	browserTab
	cluster *nodetest.Cluster
	stalled sync.RWMutex // holds up responses while it is locked
	isCut   atomic.Bool
}

func startConsoleSession(t *testing.T, tab browserTab) *consoleSession {
	s := &consoleSession{browserTab: tab, cluster: nodetest.NewCluster(t, 1)}
	s.cluster.StartAll()
	s.syncsh("status", "--wait", wiretest.Patience.String())
	addr := wiretest.Addrs(t, 1)[0]
	web := pagetest.OpenTerminal(t, t.TempDir(), os.Environ(), "-c", fmt.Sprintf("exec %s web --addr %s --timeout %v -c %s", nodetest.Binary, addr, wiretest.Patience, s.cluster.Connect()))
	secret, _ := web.Take(func(out string) (string, string, bool) {
		fragment := regexp.MustCompile(`#\w+\s`).FindString(out)
		return strings.TrimSpace(fragment), "", fragment != ""
	})

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy.ModifyResponse = func(*http.Response) error {
		s.stalled.RLock()
		defer s.stalled.RUnlock()
		return nil
	}
	link := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.isCut.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(link.Close)
	tab.navigate(link.URL + "/" + secret)
	return s
}

func (s *consoleSession) syncsh(args ...string) {
	s.t.Helper()
	s.cluster.Syncsh(append(args, "-c", s.cluster.Connect())...)
}

// visit opens a place, and waits for a text in one of its elements.
func (s *consoleSession) visit(place, selector, text string) {
	s.t.Helper()
	s.do(fmt.Sprintf(`location.hash = %q`, "#/"+place))
	s.awaitText(selector, text)
}

func (s *consoleSession) previewAndApply() {
	s.t.Helper()
	s.click("#preview", "")
	s.awaitText("#change-report", "only a preview")
	s.await(`document.querySelector("#change-report").innerText.includes("nothing was changed")`, false)
	s.apply()
}

func (s *consoleSession) apply() {
	s.t.Helper()
	s.click("#apply", "")
	s.awaitText("#undo", "data directory for DIR")
	s.click("#change-close", "Close")
}

func (s *consoleSession) deleteFromMap() {
	s.visit("records/blog/articles/5", "#rows", "post-5")
	s.click("#delete", "")
	s.awaitText("#change-title", "Delete blog.articles[5]")
	s.await(`document.querySelector("#gap").hidden`, true)
	s.apply()
	s.syncsh("exec", `assert(blog.articles[5] == nil and blog.articles[60].slug == "post-60")`)

	s.visit("records/blog/sites/1/readers/4", "#rows", "Voss")
	s.click("#delete", "")
	s.awaitText("#gap", "2,996 later items get new keys")
	s.click("#change-close", "Cancel")
}

func (s *consoleSession) addRecord() {
	s.visit("records/blog/articles", "#rows", "post-50")
	s.click("#add", "")
	s.fill("#new-key", "60")
	s.click("#adding button", "Continue")
	s.awaitText("#key-problem", "blog.articles[60] already exists")
	s.fill("#new-key", "70")
	s.click("#adding button", "Continue")
	s.awaitText("#change-title", "Add blog.articles[70]")
	s.fill("#draft", "{\n  slug = = 1}")
	s.click("#preview", "")
	s.awaitText("#change-report", "line 2, column 10")
	s.fill("#draft", `{slug = "new"}`)
	s.previewAndApply()
	s.syncsh("exec", `assert(blog.articles[70].slug == "new" and table.size(blog.articles) == 60)`)
}

func (s *consoleSession) editInLargeItem() {
	s.visit("records/blog/sites/1/readers/17/city", "#value", "Voss")
	s.click("#edit", "")
	s.awaitText("#change-shown", `blog.sites[1].name == "main"`)
	s.fill("#draft", "Oslo")
	s.previewAndApply()
	s.syncsh("exec", `assert(blog.sites[1].readers[17].city == "Oslo")`)
}

// pressTwice presses Call twice at the same time, but delivers the second press only once the call has ended.
func (s *consoleSession) pressTwice() {
	s.visit("methods/blog?method=like", "#form h2", "like")
	s.do(`window.call = document.querySelector("#form .primary");
		window.presses = [1, 2].map(() => new MouseEvent("click", {bubbles: true, cancelable: true}));
		call.dispatchEvent(presses[0])`)
	s.awaitText("#result", "likes: 1")
	s.do(`call.dispatchEvent(presses[1])`)
	s.await(`performance.now() - presses[1].timeStamp > 600 && !call.ariaBusy`, true)
	s.syncsh("exec", `assert(blog.likes == 1)`)
	s.click("#form button", "Call")
	s.awaitText("#result", "likes: 2")
}

func (s *consoleSession) stall() {
	s.visit("records/blog/likes", "#value", "2")
	func() {
		s.stalled.Lock()
		defer s.stalled.Unlock()
		s.syncsh("call", "blog", "like")
		s.awaitText("#health", "not responding")
		s.await(`document.body.innerText.includes("live, index")`, false)
	}()
	s.await(`document.body.innerText.includes("live, index")`, true)
	if shown, err := s.eval(`document.querySelector("#value").innerText`); shown != "3" {
		s.t.Errorf("after the stall, the live value is %v (%v), want 3", shown, err)
	}
	s.awaitText("#health", "Healthy")
}

// cut loses a call, while a script has a draft.
func (s *consoleSession) cut() {
	s.visit("source/blog", "#paper", "function Blog:init")
	s.fill("#source", blogScript+"\n-- a draft")
	s.visit("methods/blog?method=like", "#form h2", "like")
	s.isCut.Store(true)
	s.click("#form button", "Call")
	s.awaitText("#doubt", "Outcome unknown")
	s.awaitText("#health", "not responding")
	s.isCut.Store(false)
	s.awaitText("#health", "Healthy")
	s.click("#doubt button", "Dismiss")
	s.await(`document.querySelector("#doubt").hidden && document.querySelector("#over").hidden`, true)
	s.visit("records/blog/likes", "#value", "3")
	s.visit("source/blog", "#paper", "-- a draft")
	s.click("#discard", "")
}

// awaitText waits until an element is visible and has a text. It and the next two methods are for the console.
func (tab browserTab) awaitText(selector, text string) {
	tab.t.Helper()
	tab.await(fmt.Sprintf(`(e => e.offsetHeight > 0 && e.innerText.includes(%q))(document.querySelector(%q))`, text, selector), true)
}

// click clicks the first element that is usable, and whose label begins with a text.
func (tab browserTab) click(selector, text string) {
	tab.t.Helper()
	tab.do(fmt.Sprintf(`[...document.querySelectorAll(%q)].find(e => e.offsetHeight && !e.disabled && e.textContent.startsWith(%q)).click()`, selector, text))
}

func (tab browserTab) fill(selector, text string) {
	tab.t.Helper()
	tab.do(fmt.Sprintf(`const e = document.querySelector(%q); e.value = %q; e.dispatchEvent(new Event("input", {bubbles: true}))`, selector, text))
}
