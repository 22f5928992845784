package manual

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// startBookingSite starts the booking example's syncsh nodes and nginx, by running the commands in
// the first code block of examples/booking/README.md.
func startBookingSite(t *testing.T) *pagetest.Page {
	clienttest.Require(t)
	chromium.Find(t)
	for _, tool := range []string{"nginx", "openssl", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	t.Parallel()
	p := &pagetest.Page{T: t, File: "examples/booking/README.md", Dir: pagetest.NewFakeCheckout(t), Addrs: wiretest.Addrs(t, 6)}
	text, err := os.ReadFile(filepath.Join(p.Dir, p.File))
	if err != nil {
		t.Fatal(err)
	}
	clienttest.LinkPackages(t, filepath.Join(p.Dir, "packages"))
	p.Shell = pagetest.OpenTerminal(t, p.Dir, p.Env())
	t.Cleanup(func() {
		if t.Failed() {
			p.PrintLogs()
			t.Log(p.Shell.Run("tail run/site/error.log", nil))
		}
	})
	first, _, _ := strings.Cut(string(text), "\n```\n")
	for _, s := range pagetest.ParsePage(first) {
		p.RunStep(s)
		if t.Failed() {
			t.FailNow()
		}
	}
	return p
}

// startRoundRobin starts a proxy that knows no node names, and does only what docs/reference/GATEWAY.md requires.
// It leaves the page and the login service to nginx, and returns its own address.
func startRoundRobin(t *testing.T, p *pagetest.Page) string {
	login, err := url.Parse(strings.TrimSpace(p.Shell.Run("echo ${login%@*}@host", nil)))
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := login.User.Password()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(transport.CloseIdleConnections)
	upstream := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0)}
	var turn atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Scheme, r.URL.Host = "https", p.Addrs[3]
		if path, ok := strings.CutPrefix(r.URL.Path, "/syncsh"); ok {
			me, ask := httptest.NewRecorder(), httptest.NewRequest("GET", "https://"+p.Addrs[3]+"/me", nil)
			ask.Header.Set("Cookie", r.Header.Get("Cookie"))
			upstream.ServeHTTP(me, ask)
			if me.Code != http.StatusOK {
				w.WriteHeader(me.Code)
				return
			}
			r.Header.Set("Syncsh-As", `%proxy "visitor:`+me.Body.String()+`"`)
			r.SetBasicAuth(login.User.Username(), secret)
			r.URL.Host, r.URL.Path = p.Addrs[turn.Add(1)%3], path
		}
		upstream.ServeHTTP(w, r)
	}))
	server.EnableHTTP2, server.Config.ErrorLog = true, upstream.ErrorLog
	server.StartTLS()
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.Listener.Addr().String()
}

// instrumented runs before the page. It shortens the streams' leases, and lets the test cut the tab off
// from the cluster. It counts renewed leases, and keeps each state of the list of bookings.
const instrumented = `{
	const realFetch = fetch;
	Object.assign(window, {offline: false, refused: 0, renewed: 0, shown: []});
	window.fetch = async (url, init) => {
		if (!url.startsWith("/syncsh")) return realFetch(url, init);
		if (offline) throw refused++, new TypeError("offline");
		const response = await realFetch(url, {...init, headers: {...init.headers, Prefer: init.headers.Prefer + ", lease=6"}});
		if (response.ok && url.includes("?index=0&")) renewed++;
		return response;
	};
	new MutationObserver(() => {
		const rows = [...document.querySelectorAll("#mine li")].map(li => li.firstChild.data).join(", ");
		if (rows !== (shown.at(-1) ?? "")) shown.push(rows);
	}).observe(document, {childList: true, characterData: true, subtree: true});
}`

// newVisitor logs in, and opens so many tabs.
func newVisitor(t *testing.T, browser *chromium.Browser, addr, name string, tabs int) *clienttest.Visitor {
	v, profile := &clienttest.Visitor{T: t, Name: name}, browser.NewProfile()
	for i := range tabs {
		tab := browser.NewTab(profile)
		tab.Must("Page.enable", map[string]any{}, nil)
		tab.Must("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": instrumented}, nil)
		tab.Must("Page.navigate", map[string]any{"url": "https://" + addr}, nil)
		v.Tabs = append(v.Tabs, tab)
		if i == 0 {
			logIn(v, 0, name)
		}
		v.Await(i, `document.querySelectorAll("#shows li").length`, 12.0)
	}
	return v
}

// logIn fills in a tab's form, once it is shown.
func logIn(v *clienttest.Visitor, tab int, name string) {
	v.T.Helper()
	v.Await(tab, fmt.Sprintf(`login.elements.name.value = %q, login.elements.password.value = "secret", login.requestSubmit(), true`, name), true)
	v.Await(tab, `visitor.innerText`, name)
}

// awaitLoggedOut waits until a tab asks for a login, and shows no rows.
func awaitLoggedOut(v *clienttest.Visitor, tab int) {
	v.T.Helper()
	v.Await(tab, `!!document.querySelector("#login") && !document.querySelector("li")`, true)
}

// clickRow finds the row that starts with rowPrefix in the HTML list with the given id, and clicks
// that row's button.
func clickRow(v *clienttest.Visitor, tab int, listID, rowPrefix string) {
	v.T.Helper()
	v.Await(tab, fmt.Sprintf(`[...document.querySelectorAll("#%s li")].find(li => li.innerText.startsWith(%q)).lastChild.click(), true`, listID, rowPrefix), true)
}

