package shell_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

func TestHTTP(t *testing.T) {
	effort.Long(t)
	gone := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/echo":
			body, _ := io.ReadAll(r.Body)
			w.Header().Set("X-Method", r.Method)
			w.WriteHeader(http.StatusCreated)
			io.WriteString(w, r.Header.Get("X-Mine")+string(body))
		case "/302", "/303", "/307":
			status, _ := strconv.Atoi(r.URL.Path[1:])
			http.Redirect(w, r, "/echo", status)
		case "/host":
			io.WriteString(w, r.Host)
		case "/long":
			for range 17 { // send 17 MiB, which is 1 MiB over the response size limit
				w.Write(make([]byte, 1<<20))
			}
		case "/never":
			select {
			case <-r.Context().Done():
			case <-gone:
			}
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	defer close(gone)
	for _, c := range []struct{ in, want string }{
		{"local r = http.post(url .. '/echo', 'body', {headers = {['X-Mine'] = 'mine: '}})\nprint(r.status, r.ok, r.body, r.headers['x-method'])", "201\ttrue\tmine:body\tPOST"},
		{"print(http.get(url .. '/host', {headers = {host = 'shop.example'}}).body)", "shop.example"},
		{"print(http.post(url .. '/302', 'body').headers['x-method'])", "warning: stdin:2: http.post: a redirect turned the request into a GET without its body, so the response is not to the POST; use the final URL [ignored-argument]\nGET"},
		{"print(http.post(url .. '/303', 'body').headers['x-method'])", "GET"},
		{"print(http.post(url .. '/307', 'body').body, http.get(url .. '/302').status)", "body\t201"},
		{"local r = http.get(url .. '/nothing')\nprint(r.status, r.ok)", "404\tfalse"},
		{"http.get(url .. '/long')", "! stdin:2: http: URL/long: response body exceeds 16777216 bytes"},
		{"http.get(url .. '/never', {timeout = 0.01})", "! stdin:2: http: URL/never: no response within 10ms"},
		{"http.get('http://127.0.0.1:1/', {timeout = -1})", "! stdin:2: bad argument #2 to get (timeout must be a positive number of seconds, at most one day)"},
		{"local ok, err = pcall(http.get, 'nowhere')\nprint(ok, err)", "false\tstdin:2: http: Get \"nowhere\": unsupported protocol scheme \"\""},
		// A timer must be able to run while an HTTP request waits for its response.
		{"local done = false after(0, function() done = true end) pcall(http.get, url .. '/never', {timeout = 1, headers = {}}) print(done)", "true"},
	} {
		got := strings.ReplaceAll(runREPLInput(t, "url = '"+server.URL+"'\n"+c.in), server.URL, "URL")
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.in, got, c.want)
		}
	}
}
