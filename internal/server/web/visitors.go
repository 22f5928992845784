package web

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// A proxy authenticates a site's visitors, and sends all their requests with one login. The
// visitors control everything in those requests but the header Syncsh-As. This file keeps them
// apart, so that no guarantee depends on the proxy's rules for paths and names.
//
// An application's server is different: it is trusted to name its users, and may serve them all with
// one session and one stream. A proxy identifies itself by its form of the header. One that was
// configured for release 0.4 uses the ordinary form, so a browser that acts for a user counts as a
// visitor too. An intruder there can pose as a server, but can't change who opened a session or stream.

const (
	// leaseHeader tells a client the seconds after which its stream ends, and the id for the sync
	// requests that postpone that.
	leaseHeader = "Syncsh-Lease"
	// leaseMax is how long a visitor's stream may outlive their login at a proxy.
	leaseMax = 45 * time.Second
)

// visitorRoutes lists what a page needs. Other routes concern the cluster, and are closed to
// visitors even if the login has the permission, as it does on a cluster without a key.
var visitorRoutes = routeList{
	"GET /v1/call/", "POST /v1/call", "GET /v1/state/", "POST /v1/session", "POST /v1/sync/",
	"GET /v1/watch", "POST /v1/watch", "GET /v1/mirror/", "POST /v1/mirror/", "GET /v1/live/", "POST /v1/live/",
	"GET /v1/stream", "DELETE /v1/stream/",
}

var errNotForVisitors = denied("a proxy's visitors may only use objects: call, query and follow them")

// fromBrowser reports whether a request has a header that browsers add, and pages can't remove. Servers
// don't send it, even with fetch.
func fromBrowser(header http.Header) bool { return header.Get("Sec-Fetch-Site") != "" }

// mayFollowSignals reports whether a request may watch a topic without the permission to read its
// events. Even without values, these would tell one visitor when another is active. So a visitor
// may follow only the topics on which the clients' helpers wait for a lock or a job.
func (o *options) mayFollowSignals(topic string) bool {
	ofHelper := topic == "acquired" || topic == "ready" || strings.HasPrefix(topic, "ready-for:")
	return o.signals && (!o.visitor || ofHelper)
}

// An owner is the sender of the request that opened a stream, or added an item to one.
type owner struct {
	login   string
	acting  string
	visitor bool
}

// owner returns the owner of what a request opens.
func (o *options) owner(a *account) owner {
	return owner{login: a.user.Name, acting: o.acting, visitor: o.visitor}
}

// mayUse reports whether a request may change a stream or an item that belongs to of.
func (o *options) mayUse(a *account, of owner) bool {
	switch {
	case a.user.Name != of.login:
		return false
	case o.acting == of.acting:
		return true
	case o.proxied:
		return false
	case o.acting == "" || of.acting == "": // the clients open a stream for nobody, and add items for their users
		return true
	}
	return !o.visitor && !of.visitor
}

// streamContext returns the context of a streamed response, which must not have begun. A visitor's
// login can end without the node knowing, so their stream ends with a lease. Renewing that takes a
// request, which the proxy authenticates anew, and leaves the stream undisturbed. A client that knows
// no leases reconnects instead.
func (s *Server) streamContext(w http.ResponseWriter, r *http.Request, a *account, o *options) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(r.Context())
	if !o.visitor {
		return ctx, cancel
	}
	l := &lease{id: s.newStreamID(), timer: time.AfterFunc(o.lease, cancel), period: o.lease, end: cancel}
	l.renew(w, r)
	s.streams.Store(l.id, syncer{owner: o.owner(a), lease: l})
	unlink := context.AfterFunc(s.ctx, cancel) // for Gateway.EndStreams
	return ctx, func() {
		s.streams.Delete(l.id)
		l.close()
		unlink()
		cancel()
	}
}

// A lease ends a stream unless sync requests keep arriving.
type lease struct {
	id     string
	timer  *time.Timer
	period time.Duration
	end    context.CancelFunc // ends the stream

	mu      sync.Mutex
	closed  bool
	unwatch func() bool // stops waiting for the revocation of the last renewal's credentials; may be nil
}

// renew postpones the end of the stream, and says so in the response to r. A gateway knows when the
// visitor's credentials expire or are revoked, so its lease lasts until then.
func (l *lease) renew(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.disarm()
	period := l.period
	if v := visitOf(r); v != nil {
		period = max(time.Until(v.Expires), 0)
		l.unwatch = context.AfterFunc(v.Trust, l.end)
	}
	l.timer.Reset(period)
	w.Header().Set(leaseHeader, fmt.Sprintf("%d %s", period/time.Second, l.id))
}

// close frees the lease of a stream that has ended.
func (l *lease) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.disarm()
}

// disarm undoes the last renewal. The caller holds mu.
func (l *lease) disarm() {
	l.timer.Stop()
	if l.unwatch != nil {
		l.unwatch()
	}
}