// Visitors each see and change only their own bookings, live, while they log in and out and the
// nodes restart. Ann shares her browser with Bob, whereas Cat has her own and stays logged in. Each
// of them exists twice: behind nginx, and behind a plain proxy.
func TestBookingPage(t *testing.T) {
	p := startBookingSite(t)
	addrs := map[string]string{"nginx": p.Addrs[3], "plain": startRoundRobin(t, p)}
	browser := chromium.Start(t, "--ignore-certificate-errors", "--process-per-site", "--disable-background-timer-throttling")
	type site struct {
		ann, cat *clienttest.Visitor
		bob      string
	}
	var sites []site
	for proxy, addr := range addrs {
		sites = append(sites, site{newVisitor(t, browser, addr, "änn@"+proxy, 2), newVisitor(t, browser, addr, "cat@"+proxy, 1), "bob@" + proxy})
	}
	// The sites take each step together, so that their waits overlap.
	step := func(do func(s site)) {
		for _, s := range sites {
			do(s)
		}
	}
	step(func(s site) {
		clickRow(s.ann, 0, "shows", "Aida")
		clickRow(s.cat, 0, "shows", "Faust")
		s.ann.AwaitRows("mine", "Aida")
		s.cat.AwaitRows("mine", "Faust")
	})
	step(func(s site) {
		s.cat.AwaitRows("top", "Aida: 2, Faust: 2")
		s.cat.Await(0, `getComputedStyle(document.querySelector("main")).display`, "grid") // a style sheet needs its type
	})

	// Ann books during an outage. While that is retried, Bob logs in from the other tab.
	step(func(s site) {
		s.ann.Await(0, `offline = true`, true)
		clickRow(s.ann, 0, "shows", "Carmen")
		s.ann.Await(0, `refused > 0`, true)
		s.ann.Await(1, fmt.Sprintf(`fetch("/login", {method: "POST", body: JSON.stringify({name: %q, password: "secret"})}).then(r => r.ok)`, s.bob), true)
		s.ann.Await(0, `offline = false`, false)
		s.ann.Await(0, `problem.innerText !== ""`, true)
	})
	step(func(s site) {
		awaitLoggedOut(s.ann, 0)
		awaitLoggedOut(s.ann, 1)
		logIn(s.ann, 1, s.bob)
		clickRow(s.ann, 1, "shows", "Tosca")
		s.ann.AwaitRowsIn(1, "mine", "Tosca")
	})

	// Ann returns, and both tabs show her bookings. Then she logs out in one of them.
	step(func(s site) {
		s.ann.Await(1, `logout.click(), true`, true)
		logIn(s.ann, 1, s.ann.Name)
		s.ann.AwaitRowsIn(1, "mine", "Aida")
		s.ann.Await(0, `/Tosca/.test(shown)`, false)
		s.ann.Tabs[0].Must("Page.reload", map[string]any{}, nil)
		s.ann.AwaitRows("mine", "Aida")
		s.ann.Await(1, `logout.click(), true`, true)
	})
	step(func(s site) {
		awaitLoggedOut(s.ann, 0)
		logIn(s.ann, 1, s.ann.Name)
	})
	step(func(s site) { s.ann.AwaitRows("mine", "Aida") })

	// Her session expires. When she renews it in one tab, both recover.
	step(func(s site) { s.ann.Tabs[0].Must("Network.clearBrowserCookies", map[string]any{}, nil) })
	step(func(s site) {
		awaitLoggedOut(s.ann, 0)
		awaitLoggedOut(s.ann, 1)
		logIn(s.ann, 0, s.ann.Name)
	})
	step(func(s site) {
		s.ann.AwaitRows("mine", "Aida")
		s.cat.Await(0, `renewed > 0`, true)
	})

	for _, name := range []string{"n1", "n2", "n3"} {
		if out := p.Shell.Run("examples/nodes restart "+name, nil); out != "" {
			t.Fatal(out)
		}
	}
	step(func(s site) {
		clickRow(s.ann, 1, "shows", "Norma")
		clickRow(s.cat, 0, "shows", "Otello")
		s.ann.AwaitRows("mine", "Aida, Norma")
		s.cat.AwaitRows("mine", "Faust, Otello")
	})

	// A deploy that changes the query's result reaches the open pages.
	p.Shell.Run(`sed 's/rows\[#rows + 1\] = ticket/rows[#rows + 1] = {id = ticket.id, show = ticket.show:upper()}/' examples/booking/booking.lua >booking.lua`, nil)
	p.Shell.Run("bin/syncsh deploy booking.lua", nil)
	step(func(s site) {
		s.ann.AwaitRows("mine", "AIDA, NORMA")
		clickRow(s.ann, 0, "mine", "NORMA")
		s.ann.AwaitRows("mine", "AIDA")
	})
	step(func(s site) {
		s.cat.AwaitRows("top", "Aida: 2, Faust: 2, Otello: 2, Tosca: 2") // nobody got Carmen
		s.cat.Await(0, `shown.join(" / ")`, "Faust / Faust, Otello / FAUST, OTELLO")
		s.ann.Await(0, `/tosca|faust/i.test(shown)`, false)
	})
}
