// Package page serves the web pages of `syncsh play` and `syncsh web` on a loopback address.
//
// Other sites open in the same browser must not reach it. Only loopback host names are
// accepted, cross-site requests are rejected, and API requests need a secret that the
// browser never sends by itself. The page never interprets text as HTML, and its
// Content-Security-Policy blocks all other scripts.
package page

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"embed"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

//go:embed *.html *.css *.js console
var files embed.FS

// include matches a comment that is replaced with a file's content. Styles and the playground's
// script are inline, so that a page's policy can name them by their hashes.
var include = lazyregexp.New(`/\* include (\S+) \*/\n`)

// assemble returns an embedded file with its includes expanded.
func assemble(name string) string {
	text, err := files.ReadFile(name)
	if err != nil {
		panic(err) // the names are constants, so this is a bug
	}
	return include.ReplaceAllStringFunc(string(text), func(comment string) string {
		return assemble(include.FindStringSubmatch(comment)[1])
	})
}

// Kind selects the page and its backend.
type Kind string

const (
	Play Kind = "play" // a simulated cluster in the serving process
	Site Kind = "site" // a simulated cluster in the browser

	Running Kind = "console" // a real cluster
)

// requestBytesMax limits a request from the page. It leaves room for a 1 MB script, or an edited value.
const requestBytesMax = 4 << 20

// HTML returns the page and its Content-Security-Policy. Those of the console are good for one response.
func HTML(kind Kind) (page, policy string) {
	var scripts string
	if kind == Running {
		// A nonce also covers what its module imports. 'self' would admit every response of the HTTP API.
		nonce := rand.Text()
		page = strings.Replace(assemble("console/console.html"), `nonce=""`, `nonce="`+nonce+`"`, 1)
		scripts = "'nonce-" + nonce + "'"
	} else {
		page = strings.Replace(assemble("page.html"), `data-kind="play"`, `data-kind="`+string(kind)+`"`, 1)
		scripts = hashOf(page, "script")
	}
	if kind == Site {
		scripts += " 'self' 'wasm-unsafe-eval'"
	}
	policy = "default-src 'none'; script-src " + scripts + "; style-src " + hashOf(page, "style") + "; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'"
	if kind == Site { // a static file server won't send the header
		page = strings.Replace(page, "<meta charset=\"utf-8\">", "<meta charset=\"utf-8\">\n<meta http-equiv=\"Content-Security-Policy\" content=\""+policy+"\">", 1)
	}
	return page, policy
}

// hashOf returns the Content-Security-Policy hash of an inline element's content.
func hashOf(page, element string) string {
	_, text, _ := strings.Cut(page, "<"+element+">")
	text, _, _ = strings.Cut(text, "</"+element+">")
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// Asked is the page's backend. Requests and responses are JSON.
type Asked interface {
	Ask(ctx context.Context, request []byte) []byte
}

// Handler serves the page. API requests must send the secret as their Basic auth password.
func Handler(kind Kind, a Asked, secret string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		html, policy := HTML(kind)
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", policy+"; frame-ancestors 'none'")
		io.WriteString(w, html)
	})
	if kind == Running {
		mux.HandleFunc("GET /console/{module}", serveModule)
	}
	mux.HandleFunc("POST /ask", func(w http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); subtle.ConstantTimeCompare([]byte(given), []byte(secret)) != 1 {
			http.Error(w, "Open the address that syncsh printed, including the part after the #.", http.StatusForbidden)
			return
		}
		request, err := io.ReadAll(http.MaxBytesReader(w, r.Body, requestBytesMax))
		if err != nil {
			http.Error(w, fmt.Sprintf("request exceeds the limit of %d bytes", requestBytesMax), http.StatusRequestEntityTooLarge)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(a.Ask(r.Context(), request))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin") // a site that opens the page can't navigate it later
		h.Set("Cache-Control", "no-store")
		switch origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site"); {
		case !ofThisMachine(r.Host): // prevents DNS rebinding
			http.Error(w, "host not allowed: "+r.Host, http.StatusMisdirectedRequest)
		case r.Method != http.MethodGet && isCrossSite(r.Host, origin, site):
			http.Error(w, "cross-site requests are refused", http.StatusForbidden)
		default:
			mux.ServeHTTP(w, r)
		}
	})
}

func isCrossSite(host, origin, site string) bool {
	return (origin != "" && origin != "http://"+host) || (site != "" && site != "same-origin")
}

// serveModule serves one of the console's scripts.
func serveModule(w http.ResponseWriter, r *http.Request) {
	name := "console/" + r.PathValue("module")
	if _, err := fs.Stat(files, name); err != nil || !strings.HasSuffix(name, ".js") {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
	io.WriteString(w, assemble(name))
}

// ofThisMachine reports whether host, with an optional port, is a loopback name or address.
func ofThisMachine(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = host
	}
	addr, err := netip.ParseAddr(strings.Trim(name, "[]"))
	return name == "localhost" || (err == nil && addr.IsLoopback())
}

// Serve serves h on l until ctx is cancelled.
func Serve(ctx context.Context, l net.Listener, h http.Handler) error {
	const headTimeout = 5 * time.Second
	s := http.Server{Handler: h, ReadHeaderTimeout: headTimeout}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	err := s.Serve(l)
	if ctx.Err() == nil {
		return err
	}
	return nil
}
