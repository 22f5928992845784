package page

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/webui/play"
)

var pictures = flag.String("pictures", "", "write screenshots into this directory")

func TestMain(m *testing.M) {
	shell.CompleteTimeout = patience
	m.Run()
}

// startPlayground serves a playground and returns its URL, including the secret.
func startPlayground(t *testing.T) string {
	t.Helper()
	p, err := play.New(play.Default(), 0)
	if err != nil {
		t.Fatal(err)
	}
	const secret = "SECRET"
	s := httptest.NewServer(Handler(Play, p, secret))
	t.Cleanup(func() { s.Close(); p.Close() })
	return s.URL + "/#" + secret
}

// tourButton returns a JavaScript expression that finds the button with the given text. It searches
// the instructions for the current step of the playground's guided tour.
func tourButton(text string) string {
	return fmt.Sprintf(`[...document.querySelectorAll("#say p button")].find(b => b.textContent === %q)`, text)
}

// awaitStep waits until the playground shows step n of its guided tour, counting from 1.
func (b *browser) awaitStep(n int) {
	b.t.Helper()
	b.awaitTrue(fmt.Sprintf(`document.querySelectorAll("#steps button")[%d]?.getAttribute("aria-current") === "step"`, n-1))
}

// followTour follows the playground's guided tour as a visitor would, with real mouse clicks. The
// file names of the screenshots that it saves start with screenshotPrefix.
func followTour(b *browser, screenshotPrefix string) {
	b.awaitStep(1)
	b.saveScreenshot(screenshotPrefix + "-1.png")
	messages := b.watchFor(`document.querySelectorAll("#dots circle").length > 2`)
	b.click(tourButton("counter:inc()"))
	b.awaitTrue(messages)
	b.saveScreenshot(screenshotPrefix + "-1-call.png")
	b.awaitStep(2)
	election := b.watchFor(`document.querySelector(".node.asks, .node.candidate")`)
	b.click(`document.querySelector(".node.leader")`)
	b.awaitTrue(`document.querySelector(".node.off")`)
	b.click(tourButton("counter:inc()"))
	b.awaitTrue(election)
	b.saveScreenshot(screenshotPrefix + "-2-election.png")
	b.awaitStep(3)
	b.saveScreenshot(screenshotPrefix + "-3.png")
	b.click(`document.querySelector(".node.off")`)
	b.awaitStep(4)
	b.click(`document.querySelector(".hit")`)
	b.awaitTrue(`document.querySelector(".link.cut")`)
	b.click(tourButton("counter:inc()"))
	b.awaitTrue(`document.querySelector("#say p").textContent.includes("restore")`)
	b.checkTextVisible()
	b.saveScreenshot(screenshotPrefix + "-4.png")
	b.click(`document.querySelector(".link.cut + .hit")`)
	b.awaitStep(5)
	b.click(tourButton("counter"))
	b.saveScreenshot(screenshotPrefix + "-5-editor.png")
	b.replaceInEditor("(by or 1)", "(by or 10)")
	b.checkTextVisible()
	b.saveScreenshot(screenshotPrefix + "-5-edited.png")
	b.click(`document.getElementById("deploy")`)
	b.awaitStep(6)
	b.saveScreenshot(screenshotPrefix + "-6.png")
	b.click(`document.getElementById("input")`)
	b.typeText("counter:inc()")
	b.pressKey("Enter", 13)
	b.awaitTrue(`document.querySelector("#out pre:last-child").textContent === "13"`)
	b.click(`document.querySelector("#tabs button")`)
	b.saveScreenshot(screenshotPrefix + "-6-log.png")
	for range 2 { // simulate a double click
		b.click(`document.querySelectorAll("#size button")[1]`)
	}
	b.awaitTrue(`!beginning && document.querySelectorAll(".node").length === 5 && document.querySelector(".node.leader")`)
	b.run(`kv:set("colour", "blue") return counter:inc()`)
	b.awaitTrue(`document.querySelector("#out pre:last-child")?.textContent === "1"`)
	b.awaitTrue(`[...document.querySelectorAll(".label")].every(e => e.textContent.includes("blue"))`)
	b.checkTextVisible()
	b.saveScreenshot(screenshotPrefix + "-five.png")
	b.checkNoConsoleErrors()
}

