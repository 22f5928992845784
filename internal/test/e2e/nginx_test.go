package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// startNginx runs nginx with the given http block, and returns the address that replaces port 8080.
func startNginx(t *testing.T, block string) string {
	t.Helper()
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("needs nginx")
	}
	dir, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
	conf := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off;\n"
	if os.Geteuid() == 0 {
		conf = "user root; " + conf
	}
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		conf += fmt.Sprintf("%s_temp_path %[1]s;\n", kind)
	}
	conf += strings.Replace(block, "listen 8080", "listen "+addr, 1) + "}\n"
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"-p", dir, "-e", "error.log", "-c", "nginx.conf"}
	if out, err := exec.Command(nginx, append(args, "-t")...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cmd := exec.Command(nginx, args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	for by := time.Now().Add(patience); time.Now().Before(by); time.Sleep(20 * time.Millisecond) {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			return addr
		}
	}
	t.Fatal("nginx does not listen")
	return ""
}

// The configuration in docs/CLIENTS.md serves the requests that a browser makes for a page.
func TestNginxConfiguration(t *testing.T) {
	page, err := os.ReadFile("../../../docs/CLIENTS.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(page), "```nginx\n")
	block, _, _ = strings.Cut(block, "```")
	c := newCluster(t, 1)
	down := wiretest.Addrs(t, 2)
	proxy := startNginx(t, strings.NewReplacer("127.0.0.1:7400", down[0], "127.0.0.1:7401", c.connect(), "127.0.0.1:7402", down[1]).Replace(block))
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "kv", "-c", c.connect())

	const site = "app.example.com:8080"
	expect := func(status int, want, method, path, body string, header ...string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+proxy+"/syncsh"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host, r.Close = site, true
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		response, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		got := response.Header.Get("Content-Type") + " "
		for b := make([]byte, 1024); !strings.Contains(got, want) && err == nil; { // a stream has no end
			var n int
			n, err = response.Body.Read(b)
			got += string(b[:n])
		}
		if response.StatusCode != status || !strings.Contains(got, want) || err != nil && err != io.EOF {
			t.Errorf("%s %s %v: got %d %s (%v), want %d %s", method, path, header, response.StatusCode, got, err, status, want)
		}
	}
	set := `["kv","set","app/colour","red"]`
	expect(200, `"values"`, "POST", "/v1/calls", set, "Origin", "http://"+site)
	expect(200, `"values"`, "POST", "/v1/calls", set, "Origin", "https://"+site, "Sec-Fetch-Site", "same-origin")
	expect(403, `cross-origin`, "POST", "/v1/calls", set, "Origin", "http://other.example.com:8080")
	expect(403, `cross-origin`, "POST", "/v1/calls", set, "Origin", "https://other.example.com", "Sec-Fetch-Site", "same-site")
	expect(200, `"values"`, "POST", "/v1/calls", `["kv","set","large","`+strings.Repeat("x", 2<<20)+`"]`)
	const watch = "/v1/watch/kv/data/app%2Fcolour"
	expect(200, `"value":"red"`, "GET", watch, "", "Accept", "text/event-stream")
	c.nodes[0].Kill()
	expect(200, "text/event-stream retry: 1000\n", "GET", watch, "", "Accept", "text/event-stream")
	expect(502, "", "GET", watch, "")
	expect(502, "", "POST", "/v1/calls", set)
}
