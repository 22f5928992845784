package gateway

import (
	"compress/gzip"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const acceptGzip = "Accept-Encoding: gzip"

func (s *fileServer) get(path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// A returning visitor gets a file exactly if its content has changed, whatever its time says.
func TestFilesAreValidatedByContent(t *testing.T) {
	s := newFileServer(t.TempDir(), "")
	today := time.Now()
	deploy := func(text string, modified time.Time) {
		file := writeFile(t, filepath.Join(s.dir, indexFile), strings.Repeat(text, 1000))
		if err := os.Chtimes(file, modified, modified); err != nil {
			t.Fatal(err)
		}
	}
	deploy("new", today)
	cached := "If-None-Match: " + s.get("/", "Accept-Encoding: gzip").Header().Get("ETag")
	for _, c := range []struct {
		name, text string
		modified   time.Time
		condition  string
		want       int
	}{
		{"rollback", "old", today.Add(-time.Hour), cached, 200},
		{"rollback, cached by its time", "old", today.Add(-time.Hour), "If-Modified-Since: " + today.UTC().Format(http.TimeFormat), 200},
		{"build with a fixed time", "old", today, cached, 200},
		{"same build again", "new", today.Add(time.Hour), cached, 304},
	} {
		deploy(c.text, c.modified)
		if got := s.get("/", c.condition, "Accept-Encoding: gzip").Code; got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestFilesAreCompressed(t *testing.T) {
	s := newFileServer(t.TempDir(), "")
	text := strings.Repeat("export const a = 1;\n", 200)
	writeFile(t, filepath.Join(s.dir, "app.js"), text)
	writeFile(t, filepath.Join(s.dir, "photo.png"), text)
	const accept = "Accept-Encoding: gzip, deflate, br, zstd"
	for range 2 {
		w := s.get("/app.js", accept)
		if w.Header().Get("Content-Encoding") != "gzip" || w.Header().Get("Vary") != "Accept-Encoding" {
			t.Fatalf("got the headers %v, want gzip and Vary", w.Header())
		}
		if got := must(io.ReadAll(must(gzip.NewReader(w.Body)))); string(got) != text {
			t.Fatalf("got %.40q, want the file", got)
		}
	}
	expectPlain := func(name string, w *httptest.ResponseRecorder, want string) {
		if w.Body.String() != want {
			t.Errorf("%s: got %.40q, want %.40q", name, w.Body, want)
		}
	}
	expectPlain("not requested", s.get("/app.js"), text)
	expectPlain("range", s.get("/app.js", accept, "Range: bytes=7-"), text[7:])
	photo := s.get("/photo.png", accept)
	expectPlain("image", photo, text)
	expectPlain("resumed image", s.get("/photo.png", "Range: bytes=7-", "If-Range: "+photo.Header().Get("ETag")), text[7:])
	for header, want := range map[string]string{
		"gzip;q=0": "", "br, gzip ; q=0.000": "", "identity": "", "notgzip": "", "br;q=1, GZIP;q=0.5": "gzip",
	} {
		if got := s.get("/app.js", "Accept-Encoding: "+header).Header().Get("Content-Encoding"); got != want {
			t.Errorf("%s: got the encoding %q, want %q", header, got, want)
		}
	}
	s.gzipped = newGzipCache(0)
	expectPlain("no room", s.get("/app.js", accept), text)
}

// A download continues exactly if its first part has the same version and encoding as the rest.
func TestTextDownloadResumes(t *testing.T) {
	s := newFileServer(t.TempDir(), "")
	text := strings.Repeat("tea,3\n", 1000)
	file := writeFile(t, filepath.Join(s.dir, "sales.json"), text)
	expect := func(name, tag string, status int, want string) {
		w := s.get("/sales.json", acceptGzip, "Range: bytes=7-", "If-Range: "+tag)
		if w.Code != status || w.Body.String() != want {
			t.Errorf("%s: got %d %.20q, want %d %.20q", name, w.Code, w.Body, status, want)
		}
	}
	plain := s.get("/sales.json").Header().Get("ETag")
	expect("plain", plain, 206, text[7:])
	expect("compressed", s.get("/sales.json", acceptGzip).Header().Get("ETag"), 200, text)
	writeFile(t, file, strings.ToUpper(text))
	expect("changed", plain, 200, strings.ToUpper(text))
}

// BenchmarkFiles compares the cost of serving a script of 1 MB as it is, compressed, and not at all.
func BenchmarkFiles(b *testing.B) {
	s := newFileServer(b.TempDir(), "")
	var script []byte
	for i := 0; len(script) < 1e6; i++ {
		script = fmt.Appendf(script, "export const a%x = %d;\n", i*7919, i*i)
	}
	if err := os.WriteFile(filepath.Join(s.dir, "app.js"), script, 0o600); err != nil {
		b.Fatal(err)
	}
	time.Sleep(settleTime)
	for name, header := range map[string]string{
		"plain":     "Accept-Encoding: identity",
		"gzip":      acceptGzip,
		"unchanged": "If-None-Match: " + s.get("/app.js").Header().Get("ETag"),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				s.get("/app.js", header)
			}
		})
	}
}

func TestExportedRoutes(t *testing.T) {
	s := newFileServer(t.TempDir(), "")
	for _, name := range []string{"index.html", ".html", "about.html", "blog.html", "blog/v1.2.html", "help.html", "help/index.html", "terms", "terms.html"} {
		writeFile(t, filepath.Join(s.dir, name), name)
	}
	for path, want := range map[string]string{
		"/": "index.html", "/about": "about.html", "/blog": "blog.html", "/blog/v1.2": "blog/v1.2.html",
		"/help/": "help/index.html", "/terms": "terms", "/orders/7": "index.html",
	} {
		if got := s.get(path, "Accept: text/html").Body.String(); got != want {
			t.Errorf("%s: got %q, want %s", path, got, want)
		}
	}
}

// A key is not served under any name, even in part, or if it appears after the start.
func TestClusterKeyIsNotServed(t *testing.T) {
	s := newFileServer(t.TempDir(), "")
	key := secure.NewKey().Line()
	for name, text := range map[string]string{
		"cluster.key":  key + "\n",
		"old/copy.txt": "\uFEFF# during a rotation\r\n" + key + "\r\n" + secure.NewKey().Line(),
	} {
		writeFile(t, filepath.Join(s.dir, name), text)
		if w := s.get("/"+name, "Range: bytes=1-"); w.Code != http.StatusNotFound {
			t.Errorf("%s: got %d, want 404", name, w.Code)
		}
	}
	writeFile(t, filepath.Join(s.dir, "hashes.txt"), "sha256-"+key)
	if w := s.get("/hashes.txt"); w.Code != http.StatusOK {
		t.Errorf("a file with a hash got %d, want 200", w.Code)
	}
}

// A private file keeps the gateway from starting, and is withheld if it appears later.
func TestPrivateFiles(t *testing.T) {
	privateKey := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: []byte("key")}))
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("public")}))
	for _, c := range []struct{ name, content, kind string }{
		{"tls.key", privateKey, "a private key"},
		{"both.pem", certificate + privateKey, "a private key"},
		{"cluster.key", secure.NewKey().Line(), "a cluster key"},
		{"config/logins", "SYNCSH_CONNECT=syncsh://ann:" + secure.NewSecret().String() + "@10.0.0.1:7400", "a login"},
		{"n1/log", "SYNCSHWL" + strings.Repeat("x", 2*credentialBytesMax), "a node's data"},
		{".well-known/a.snap", "SYNCSHSN", "a node's data"},
		{"token.secret", "0123", "the tokens' secret"},

		{"tls.crt", certificate, ""},
		{"jose.js", `if (!text.startsWith("-----BEGIN PRIVATE KEY-----")) throw new TypeError("-----END PRIVATE KEY-----")`, ""},
		{"help.html", "log in with syncsh://USER:SECRET@HOST", ""},
	} {
		dir := t.TempDir()
		conf := Config{Files: dir, SecretFile: filepath.Join(dir, "token.secret")}
		s := newFileServer(dir, conf.SecretFile)
		writeFile(t, filepath.Join(dir, ".hidden", c.name), c.content)
		if err := conf.checkFiles(); err != nil {
			t.Errorf("%s in a directory that is not served: %v", c.name, err)
		}

		writeFile(t, filepath.Join(dir, c.name), c.content)
		err, status := conf.checkFiles(), s.get("/"+c.name).Code
		if c.kind == "" && (err != nil || status != http.StatusOK) {
			t.Errorf("%s: got the error %v and the status %d, want it served", c.name, err, status)
		}
		if c.kind != "" && (!strings.Contains(fmt.Sprint(err), c.name+", which has "+c.kind) || status != http.StatusNotFound) {
			t.Errorf("%s: got the error %v and the status %d, want it withheld as %s", c.name, err, status, c.kind)
		}
	}
}

// The gateway knows the files that a real node writes.
func TestDataDirectoryIsPrivate(t *testing.T) {
	conf := Config{Files: t.TempDir()}
	cluster.StartNode(t, node.Config{Name: "n1", Addr: wiretest.Addrs(t, 1)[0], Expect: 1, Data: filepath.Join(conf.Files, "n1")})
	if err := conf.checkFiles(); !strings.Contains(fmt.Sprint(err), "a node's data") {
		t.Errorf("got %v, want a refusal", err)
	}
}
