package e2e

import (
	"crypto/tls"
	"errors"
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
	"time"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// startBookingSite starts the booking example's syncsh nodes and nginx, by running the commands in
// the first code block of examples/booking/README.md.
func startBookingSite(t *testing.T) *page {
	needClients(t)
	chromium.Find(t)
	for _, tool := range []string{"nginx", "openssl", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	t.Parallel()
	p := &page{t: t, file: "examples/booking/README.md", dir: newFakeCheckout(t), addrs: wiretest.Addrs(t, 6)}
	text, err := os.ReadFile(filepath.Join(p.dir, p.file))
	if err != nil {
		t.Fatal(err)
	}
	linkPackages(t, filepath.Join(p.dir, "packages"))
	p.shell = openTerminal(t, p.dir, p.env())
	t.Cleanup(func() {
		if t.Failed() {
			p.printLogs()
			t.Log(p.shell.run("tail run/site/error.log", nil))
		}
	})
	first, _, _ := strings.Cut(string(text), "\n```\n")
	for _, s := range parsePage(first) {
		p.runStep(s)
		if t.Failed() {
			t.FailNow()
		}
	}
	return p
}

// startRoundRobin starts a proxy that knows no node names, and does only what docs/reference/GATEWAY.md requires.
// It leaves the page and the login service to nginx, and returns its own address.
func startRoundRobin(t *testing.T, p *page) string {
	login, err := url.Parse(strings.TrimSpace(p.shell.run("echo ${login%@*}@host", nil)))
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := login.User.Password()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(transport.CloseIdleConnections)
	upstream := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0)}
	var turn atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Scheme, r.URL.Host = "https", p.addrs[3]
		if path, ok := strings.CutPrefix(r.URL.Path, "/syncsh"); ok {
			me, ask := httptest.NewRecorder(), httptest.NewRequest("GET", "https://"+p.addrs[3]+"/me", nil)
			ask.Header.Set("Cookie", r.Header.Get("Cookie"))
			upstream.ServeHTTP(me, ask)
			if me.Code != http.StatusOK {
				w.WriteHeader(me.Code)
				return
			}
			r.Header.Set("Syncsh-As", `%proxy "visitor:`+me.Body.String()+`"`)
			r.SetBasicAuth(login.User.Username(), secret)
			r.URL.Host, r.URL.Path = p.addrs[turn.Add(1)%3], path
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

// A visitor is a browser profile with tabs of the booking page.
type visitor struct {
	t    *testing.T
	name string
	tabs []*chromium.Tab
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
func newVisitor(t *testing.T, browser *chromium.Browser, addr, name string, tabs int) *visitor {
	v, profile := &visitor{t: t, name: name}, browser.NewProfile()
	for i := range tabs {
		tab := browser.NewTab(profile)
		tab.Must("Page.enable", map[string]any{}, nil)
		tab.Must("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": instrumented}, nil)
		tab.Must("Page.navigate", map[string]any{"url": "https://" + addr}, nil)
		v.tabs = append(v.tabs, tab)
		if i == 0 {
			v.logIn(0, name)
		}
		v.await(i, `document.querySelectorAll("#shows li").length`, 12.0)
	}
	return v
}

// logIn fills in a tab's form, once it is shown.
func (v *visitor) logIn(tab int, name string) {
	v.t.Helper()
	v.await(tab, fmt.Sprintf(`login.elements.name.value = %q, login.elements.password.value = "secret", login.requestSubmit(), true`, name), true)
	v.await(tab, `visitor.innerText`, name)
}

// await waits until a JavaScript expression has the expected value in a tab.
func (v *visitor) await(tab int, js string, want any) {
	v.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		got, err := v.tabs[tab].Eval(js)
		if err == nil && got == want {
			return
		}
		if errors.Is(err, chromium.ErrEnded) || time.Now().After(deadline) {
			v.t.Fatalf("%s's tab %d: %s\ngot %v (%v), want %v\n%s", v.name, tab, js, got, err, want, strings.Join(v.tabs[tab].Browser.Errors(), "\n"))
		}
	}
}

// awaitRows waits until, in every tab, the HTML list with the given id is up to date and shows the
// rows in want, which are separated by commas.
func (v *visitor) awaitRows(listID, want string) {
	v.t.Helper()
	for tab := range v.tabs {
		v.awaitRowsIn(tab, listID, want)
	}
}

func (v *visitor) awaitRowsIn(tab int, listID, want string) {
	v.t.Helper()
	v.await(tab, fmt.Sprintf(`[...document.querySelectorAll("#%s:not(.stale) li")].map(li => li.firstChild.data).join(", ")`, listID), want)
}

// awaitLoggedOut waits until a tab asks for a login, and shows no rows.
func (v *visitor) awaitLoggedOut(tab int) {
	v.t.Helper()
	v.await(tab, `!!document.querySelector("#login") && !document.querySelector("li")`, true)
}

// clickRow finds the row that starts with rowPrefix in the HTML list with the given id, and clicks
// that row's button.
func (v *visitor) clickRow(tab int, listID, rowPrefix string) {
	v.t.Helper()
	v.await(tab, fmt.Sprintf(`[...document.querySelectorAll("#%s li")].find(li => li.innerText.startsWith(%q)).lastChild.click(), true`, listID, rowPrefix), true)
}

// Visitors each see and change only their own bookings, live, while they log in and out and the
// nodes restart. Ann shares her browser with Bob, whereas Cat has her own and stays logged in. Each
// of them exists twice: behind nginx, and behind a plain proxy.
func TestBookingPage(t *testing.T) {
	p := startBookingSite(t)
	addrs := map[string]string{"nginx": p.addrs[3], "plain": startRoundRobin(t, p)}
	browser := chromium.Start(t, "--ignore-certificate-errors", "--process-per-site", "--disable-background-timer-throttling")
	type site struct {
		ann, cat *visitor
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
		s.ann.clickRow(0, "shows", "Aida")
		s.cat.clickRow(0, "shows", "Faust")
		s.ann.awaitRows("mine", "Aida")
		s.cat.awaitRows("mine", "Faust")
	})
	step(func(s site) {
		s.cat.awaitRows("top", "Aida: 2, Faust: 2")
		s.cat.await(0, `getComputedStyle(document.querySelector("main")).display`, "grid") // a style sheet needs its type
	})

	// Ann books during an outage. While that is retried, Bob logs in from the other tab.
	step(func(s site) {
		s.ann.await(0, `offline = true`, true)
		s.ann.clickRow(0, "shows", "Carmen")
		s.ann.await(0, `refused > 0`, true)
		s.ann.await(1, fmt.Sprintf(`fetch("/login", {method: "POST", body: JSON.stringify({name: %q, password: "secret"})}).then(r => r.ok)`, s.bob), true)
		s.ann.await(0, `offline = false`, false)
		s.ann.await(0, `problem.innerText !== ""`, true)
	})
	step(func(s site) {
		s.ann.awaitLoggedOut(0)
		s.ann.awaitLoggedOut(1)
		s.ann.logIn(1, s.bob)
		s.ann.clickRow(1, "shows", "Tosca")
		s.ann.awaitRowsIn(1, "mine", "Tosca")
	})

	// Ann returns, and both tabs show her bookings. Then she logs out in one of them.
	step(func(s site) {
		s.ann.await(1, `logout.click(), true`, true)
		s.ann.logIn(1, s.ann.name)
		s.ann.awaitRowsIn(1, "mine", "Aida")
		s.ann.await(0, `/Tosca/.test(shown)`, false)
		s.ann.tabs[0].Must("Page.reload", map[string]any{}, nil)
		s.ann.awaitRows("mine", "Aida")
		s.ann.await(1, `logout.click(), true`, true)
	})
	step(func(s site) {
		s.ann.awaitLoggedOut(0)
		s.ann.logIn(1, s.ann.name)
	})
	step(func(s site) { s.ann.awaitRows("mine", "Aida") })

	// Her session expires. When she renews it in one tab, both recover.
	step(func(s site) { s.ann.tabs[0].Must("Network.clearBrowserCookies", map[string]any{}, nil) })
	step(func(s site) {
		s.ann.awaitLoggedOut(0)
		s.ann.awaitLoggedOut(1)
		s.ann.logIn(0, s.ann.name)
	})
	step(func(s site) {
		s.ann.awaitRows("mine", "Aida")
		s.cat.await(0, `renewed > 0`, true)
	})

	for _, name := range []string{"n1", "n2", "n3"} {
		if out := p.shell.run("examples/nodes restart "+name, nil); out != "" {
			t.Fatal(out)
		}
	}
	step(func(s site) {
		s.ann.clickRow(1, "shows", "Norma")
		s.cat.clickRow(0, "shows", "Otello")
		s.ann.awaitRows("mine", "Aida, Norma")
		s.cat.awaitRows("mine", "Faust, Otello")
	})

	// A deploy that changes the query's result reaches the open pages.
	p.shell.run(`sed 's/rows\[#rows + 1\] = ticket/rows[#rows + 1] = {id = ticket.id, show = ticket.show:upper()}/' examples/booking/booking.lua >booking.lua`, nil)
	p.shell.run("bin/syncsh deploy booking.lua", nil)
	step(func(s site) {
		s.ann.awaitRows("mine", "AIDA, NORMA")
		s.ann.clickRow(0, "mine", "NORMA")
		s.ann.awaitRows("mine", "AIDA")
	})
	step(func(s site) {
		s.cat.awaitRows("top", "Aida: 2, Faust: 2, Otello: 2, Tosca: 2") // nobody got Carmen
		s.cat.await(0, `shown.join(" / ")`, "Faust / Faust, Otello / FAUST, OTELLO")
		s.ann.await(0, `/tosca|faust/i.test(shown)`, false)
	})
}