// The playground also works when it is served as static files by an ordinary web server.
func TestStaticSite(t *testing.T) {
	effort.Release(t) // compiling to WebAssembly takes long
	requireBrowser(t)
	t.Parallel()
	dir := t.TempDir()
	if out, err := exec.Command("go", "run", "./site", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	const bytesMax = 5_500_000
	if f, err := os.Stat(filepath.Join(dir, "play.bin")); err != nil || f.Size() > bytesMax {
		t.Errorf("%d bytes, %v: at most %d are wanted", f.Size(), err, bytesMax)
	}
	files := http.FileServer(http.Dir(dir))
	for _, theme := range themes {
		t.Run(theme.name, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				// Some web servers send this file with "Content-Encoding: gzip" and others do not.
				// To cover both, send the header only in the subtest for the dark theme.
				if theme.dark && r.URL.Path == "/play.bin" {
					w.Header().Set("Content-Encoding", "gzip")
				}
				files.ServeHTTP(w, r)
			}))
			defer s.Close()
			b := openBrowser(t, s.URL, theme.width, theme.height, theme.dark)
			b.awaitStep(1)
			t.Logf("ready after %.1f s", b.eval("performance.now() / 1000"))
			followTour(b, "site-"+theme.name)
		})
	}
}

// checkTextVisible checks that all text on the page is fully visible. It fails the test if any is
// clipped or covered, except for text that ends in an ellipsis and is shown in full on hover.
func (b *browser) checkTextVisible() {
	b.t.Helper()
	hidden := b.eval(`[...document.querySelectorAll("button, #say p, header *, .foot *, th, #legend li, #out pre, .label div")].filter(e => {
		const r = e.getBoundingClientRect();
		return r.width && (e.scrollHeight > e.clientHeight + 1 && e.matches(".label div") || e.scrollWidth > e.clientWidth + 1 && getComputedStyle(e).display !== "inline" || r.right > innerWidth || r.bottom > innerHeight);
	}).map(e => e.tagName + " " + e.textContent).join("; ")`)
	if hidden != "" {
		b.t.Errorf("cut off: %s", hidden)
	}
}

// themes lists the light and dark themes in which the playground is tested, each with a common
// screen size.
var themes = []struct {
	name          string
	dark          bool
	width, height int
}{{"light", false, 1280, 720}, {"dark", true, 1440, 900}}

func TestGuidedTour(t *testing.T) {
	t.Parallel()
	// A normal run tests only the dark theme here, and leaves the light theme to TestStaticSite. A
	// thorough run tests both themes.
	for _, theme := range effort.Pick(themes[1:], themes[1:], themes) {
		t.Run(theme.name, func(t *testing.T) {
			t.Parallel()
			b := openBrowser(t, startPlayground(t), theme.width, theme.height, theme.dark)
			followTour(b, theme.name)
		})
	}
}

// A visitor can read an experiment and watch the log at the same time.
func TestExperimentsBesideTheLog(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startPlayground(t), 1280, 720, false)
	b.awaitStep(1)
	const instructions = `document.querySelector("#experiments details p")`
	b.awaitTrue(`!` + instructions + `.checkVisibility()`)
	b.run(`for i = 1, 12 do kv:set("k", i) end return "filled"`)
	b.awaitTrue(`document.querySelector("#out pre:last-child")?.textContent === '"filled"'`)
	b.click(`document.querySelector("#experiments summary")`)
	b.click(`document.querySelector("#experiments details summary")`)
	b.run(b.eval(instructions + `.querySelector("code").textContent`).(string))
	b.awaitTrue(`document.querySelector("#out pre:last-child")?.textContent === "1"`)
	b.awaitTrue(instructions + `.checkVisibility() && document.getElementById("log").clientHeight > 200`)
	if b.eval(`$("log").scrollTop > 0`) != true {
		t.Error("the log shows its first entries, want it to follow the newest")
	}
	b.checkTextVisible()
	b.saveScreenshot("experiments.png")
	b.checkNoConsoleErrors()
}

