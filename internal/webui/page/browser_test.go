package page

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const patience = wiretest.Patience

var errEnded = errors.New("the browser has ended")

// browser is a headless Chromium with one page, driven over a pipe by its DevTools
// protocol.
type browser struct {
	t       *testing.T
	to      *os.File
	session string

	mu      sync.Mutex
	last    int
	answers map[int]chan message
	bad     []string // what the console of the browser has as errors
}

type message struct {
	ID     int             `json:"id,omitempty"`
	Method string          `json:"method,omitempty"`
	Params json.RawMessage `json:"params,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
	Session string `json:"sessionId,omitempty"`
}

// findBrowser skips the test where there is no browser.
func findBrowser(t *testing.T) (program string) {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("no browser: apt-get install chromium")
	return ""
}

// openBrowser starts a browser that shows a page.
func openBrowser(t *testing.T, url string, width, height int, dark bool) *browser {
	t.Helper()
	cmd := exec.Command(findBrowser(t), "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--disable-background-networking",
		"--disable-extensions", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir(), "about:blank")
	in, to := pipe(t)
	from, out := pipe(t)
	cmd.ExtraFiles = []*os.File{in, out} // its descriptors 3 and 4
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	out.Close()
	b := &browser{t: t, to: to, answers: map[int]chan message{}}
	read := make(chan struct{})
	go func() { defer close(read); b.read(from) }()
	t.Cleanup(func() {
		b.do("Browser.close", nil, nil)
		stuck := time.AfterFunc(patience, func() { cmd.Process.Kill() })
		cmd.Wait()
		stuck.Stop()
		to.Close()
		<-read
		from.Close()
	})
	var target struct{ TargetID, SessionID string }
	b.must("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	b.must("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	b.session = target.SessionID
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		b.must(domain+".enable", nil, nil)
	}
	theme := map[bool]string{true: "dark", false: "light"}[dark]
	b.must("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.must("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": theme}}}, nil)
	b.must("Page.navigate", map[string]any{"url": url}, nil)
	return b
}

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	return r, w
}

// read takes answers and events until the browser ends.
func (b *browser) read(from *os.File) {
	in := bufio.NewReader(from)
	for {
		text, err := in.ReadString(0)
		b.mu.Lock()
		if err != nil {
			for _, c := range b.answers {
				close(c)
			}
			b.answers = nil
			b.mu.Unlock()
			return
		}
		var m message
		json.Unmarshal([]byte(strings.TrimSuffix(text, "\x00")), &m)
		if c := b.answers[m.ID]; c != nil {
			c <- m
			delete(b.answers, m.ID)
		}
		switch params := string(m.Params); {
		case m.Method == "Runtime.exceptionThrown",
			m.Method == "Runtime.consoleAPICalled" && (strings.Contains(params, `"type":"error"`) || strings.Contains(params, `"type":"warning"`)),
			m.Method == "Log.entryAdded" && strings.Contains(params, `"level":"error"`):
			b.bad = append(b.bad, params)
		}
		b.mu.Unlock()
	}
}

// do sends a command and reads its result.
func (b *browser) do(method string, params, result any) error {
	b.mu.Lock()
	b.last++
	raw, _ := json.Marshal(params)
	m := message{ID: b.last, Method: method, Params: raw, Session: b.session}
	if method == "Browser.close" {
		m.Session = ""
	}
	answer := make(chan message, 1)
	if b.answers != nil {
		b.answers[m.ID] = answer
	} else {
		close(answer)
	}
	text, _ := json.Marshal(m)
	_, err := b.to.Write(append(text, 0))
	b.mu.Unlock()
	if err != nil {
		return fmt.Errorf("%s: %w: %w", method, errEnded, err)
	}
	select {
	case got, ok := <-answer:
		switch {
		case !ok:
			return fmt.Errorf("%s: %w", method, errEnded)
		case got.Error != nil:
			return fmt.Errorf("%s: %s", method, got.Error.Message)
		case result != nil:
			return json.Unmarshal(got.Result, result)
		}
		return nil
	case <-time.After(patience):
		return fmt.Errorf("%s: no answer", method)
	}
}

func (b *browser) must(method string, params, result any) {
	b.t.Helper()
	if err := b.do(method, params, result); err != nil {
		b.t.Fatal(err)
	}
}

// try runs JavaScript in the page and returns its value.
func (b *browser) try(js string) (any, error) {
	var r struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	err := b.do("Runtime.evaluate", map[string]any{"expression": js, "returnByValue": true, "awaitPromise": true}, &r)
	if r.ExceptionDetails != nil {
		err = fmt.Errorf("%s", r.ExceptionDetails)
	}
	return r.Result.Value, err
}

// eval is try for what must not fail.
func (b *browser) eval(js string) any {
	b.t.Helper()
	value, err := b.try(js)
	if err != nil {
		b.t.Fatalf("%s: %v", js, err)
	}
	return value
}

// await waits until JavaScript gives a value other than null or false, and returns it. An
// error means "not yet": the browser may be between two pages, or an element still to come.
func (b *browser) await(js string) any {
	b.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		value, err := b.try(js)
		if err == nil && value != nil && value != false {
			return value
		}
		if errors.Is(err, errEnded) || time.Now().After(end) {
			b.t.Errorf("never so: %s (error: %v)", js, err)
			b.save("failed.png")
			b.t.Fatal(b.eval("document.body.innerText"))
		}
	}
}

// until waits until JavaScript says true.
func (b *browser) until(js string) {
	b.t.Helper()
	b.await("Boolean(" + js + ")")
}

// notice has the page look out for a state that passes, which until could miss. It
// returns JavaScript that is true once the state has been.
func (b *browser) notice(js string) (noticed string) {
	b.t.Helper()
	noticed = fmt.Sprintf("window[%q]", js)
	b.eval(fmt.Sprintf(`new MutationObserver((_, o) => { if (%s) { %s = true; o.disconnect(); } })
		.observe(document.body, {subtree: true, childList: true, attributes: true})`, js, noticed))
	return noticed
}

// place is JavaScript's element in the middle, in pixels, once it is there and nothing
// covers it.
func (b *browser) place(element string) (x, y float64) {
	b.t.Helper()
	at := b.await(`(e => {
		const r = e.getBoundingClientRect(), at = [r.x + r.width / 2, r.y + r.height / 2], top = document.elementFromPoint(...at);
		return (e.contains(top) || top.contains(e)) && at;
	})(` + element + `)`).([]any)
	return at[0].(float64), at[1].(float64)
}

// click clicks an element as the mouse does.
func (b *browser) click(element string) {
	b.t.Helper()
	x, y := b.place(element)
	for _, kind := range []string{"mouseMoved", "mousePressed", "mouseReleased"} {
		b.must("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1}, nil)
	}
}

// text types a text where the cursor is, key a key such as Enter.
func (b *browser) text(text string) {
	b.t.Helper()
	b.must("Input.insertText", map[string]any{"text": text}, nil)
}

func (b *browser) key(name string, code int) {
	b.t.Helper()
	for _, kind := range []string{"rawKeyDown", "keyUp"} {
		b.must("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": name, "code": name, "windowsVirtualKeyCode": code}, nil)
	}
}

// save writes a screenshot, if the test was given a directory for them.
func (b *browser) save(name string) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	var shot struct{ Data string }
	b.must("Page.captureScreenshot", map[string]any{"format": "png"}, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(*pictures+"/"+name, data, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// clean fails the test if the browser's console has errors.
func (b *browser) clean() {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, text := range b.bad {
		b.t.Errorf("the browser's console: %s", text)
	}
}

// A question that is under way while the browser goes to another page gets an error.
// That is no failure of the page.
func TestAwaitOutlastsThePage(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	b := openBrowser(t, s.URL, 1280, 720, false)
	b.until(`document.body?.textContent.includes("404")`)
	b.await(`location.pathname === "/next" || new Promise(() => location.assign("/next"))`)
	if got := b.eval(`location.pathname`); got != "/next" {
		t.Errorf("the page is %v", got)
	}
}
