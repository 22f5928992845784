package web

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
)

// A Gateway serves the API to visitors whom its caller has authenticated. It treats them like
// those of any proxy (visitors.go), and also limits what each may use (share.go).
type Gateway struct {
	server *Server

	mu     sync.Mutex
	shares map[string]*share // by visitor
	swept  time.Time
}

// A visit is what a Gateway knows about a request.
type visit struct {
	share   *share
	expires time.Time // when the visitor's credentials do
}

type visitKey struct{}

// visitOf returns nil unless a Gateway has received r.
func visitOf(r *http.Request) *visit {
	v, _ := r.Context().Value(visitKey{}).(*visit)
	return v
}

// NewGateway returns a Gateway that forwards requests through c.
func NewGateway(c *client.Client) *Gateway {
	return &Gateway{server: OfClient(c, nil), shares: map[string]*share{}, swept: time.Now()}
}

// Serve serves a request for the visitor with the given name. A stream that it opens or renews
// lasts until expires.
func (g *Gateway) Serve(w http.ResponseWriter, r *http.Request, name string, expires time.Time) {
	sh, err := g.enter(name)
	if err != nil {
		writeProblem(w, err)
		return
	}
	defer sh.add(openRequests, -1)
	r = r.Clone(context.WithValue(r.Context(), visitKey{}, &visit{share: sh, expires: expires}))
	r.Header.Del("Authorization")
	r.Header.Set(actingHeader, proxyPrefix+`"`+name+`"`)
	g.server.http.Handler.ServeHTTP(w, r)
}

// Refuse responds with the error login.
func (g *Gateway) Refuse(w http.ResponseWriter, why string) {
	w.Header().Set("WWW-Authenticate", "Bearer") // for Basic, a browser would prompt for a password
	writeProblem(w, noLogin("%s", why))
}

// EndStreams ends all streams, including later ones. Calls continue.
func (g *Gateway) EndStreams() { g.server.stop() }

// enter returns a visitor's share, to which it has added a request.
func (g *Gateway) enter(name string) (*share, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.swept) >= sessionsPeriod {
		g.sweep()
	}
	sh := g.shares[name]
	if sh == nil {
		if !g.server.subscriptions.Take(shareBytes) {
			return nil, errTooManyVisitors
		}
		sh = new(share)
		g.shares[name] = sh
	}
	return sh, sh.take(openRequests, 1)
}

var errTooManyVisitors = &client.Error{Code: client.CodeOverloaded, Message: "the gateway's memory for visitors and their subscriptions is full"}

// sweep starts a new period for the limit on sessions, and forgets the visitors who use nothing else.
// The caller holds mu.
func (g *Gateway) sweep() {
	g.swept = time.Now()
	for name, sh := range g.shares {
		sh.forgetSessions()
		if sh.isIdle() {
			delete(g.shares, name)
			g.server.subscriptions.Add(-shareBytes)
		}
	}
}
