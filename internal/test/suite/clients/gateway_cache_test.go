package clients

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// cachingProxy caches every response that doesn't forbid it. Under /control/ it caches those too.
const cachingProxy = `proxy_cache_path cache keys_zone=all:1m;
server {
	listen 8080;
	proxy_cache all;
	proxy_cache_key $request_uri;
	proxy_cache_valid any 1h;
	location / { proxy_pass http://%[1]s; }
	location /control/ { proxy_pass http://%[1]s/; proxy_ignore_headers Cache-Control; }
}`

// visitorHeader returns a header with a token that is signed with tokenSecret.
func visitorHeader(t *testing.T, name string, life time.Duration) http.Header {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(clienttest.TokenSecret)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.Claims{Audience: jwt.Audience{"notes"}, Subject: name, Expiry: jwt.NewNumericDate(time.Now().Add(life))}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return http.Header{"Authorization": {"Bearer " + token}}
}

// Behind a caching nginx, nobody gets another visitor's error or result, or a file of the last build.
func TestGatewayBehindCache(t *testing.T) {
	c := nodetest.NewCluster(t, 1, clienttest.OptionalLogins(t)...)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/gateway/notes.lua", "-c", c.Connect())
	files := t.TempDir()
	secret := filepath.Join(c.Dir, "secret")
	nodetest.WriteText(t, secret, clienttest.TokenSecret)
	g := clienttest.StartGateway(t, clienttest.GatewayLogin(t, c.Connect()), "--secret-file", secret, "--files", files)
	proxy := clienttest.StartNginx(t, fmt.Sprintf(cachingProxy, g.Addr))

	expect := func(status int, want, path string, header http.Header) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+proxy+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = header
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		got, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != status || !strings.Contains(string(got), want) {
			t.Errorf("%s: got %d %.200s (%v), want %d %s", path, response.StatusCode, got, err, status, want)
		}
	}
	const greeting = "/syncsh/v1/call/notes/greeting"
	expired := visitorHeader(t, "ann", -time.Hour)
	bob := visitorHeader(t, "bob", time.Hour)
	expect(401, "expired", "/control"+greeting, expired)
	expect(401, "expired", "/control"+greeting, bob) // so the cache is in effect

	expect(401, "expired", greeting, expired)
	expect(200, "visitor:bob has", greeting, bob)
	expect(200, "visitor: has", greeting, nil)
	expect(200, "visitor:bob has", greeting, bob)

	for _, build := range []string{"old", "new", "old"} {
		nodetest.WriteText(t, filepath.Join(files, "index.html"), strings.Repeat(build, 1000))
		expect(404, "not found", "/lots/3", http.Header{"Accept": {"*/*"}}) // a link's preview
		expect(200, build, "/lots/3", http.Header{"Accept": {"text/html"}})
	}
}