// replaceInEditor replaces the first occurrence of old in the playground's editor, as a user would
// by selecting it and typing the replacement.
func (b *browser) replaceInEditor(old, replacement string) {
	b.t.Helper()
	b.eval(fmt.Sprintf(`(s => { const at = s.value.indexOf(%[1]q); s.focus(); s.setSelectionRange(at, at + %[1]q.length); })(document.getElementById("source"))`, old))
	b.typeText(replacement)
}

// A user writes an object in the playground's editor, fixes an error in it, and calls it using
// completion and hints.
func TestWriteAnObject(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startPlayground(t), 1280, 720, false)
	b.awaitStep(1)
	tab := func(name string) string {
		return fmt.Sprintf(`[...document.querySelectorAll("#tabs button")].find(b => b.textContent === %q)`, name)
	}
	b.click(tab("+"))
	b.replaceInEditor("{}", "nothing.there")
	b.click(`document.getElementById("deploy")`)
	b.awaitTrue(`document.querySelector("#said.error")?.textContent.includes("guests.lua:5")`)
	b.saveScreenshot("write-error.png")
	b.replaceInEditor("nothing.there", "{}")
	b.click(`document.getElementById("deploy")`)
	b.click(tab("guests"))
	b.click(`document.getElementById("input")`)
	b.typeText("gue")
	b.awaitTrue(`document.querySelector("#hint button")?.textContent === "guests"`)
	b.pressKey("Tab", 9)
	b.typeText(":a")
	b.awaitTrue(`document.querySelector("#hint button")?.textContent === "add("`)
	b.pressKey("Tab", 9)
	b.awaitTrue(`document.getElementById("hint").textContent.includes("guests:add(name)")`)
	b.saveScreenshot("write-hint.png")
	b.typeText(`"ann")`)
	b.pressKey("Enter", 13)
	b.awaitTrue(`document.querySelector("#out pre:last-child").textContent === "1"`)
	b.awaitTrue(`[...document.querySelectorAll(".label span")].filter(e => e.previousSibling.data.startsWith("guests") && e.title === 'names = {"ann"}').length === 3`)
	// The playground shows a single call in slow motion, but must speed up for a loop of calls. If
	// it did not, this many calls would make the test time out.
	calls := effort.Pick(500, 500, 3000)
	b.run(fmt.Sprintf("for i = 1, %d do counter:inc() end return counter.value", calls))
	b.awaitTrue(fmt.Sprintf(`document.querySelector("#out pre:last-child").textContent === "%d"`, calls))
	b.checkNoConsoleErrors()
}

