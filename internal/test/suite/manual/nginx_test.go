package manual

import (
	"bufio"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// exampleProxy returns the http block of the booking example's configuration, for the nodes of c. It
// uses passwords instead of the login service, and no cluster key.
func exampleProxy(t *testing.T, c *nodetest.Cluster) string {
	example, err := os.ReadFile("../../../../examples/booking/nginx.conf")
	if err != nil {
		t.Fatal(err)
	}
	block := string(example[strings.Index(string(example), "upstream syncsh"):strings.LastIndex(string(example), "}")])
	return strings.NewReplacer(
		"127.0.0.1:7400", c.Nodes[0].Addr, "127.0.0.1:7401", c.Nodes[1].Addr, "127.0.0.1:7402", c.Nodes[2].Addr,
		"127.0.0.1:7403 ssl", "8080 ssl http2", "http2 on;", "", // which all versions accept
		"proxy_pass https:", "proxy_pass http:", "include login.conf;", `proxy_set_header Authorization "";`,
		"auth_request /visitor;", `auth_basic "visitors"; auth_basic_user_file visitors.txt;`,
		"auth_request_set $visitor $upstream_http_x_visitor;", "", "$visitor", "$remote_user",
	).Replace(block)
}

// The example's nginx configuration must serve the requests that a web page makes from a browser.
func TestNginxConfiguration(t *testing.T) {
	c := nodetest.NewCluster(t, 3)
	proxy := clienttest.StartNginx(t, exampleProxy(t, c))
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "kv", "../../../../examples/booking/booking.lua", "-c", c.Connect())

	const site = "app.example.com:8080"
	user := "ann"
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	request := func(method, path, body string, header ...string) *http.Response {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "https://"+proxy+"/syncsh"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = site
		r.SetBasicAuth(user, "secret")
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		response, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		if response.ProtoMajor != 2 {
			t.Fatalf("the protocol is %s, so a browser could open only six tabs", response.Proto)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response
	}
	expect := func(status int, want, method, path, body string, header ...string) {
		t.Helper()
		response, err := request(method, path, body, header...), error(nil)
		defer response.Body.Close()
		got := response.Header.Get("Content-Type") + " "
		// Read only until the expected text appears, because a streaming response never ends.
		for b := make([]byte, 1024); !strings.Contains(got, want) && err == nil; {
			var n int
			n, err = response.Body.Read(b)
			got += string(b[:n])
		}
		if response.StatusCode != status || !strings.Contains(got, want) || (err != nil && err != io.EOF) {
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

	// Open ten streams, as ten web pages would. nginx spreads them over the nodes, and must route
	// each later request about a stream to the node that serves that stream.
	expect(200, `"values"`, "POST", "/v1/call/booking/book", `["Aida"]`)
	var id string
	for range 10 {
		lines := bufio.NewScanner(request("GET", "/v1/stream", "").Body)
		await := func(text string) string {
			for lines.Scan() {
				if _, rest, found := strings.Cut(lines.Text(), text); found {
					return rest
				}
			}
			t.Fatalf("the stream ended before %s", text)
			return ""
		}
		id = strings.TrimSuffix(await(`"stream":"`), `"}`)
		expect(204, "", "POST", "/v1/live/booking/mine?stream="+id+"&item=1", "")
		expect(204, "", "POST", "/v1/sync/"+id+"?index=1", "")
		if t.Failed() {
			return
		}
		await(`"kind":"result"`)
		expect(204, "", "DELETE", "/v1/stream/"+id+"/1", "")
	}

	// A visitor must not be able to impersonate another. The first attempt sends a forged Syncsh-As
	// header. Later ones log in with names that decoding or trimming would turn into "ann".
	expect(200, `"show":"Aida"`, "GET", "/v1/call/booking/mine", "", "Syncsh-As", "visitor:bob")
	user = "bob"
	expect(401, "", "GET", "/v1/call/booking/mine", "")
	for _, user = range []string{"a%6en", "ann ", "jörg|7"} {
		expect(200, `"values":[[]]`, "GET", "/v1/call/booking/mine", "", "Syncsh-As", "visitor:ann")
	}
	expect(403, "meant for the user", "GET", "/v1/call/booking/mine?acting=true", "", "Syncsh-As", "visitor:ann")
	expect(403, "may only use objects", "GET", "/v1/status", "")
	user = "ann"
	expect(200, `"show":"Aida"`, "GET", "/v1/call/booking/mine?acting=true", "", "Syncsh-As", "visitor%3Aann")

	for _, p := range c.Nodes {
		p.Kill()
	}
	expect(502, "", "POST", "/v1/mirror/kv?stream="+id+"&item=2", "", "Accept", "text/event-stream")
	expect(200, "text/event-stream retry: 1000\n", "GET", watch, "", "Accept", "text/event-stream")
	expect(502, "", "GET", watch, "")
	expect(502, "", "POST", "/v1/calls", set)
}
