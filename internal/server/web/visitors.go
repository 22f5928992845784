package web

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/access"
)

// A proxy authenticates a site's visitors, and sends all their requests with one login. The
// visitors control everything in those requests but the header Syncsh-As. This file keeps them
// apart, so that no guarantee depends on the proxy's rules for paths and names.

const (
	// leaseHeader tells a client the seconds after which its stream ends, and the id for the sync
	// requests that postpone that.
	leaseHeader = "Syncsh-Lease"
	// leaseMax is how long a visitor's stream may outlive their login.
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

// mayFollowSignals reports whether a request may watch a topic without the permission to read its
// events. Even without values, these would tell one visitor when another is active. So acting for
// a user, it may follow only the topics on which the clients' helpers wait for a lock or a job.
func (o *options) mayFollowSignals(topic string) bool {
	return o.signals && (o.acting == "" || topic == "acquired" || topic == "ready")
}

// mayUse reports whether a request by user may change what owner has opened: a stream, or an item
// of one. An application's own server opens a stream for nobody, and adds items for all its users.
// A proxy's visitor gets no such benefit.
func (o *options) mayUse(user, owner access.User) bool {
	return user.Name == owner.Name && (user.Acting == owner.Acting || !o.proxied && (user.Acting == "" || owner.Acting == ""))
}

// needsLease reports whether a stream goes to a visitor, whose login can end without the node
// knowing. Where the proxy does not say so, two signs remain: applications don't open a shared
// stream for a user, and only browsers send Sec-Fetch-Site.
func (o *options) needsLease(r *http.Request) bool {
	return o.proxied || o.acting != "" && (strings.HasSuffix(r.Pattern, " /v1/stream") || r.Header.Get("Sec-Fetch-Site") != "")
}

// streamContext returns the context of a streamed response, which must not have begun. For a
// visitor it ends with a lease. Renewing that takes a request, which the proxy authenticates anew,
// and leaves the stream undisturbed. A client that knows no leases reconnects instead.
func (s *Server) streamContext(w http.ResponseWriter, r *http.Request, a *account, o *options) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(r.Context())
	if !o.needsLease(r) {
		return ctx, cancel
	}
	id, l := s.newStreamID(), &lease{time.AfterFunc(o.lease, cancel), o.lease}
	s.streams.Store(id, syncer{a.user, l})
	w.Header().Set(leaseHeader, fmt.Sprintf("%.0f %s", o.lease.Seconds(), id))
	return ctx, func() {
		s.streams.Delete(id)
		l.timer.Stop()
		cancel()
	}
}

// A lease ends a stream unless sync requests keep arriving.
type lease struct {
	timer  *time.Timer
	period time.Duration
}

func (l *lease) Sync(uint64) { l.timer.Reset(l.period) }