// Changing the cluster's size starts a new cluster. The editor must keep its undeployed drafts, and
// the user must be able to deploy them to the new cluster. That must work even if a deploy to the
// old cluster was still pending.
func TestDrafts(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startPlayground(t), 1280, 720, false)
	b.awaitStep(1)
	// openTab selects an editor tab from JavaScript. A real mouse click could miss, because the
	// tabs are redrawn whenever an object appears.
	openTab := func(tab string) {
		button := fmt.Sprintf(`[...document.querySelectorAll("#tabs button")].find(b => b.textContent === %q)`, tab)
		b.awaitTrue(button)
		b.eval(button + ".click()")
	}
	const deploy = `document.getElementById("deploy")`
	openTab("+")
	b.click(deploy)
	openTab("guests")
	b.replaceInEditor("{}", "{'ann'}")
	openTab("counter")
	b.replaceInEditor("(by or 1)", "(by or 10)")
	b.click(`[...document.querySelectorAll("#pace button")].find(b => b.textContent === "pause")`)
	b.awaitTrue(`slowly === Infinity`)
	b.click(deploy)
	b.awaitTrue(deploy + `.disabled`)
	b.click(`document.querySelectorAll("#size button")[1]`)
	b.awaitTrue(`!beginning && nodes.length === 5`)
	b.click(`[...document.querySelectorAll("#pace button")].find(b => b.textContent === "auto")`)
	for _, draft := range [][2]string{{"guests.lua •", "{'ann'}"}, {"counter •", "(by or 10)"}} {
		openTab(draft[0])
		b.awaitTrue(fmt.Sprintf(`document.getElementById("source").value.includes(%q)`, draft[1]))
		b.awaitTrue(`!` + deploy + `.disabled`)
		b.click(deploy)
		b.awaitTrue(`!sent`)
	}
	b.awaitTrue(`Object.keys(drafts).length === 0 && objects.some(o => o.name === "guests")`)
	b.checkNoConsoleErrors()
}

