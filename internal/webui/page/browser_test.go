package page

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var patience = wiretest.Patience

// browser is a headless Chromium with one page.
type browser struct {
	t   *testing.T
	tab *chromium.Tab
}

// requireBrowser skips the test if no browser is installed.
func requireBrowser(t *testing.T) {
	t.Helper()
	chromium.Find(t)
}

// openBrowser starts a browser that shows a page.
func openBrowser(t *testing.T, url string, width, height int, dark bool) *browser {
	t.Helper()
	b := &browser{t: t, tab: chromium.Start(t).NewTab("")}
	theme := map[bool]string{true: "dark", false: "light"}[dark]
	b.mustCall("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.mustCall("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": theme}}}, nil)
	b.mustCall("Page.navigate", map[string]any{"url": url}, nil)
	return b
}

func (b *browser) mustCall(method string, params, result any) {
	b.t.Helper()
	b.tab.Must(method, params, result)
}

// prelude defines $ for the tests' scripts, since the console has no globals.
const prelude = `window.$ ??= id => document.getElementById(id); `

// eval runs JavaScript that must not fail, and returns its value.
func (b *browser) eval(js string) any {
	b.t.Helper()
	value, err := b.tab.Eval(prelude + js)
	if err != nil {
		b.t.Fatalf("%s: %v", js, err)
	}
	return value
}

// await waits until a JavaScript expression has a value other than null or false, and
// returns it. It retries after an error, because the browser may be navigating or an
// element may not exist yet.
func (b *browser) await(js string) any {
	b.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		value, err := b.tab.Eval(prelude + js)
		if err == nil && value != nil && value != false {
			return value
		}
		if errors.Is(err, chromium.ErrEnded) || time.Now().After(end) {
			b.t.Errorf("never so: %s (error: %v)", js, err)
			b.saveScreenshot("failed.png")
			b.t.Fatal(b.eval("document.body.innerText"))
		}
	}
}

// awaitTrue waits until a JavaScript expression is true.
func (b *browser) awaitTrue(js string) {
	b.t.Helper()
	b.await("Boolean(" + js + ")")
}

// watchFor installs an observer in the web page that waits for a JavaScript condition to become
// true. Use it for a condition that may hold so briefly that polling with b.awaitTrue would miss
// it. watchFor returns a JavaScript expression that becomes true, and stays true, once the
// condition has held.
func (b *browser) watchFor(condition string) (hasHeld string) {
	b.t.Helper()
	hasHeld = fmt.Sprintf("window[%q]", condition)
	b.eval(fmt.Sprintf(`new MutationObserver((_, o) => { if (%s) { %s = true; o.disconnect(); } })
		.observe(document.body, {subtree: true, childList: true, attributes: true})`, condition, hasHeld))
	return hasHeld
}

// awaitPosition waits until the element given by a JavaScript expression exists and is not
// covered, and returns its centre in pixels.
func (b *browser) awaitPosition(element string) (x, y float64) {
	b.t.Helper()
	centre := b.await(`(e => {
		const r = e.getBoundingClientRect(), at = [r.x + r.width / 2, r.y + r.height / 2], top = document.elementFromPoint(...at);
		return (e.contains(top) || top.contains(e)) && at;
	})(` + element + `)`).([]any)
	return centre[0].(float64), centre[1].(float64)
}

// click sends real mouse events to click an element, which is given as a JavaScript expression.
func (b *browser) click(element string) {
	b.t.Helper()
	x, y := b.awaitPosition(element)
	for _, kind := range []string{"mouseMoved", "mousePressed", "mouseReleased"} {
		b.mustCall("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1}, nil)
	}
}

// typeText types a string at the cursor. To press a key such as Enter, use the key method.
func (b *browser) typeText(text string) {
	b.t.Helper()
	b.mustCall("Input.insertText", map[string]any{"text": text}, nil)
}

func (b *browser) pressKey(name string, code int) {
	b.t.Helper()
	for _, kind := range []string{"rawKeyDown", "keyUp"} {
		b.mustCall("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": name, "code": name, "windowsVirtualKeyCode": code}, nil)
	}
}

// saveScreenshot saves a screenshot under the given file name, in the directory set by the flag
// -pictures. Without that flag it does nothing.
func (b *browser) saveScreenshot(name string) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	var shot struct{ Data string }
	b.mustCall("Page.captureScreenshot", map[string]any{"format": "png"}, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(*pictures+"/"+name, data, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// checkNoConsoleErrors fails the test if the browser's console has errors.
func (b *browser) checkNoConsoleErrors() {
	b.t.Helper()
	for _, text := range b.tab.Browser.Errors() {
		b.t.Errorf("the browser's console: %s", text)
	}
}

// Evaluating JavaScript fails if the browser navigates at the same moment. The await method must
// then retry instead of failing the test.
func TestAwaitSurvivesNavigation(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	b := openBrowser(t, s.URL, 1280, 720, false)
	b.awaitTrue(`document.body?.textContent.includes("404")`)
	b.await(`location.pathname === "/next" || new Promise(() => location.assign("/next"))`)
	if got := b.eval(`location.pathname`); got != "/next" {
		t.Errorf("the page is %v", got)
	}
}
