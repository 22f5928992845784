//go:build unix

package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A browserTab is a tab in a browser of any engine.
type browserTab struct {
	t        *testing.T
	navigate func(url string)
	eval     func(expression string) (any, error)
	// evalLeaving is like eval, for an expression that leads to another URL.
	evalLeaving func(expression string) (any, error)
	// pressEscape presses the real key, which a script can't.
	pressEscape func()
	// typeKeys presses the real key of each letter and space.
	typeKeys func(text string)
}

// await waits until a JavaScript expression has a value. It retries after an error, because the page may
// still be loading.
func (tab browserTab) await(expression string, want any) {
	tab.t.Helper()
	var got any
	var err error
	nodetest.PollUntil(wiretest.Patience, func() bool {
		got, err = tab.eval(expression)
		return got == want || errors.Is(err, chromium.ErrEnded)
	})
	if got != want {
		text, _ := tab.eval(`location.pathname + " shows: " + document.body.innerText`)
		tab.t.Fatalf("%s\ngot %v (%v), want %v\n%v", expression, got, err, want, text)
	}
}

// do runs JavaScript statements, again and again until they throw no error.
func (tab browserTab) do(statements string) {
	tab.t.Helper()
	tab.await("(() => { "+statements+"; return true })()", true)
}

// leave runs JavaScript statements that leave the page, exactly once. The navigation may overtake their
// response, so the caller must check where they lead.
func (tab browserTab) leave(statements string) {
	if _, err := tab.evalLeaving("void setTimeout(() => { " + statements + " })"); err != nil {
		tab.t.Logf("%s: %v", statements, err)
	}
}

// startChromium starts a browser, and returns a function that opens a tab. So do startFirefox and
// startWebKit, which need the directory of newPageProject.
func startChromium(t *testing.T, _ string) func() browserTab {
	// By default, it drops a page that it keeps for Back once that has held a connection for a minute. A
	// patient test would then miss the wait.
	browser := chromium.Start(t, "--proxy-server="+startDeadEnd(t), "--disable-background-timer-throttling",
		"--enable-features=LoadingTasksUnfreezable:grace_period_to_finish_loading_in_seconds/3600,BackForwardCacheTimeToLiveControl:time_to_live_seconds/3600")
	return func() browserTab {
		tab := browser.NewTab("")
		navigate := func(url string) { tab.Must("Page.navigate", map[string]any{"url": url}, nil) }
		pressEscape := func() {
			for _, kind := range []string{"rawKeyDown", "keyUp"} {
				tab.Must("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": "Escape", "code": "Escape", "windowsVirtualKeyCode": 27}, nil)
			}
		}
		typeKeys := func(text string) {
			for _, key := range strings.Split(text, "") {
				for _, kind := range []string{"keyDown", "keyUp"} {
					tab.Must("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": key, "text": key, "windowsVirtualKeyCode": strings.ToUpper(key)[0]}, nil)
				}
			}
		}
		return browserTab{t, navigate, tab.Eval, tab.Eval, pressEscape, typeKeys}
	}
}

// firefoxPreferences turn off background networking, and spare processes that no test uses.
var firefoxPreferences = map[string]any{
	"app.normandy.enabled":                   false,
	"browser.newtab.preload":                 false,
	"browser.newtabpage.enabled":             false,
	"browser.region.network.url":             "",
	"browser.safebrowsing.update.enabled":    false,
	"browser.topsites.contile.enabled":       false,
	"datareporting.usage.uploadEnabled":      false,
	"dom.ipc.processPrelaunch.enabled":       false,
	"dom.push.connection.enabled":            false,
	"extensions.blocklist.enabled":           false,
	"extensions.systemAddon.update.enabled":  false,
	"media.gmp-manager.updateEnabled":        false,
	"network.captive-portal-service.enabled": false,
	"network.connectivity-service.enabled":   false,
	"network.dns.disablePrefetch":            true,
	"network.dns.forceResolve":               "127.0.0.1",
	"network.proxy.allow_bypass":             false,
	"network.proxy.failover_direct":          false,
	"network.trr.mode":                       5, // no DNS over HTTPS
	"services.settings.server":               "data:,#remote-settings-dummy/v1",
}

func startFirefox(t *testing.T, project string) func() browserTab {
	firefox := findProgram(t, "firefox-esr", "apt-get install firefox-esr")
	findProgram(t, "geckodriver", "micromamba install -c conda-forge geckodriver")
	// Firefox ignores services.settings.server without this variable.
	const command = "MOZ_REMOTE_SETTINGS_DEVTOOLS=1 exec geckodriver --port $PORT"
	return startWebDriver(t, project, command, "tab", map[string]any{
		"moz:firefoxOptions": map[string]any{"binary": firefox, "args": []string{"--headless"}, "prefs": firefoxPreferences},
	})
}