// The playground's guided tour normally suggests calling a method that takes no arguments. In this
// test the user supplies an object whose only method needs an argument. The tour must still work,
// by offering tab completion instead of a complete call.
func TestUserObject(t *testing.T) {
	t.Parallel()
	p, err := play.New([]command.Script{{Name: "tanks.lua", Source: "local Tanks = object 'tanks' function Tanks:init() self.left = 9 end function Tanks.replicated:destroy(n) self.left = self.left - n end"}}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	s := httptest.NewServer(Handler(Play, p, "SECRET"))
	defer s.Close()
	b := openBrowser(t, s.URL+"/#SECRET", 1280, 720, false)
	b.awaitStep(1)
	b.click(tourButton("tanks:"))
	b.awaitTrue(`document.querySelector("#hint button")?.textContent === "destroy("`)
	b.pressKey("Tab", 9)
	b.typeText("3)")
	b.pressKey("Enter", 13)
	b.awaitStep(2)
	// Using only the keyboard, turn the leader off and then on again.
	for _, role := range []string{"leader", "off"} {
		b.awaitTrue(`document.querySelector(".node.` + role + `[tabindex='0']")`)
		b.eval(`document.querySelector(".node.` + role + `").focus()`)
		b.pressKey("Enter", 13)
		b.awaitTrue(`!document.activeElement.matches(".` + role + `")`)
	}
	b.checkNoConsoleErrors()
}

// Requests that a web page of another origin makes through the browser are refused, even if that
// page knows the server's secret.
func TestCrossOriginRequests(t *testing.T) {
	const secret = "SECRET"
	h := Handler(Play, stubAsker{}, secret)
	for _, c := range []struct {
		what, host, origin, site, password string
		status                             int
	}{
		{"the page", "127.0.0.1:80", "http://127.0.0.1:80", "same-origin", secret, http.StatusOK},
		{"curl", "localhost:80", "", "", secret, http.StatusOK},
		{"no secret", "127.0.0.1:80", "http://127.0.0.1:80", "same-origin", "", http.StatusForbidden},
		{"a wrong secret", "127.0.0.1:80", "", "", "SECRET2", http.StatusForbidden},
		{"another site", "127.0.0.1:80", "http://example.com", "cross-site", secret, http.StatusForbidden},
		{"another port", "127.0.0.1:80", "http://127.0.0.1:81", "same-site", secret, http.StatusForbidden},
		{"a file", "127.0.0.1:80", "null", "", secret, http.StatusForbidden},
		{"an old browser", "127.0.0.1:80", "http://example.com", "", secret, http.StatusForbidden},
		{"a name that points here", "example.com:80", "http://example.com:80", "same-origin", secret, http.StatusMisdirectedRequest},
		{"no name", "", "", "", secret, http.StatusMisdirectedRequest},
	} {
		r := httptest.NewRequest("POST", "/ask", strings.NewReader("{}"))
		r.Host = c.host
		for name, value := range map[string]string{"Origin": c.origin, "Sec-Fetch-Site": c.site} {
			if value != "" {
				r.Header.Set(name, value)
			}
		}
		if c.password != "" {
			r.SetBasicAuth("", c.password)
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != c.status || (w.Body.String() == "answer") != (c.status == http.StatusOK) {
			t.Errorf("%s: %d %s", c.what, w.Code, w.Body)
		}
	}
}

type stubAsker struct{}

func (stubAsker) Ask(context.Context, []byte) []byte { return []byte("answer") }

// In a real browser, a web page of another origin gets no access to the server, even if that page
// knows the secret.
func TestCrossOriginPage(t *testing.T) {
	t.Parallel()
	var reached atomic.Int32
	h := Handler(Play, stubAsker{}, "SECRET")
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		resp := httptest.NewRecorder()
		h.ServeHTTP(resp, r)
		if r.Method == "POST" && resp.Code == http.StatusOK {
			reached.Add(1)
		}
		w.WriteHeader(resp.Code)
		w.Write(resp.Body.Bytes())
	}))
	defer s.Close()
	otherOrigin := httptest.NewServer(http.NotFoundHandler())
	defer otherOrigin.Close()
	b := openBrowser(t, otherOrigin.URL, 1280, 720, false)
	b.awaitTrue(`document.body?.textContent.includes("404")`)
	// The script ends by submitting a form, which navigates away from the page. The JavaScript
	// operator "void" discards the script's promise, so that b.eval does not wait for it.
	b.eval(fmt.Sprintf(`void (async at => {
		const login = {Authorization: "Basic " + btoa(":SECRET")};
		for (const how of [{}, {headers: login}, {mode: "no-cors", headers: login}, {mode: "no-cors", credentials: "include"}])
			await fetch(at + "/ask", {method: "POST", body: "{}", ...how}).catch(() => {});
		const form = document.createElement("form"); // the browser takes the login from its address
		Object.assign(form, {method: "POST", action: at.replace("//", "//:SECRET@") + "/ask", enctype: "text/plain"});
		document.body.append(form);
		form.submit();
	})(%q)`, s.URL))
	b.awaitTrue(`document.body?.textContent.includes("refused")`)
	if n := reached.Load(); n > 0 {
		t.Errorf("%d requests of a stranger's page were answered", n)
	}
}

// Strings from the cluster are displayed literally, never as HTML or script.
func TestMarkupIsShownLiterally(t *testing.T) {
	b := openBrowser(t, startPlayground(t), 1280, 720, false)
	b.awaitStep(1)
	const evil = `<img src=x onerror="document.title='broken'"><script>document.title='broken'</script>`
	b.click(`document.getElementById("input")`)
	b.typeText("kv:set([[" + evil + "]], [[" + evil + "]]) error([[" + evil + "]])")
	b.pressKey("Enter", 13)
	b.awaitTrue(`document.querySelector("#out .error")?.textContent.includes("onerror")`)
	b.awaitTrue(`[...document.querySelectorAll(".label span")].some(e => e.textContent.includes("<img"))`)
	if got := b.eval(`document.title + document.querySelectorAll("img, body script").length`); got != "syncsh1" {
		t.Errorf("title and elements: %v", got)
	}
	// Even if HTML were injected, the page's content security policy would block
	// its script.
	b.eval(`document.body.insertAdjacentHTML("beforeend", "<b id=way onclick=\"document.title='broken'\">x</b>"), document.getElementById("way").click()`)
	if got := b.eval(`document.title`); got != "syncsh" {
		t.Errorf("the policy lets scripts run")
	}
}
