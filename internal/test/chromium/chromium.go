// Package chromium drives a headless Chromium for tests, using the DevTools protocol over a
// pipe.
package chromium

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// patience is how long the browser may take to respond.
var patience = wiretest.Patience

// ErrEnded is returned when the browser has exited.
var ErrEnded = errors.New("the browser has ended")

// A Browser is a running Chromium. It exits when its test ends.
type Browser struct {
	t  *testing.T
	to *os.File

	mu      sync.Mutex
	last    int
	answers map[int]chan message // nil once the browser has ended
	errors  []string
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

// Find returns the browser's path. It skips the test if there is none, and in make test.
func Find(t *testing.T) string {
	t.Helper()
	effort.Integration(t)
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("no browser: apt-get install chromium")
	return ""
}

// leanFlags keep the browser from preparing what no test uses, such as its address bar, which takes
// most of the time to open a window. Chromium ignores features that it doesn't know.
var leanFlags = []string{
	"--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,PreloadTopChromeWebUI,InitialWebUI,WebUIReloadButton,SpareRendererForSitePerProcess",
	"--disable-software-rasterizer", "--disable-component-update", "--disable-component-extensions-with-background-pages",
}

// Start starts a browser with additional command-line flags.
func Start(t *testing.T, flags ...string) *Browser {
	t.Helper()
	cmd := exec.Command(Find(t), slices.Concat(flags, leanFlags, []string{
		"--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--disable-background-networking",
		"--disable-extensions", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(), "about:blank",
	})...)
	in, to := pipe(t)
	from, out := pipe(t)
	cmd.ExtraFiles = []*os.File{in, out} // its descriptors 3 and 4
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	out.Close()
	b := &Browser{t: t, to: to, answers: map[int]chan message{}}
	read := make(chan struct{})
	go func() { defer close(read); b.read(from) }()
	t.Cleanup(func() {
		b.do("", "Browser.close", nil, nil)
		stuck := time.AfterFunc(patience, func() { cmd.Process.Kill() })
		cmd.Wait()
		stuck.Stop()
		to.Close()
		<-read
		from.Close()
	})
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

// Errors returns the errors and warnings in the consoles of all tabs.
func (b *Browser) Errors() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.errors)
}

// NewProfile returns the id of a new private profile, which has its own logins and connections.
func (b *Browser) NewProfile() string {
	b.t.Helper()
	var created struct{ BrowserContextID string }
	b.must("", "Target.createBrowserContext", struct{}{}, &created)
	return created.BrowserContextID
}

// A Tab is one page of a browser.
type Tab struct {
	Browser *Browser
	session string
}

// NewTab opens an empty tab in a profile, or in the default one if profile is empty.
func (b *Browser) NewTab(profile string) *Tab {
	b.t.Helper()
	params := map[string]any{"url": "about:blank"}
	if profile != "" {
		params["browserContextId"] = profile
	}
	var target struct{ TargetID, SessionID string }
	b.must("", "Target.createTarget", params, &target)
	b.must("", "Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	tab := &Tab{Browser: b, session: target.SessionID}
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		tab.Must(domain+".enable", nil, nil)
	}
	return tab
}

// Must sends a command and decodes the response into result, unless result is nil. An error
// fails the test.
func (tab *Tab) Must(method string, params, result any) {
	tab.Browser.t.Helper()
	tab.Browser.must(tab.session, method, params, result)
}

// Eval runs JavaScript in the page and returns its value. It waits for a promise.
func (tab *Tab) Eval(js string) (any, error) {
	var r struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	err := tab.Browser.do(tab.session, "Runtime.evaluate", map[string]any{"expression": js, "returnByValue": true, "awaitPromise": true}, &r)
	if r.ExceptionDetails != nil {
		err = fmt.Errorf("%s", r.ExceptionDetails)
	}
	return r.Result.Value, err
}

func (b *Browser) must(session, method string, params, result any) {
	b.t.Helper()
	if err := b.do(session, method, params, result); err != nil {
		b.t.Fatal(err)
	}
}

// do sends a command to a tab's session, or to the browser itself if session is empty.
func (b *Browser) do(session, method string, params, result any) error {
	b.mu.Lock()
	b.last++
	raw, _ := json.Marshal(params)
	m := message{ID: b.last, Method: method, Params: raw, Session: session}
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
		return fmt.Errorf("%s: %w: %w", method, ErrEnded, err)
	}
	select {
	case got, ok := <-answer:
		switch {
		case !ok:
			return fmt.Errorf("%s: %w", method, ErrEnded)
		case got.Error != nil:
			return fmt.Errorf("%s: %s", method, got.Error.Message)
		case result != nil:
			return json.Unmarshal(got.Result, result)
		}
		return nil
	case <-time.After(patience):
		return fmt.Errorf("%s: no response", method)
	}
}

// read receives responses and events until the browser ends.
func (b *Browser) read(from *os.File) {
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
			b.errors = append(b.errors, params)
		}
		b.mu.Unlock()
	}
}