func startWebKit(t *testing.T, project string) func() browserTab {
	findProgram(t, "WebKitWebDriver", "apt-get install webkit2gtk-driver")
	findProgram(t, "Xvfb", "apt-get install xvfb")
	screen := pagetest.OpenTerminal(t, project, os.Environ(), "-c", "exec Xvfb -displayfd 1 -screen 0 1280x900x24 -nolisten tcp -noreset 2>/dev/null")
	display := strings.TrimSpace(screen.TakeLines(1))
	const withoutDesktop = "WEBKIT_DISABLE_COMPOSITING_MODE=1 WEBKIT_SKIA_ENABLE_CPU_RENDERING=1 GSK_RENDERER=cairo NO_AT_BRIDGE=1 GTK_A11Y=none"
	command := fmt.Sprintf("DISPLAY=:%s %s exec WebKitWebDriver --port=$PORT", display, withoutDesktop)
	return startWebDriver(t, project, command, "window", map[string]any{}) // its driver can't switch between tabs
}

// findProgram returns a program's path, or skips the test.
func findProgram(t *testing.T, name, advice string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("needs %s: %s", name, advice)
	}
	return path
}

// startDeadEnd returns the address of a proxy that passes nothing on, which keeps a browser on this host.
func startDeadEnd(t *testing.T) string {
	proxy := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

// startWebDriver runs a driver's shell command, which must listen on $PORT, and has it start its browser.
func startWebDriver(t *testing.T, project, command, tabKind string, capabilities map[string]any) func() browserTab {
	if !nodetest.Exists(filepath.Join(clienttest.NodeModulesDir, "selenium-webdriver")) {
		t.Skip("needs 'npm ci --prefix .ci': no selenium-webdriver")
	}
	proxy := startDeadEnd(t)
	addr := wiretest.Addrs(t, 1)[0]
	_, port, _ := strings.Cut(addr, ":")
	home := t.TempDir()
	driver := pagetest.OpenTerminal(t, home, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, "PORT=" + port}, "-c", command)
	t.Cleanup(func() {
		if t.Failed() {
			output, _ := driver.Take(func(out string) (string, string, bool) { return out, "", true })
			t.Logf("the driver's output:\n%s", output)
		}
	})
	listens := nodetest.PollUntil(wiretest.Patience, func() bool {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	if !listens {
		t.Fatal("the driver does not listen")
	}

	capabilities["proxy"] = map[string]any{"proxyType": "manual", "httpProxy": proxy, "sslProxy": proxy, "noProxy": []string{"127.0.0.1"}}
	capabilities["timeouts"] = map[string]any{"script": wiretest.Patience.Milliseconds(), "pageLoad": 5000} // see webdriver.mjs
	text, _ := json.Marshal(capabilities)
	nodetest.CopyFile(t, "../testdata/gateway/webdriver.mjs", filepath.Join(project, "webdriver.mjs"))
	c := &nodetest.Cluster{T: t}
	session := webDriverSession{t, clienttest.StartProgram(c, project, []string{"node", "webdriver.mjs", "http://" + addr, string(text)})}
	t.Log("version", session.must(map[string]any{"op": "version"}))
	return func() browserTab { return session.openTab(tabKind) }
}

// A webDriverSession is a running webdriver.mjs.
type webDriverSession struct {
	t      *testing.T
	client *clienttest.Program
}

func (s webDriverSession) openTab(kind string) browserTab {
	tab := s.must(map[string]any{"op": "open", "kind": kind})
	return browserTab{
		t:        s.t,
		navigate: func(url string) { s.must(map[string]any{"op": "navigate", "tab": tab, "url": url}) },
		eval: func(expression string) (any, error) {
			return s.send(map[string]any{"op": "evaluate", "tab": tab, "expression": expression})
		},
		evalLeaving: func(expression string) (any, error) {
			return s.send(map[string]any{"op": "leave", "tab": tab, "expression": expression})
		},
		pressEscape: func() { s.must(map[string]any{"op": "escape", "tab": tab}) },
		typeKeys:    func(text string) { s.must(map[string]any{"op": "type", "tab": tab, "text": text}) },
	}
}

func (s webDriverSession) must(command map[string]any) any {
	s.t.Helper()
	value, err := s.send(command)
	if err != nil {
		s.t.Fatalf("%v: %v", command, err)
	}
	return value
}

func (s webDriverSession) send(command map[string]any) (any, error) {
	responded := false
	defer func() {
		if !responded {
			s.t.Logf("the last command: %v", command)
		}
	}()
	text, _ := json.Marshal(command)
	s.client.SendLine(string(text))
	var response struct {
		Value any
		Error string
		Ended bool
	}
	if err := json.Unmarshal([]byte(s.client.ReadLine()), &response); err != nil {
		s.t.Fatal(err)
	}
	responded = true
	if response.Ended {
		s.t.Fatalf("the browser has ended: %s", response.Error)
	}
	if response.Error != "" {
		return nil, errors.New(response.Error)
	}
	return response.Value, nil
}
