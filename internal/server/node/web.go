package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/wire"
)

// The node's port also takes those who speak HTTP. The node knows the connections,
// bounds them, and hands them to whoever serves HTTP: package internal/server/web, which
// talks to the cluster as any other client does.

// WebConn is a connection of somebody who speaks HTTP. It is one in the clear, or what
// is under a tls.Conn.
type WebConn struct {
	net.Conn
	Open   bool // everybody is let in: the cluster has no key
	Secure bool // it is under TLS
	// Surplus is set if the node has no room for another client. The connection is to get one
	// short response, and may be closed at any time.
	Surplus bool

	known func()
	leave func() // nil: not handed to the HTTP server
	ended sync.Once
}

// Known is called once somebody has logged in on the connection: until then it may have
// to make room for others.
func (c *WebConn) Known() {
	if !c.Surplus {
		c.known()
	}
}

// Close ends the connection.
func (c *WebConn) Close() error {
	c.ended.Do(func() {
		if c.leave != nil {
			c.leave()
		}
	})
	return c.Conn.Close()
}

// webConns waits for whoever serves HTTP.
type webConns struct {
	served atomic.Bool
	conns  chan net.Conn
}

// Web is where connections arrive that speak HTTP, each a *WebConn or a *tls.Conn above
// one. Before it is called they are refused. It is closed with the node.
func (n *Node) Web() net.Listener {
	n.web.served.Store(true)
	return webListener{n}
}

type webListener struct{ n *Node }

func (l webListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.n.web.conns:
		return c, nil
	case <-l.n.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l webListener) Close() error   { l.n.web.served.Store(false); return nil }
func (l webListener) Addr() net.Addr { return l.n.listener.Addr() }

// errWeb is how prove ends for a connection that speaks HTTP.
var errWeb = errors.New("it speaks HTTP")

// giveWeb hands a connection over. A surplus one stays among the unproven, which bounds those.
func (n *Node) giveWeb(w *WebConn, conn net.Conn) {
	w.Surplus = !n.countClient()
	w.SetDeadline(time.Time{}) //nolint:errcheck // reading reports it
	if w.Open {
		w.Known()
	}
	w.leave = func() {
		if w.known(); !w.Surplus {
			n.clients.Add(-1)
		}
	}
	select {
	case n.web.conns <- conn:
	case <-n.ctx.Done():
		w.Close()
	}
}

// Overloaded logs, at a limited rate, that an HTTP request was refused because of a limit.
func (n *Node) Overloaded(why string) {
	n.log.Warn("overloaded: an HTTP request was refused", "why", why)
}

// Login tells who a name and a secret belong to; the error is a secure.Refusal.
func (n *Node) Login(name string, secret secure.Secret) (access.User, error) {
	public := secret.Verifier().Public
	return n.findUser(name, func(v secure.Verifier) bool { return string(v.Public) == string(public) })
}

// LoggedIn tells whether a user may still do what Login has allowed.
func (n *Node) LoggedIn(u access.User) bool { return sameUser(u, n.users()[u.Name]) }

// Hosts are the names or addresses that the node listens on and advertises.
func (n *Node) Hosts() []string { return []string{hostOf(n.cfg.Addr), hostOf(n.advertise)} }

// Lags tells whether this node has followed no leader for some seconds, or lacks what the
// leader has: watches end here then.
func (n *Node) Lags() bool { return n.lags.Load() }

// DialAs connects a user within the process; the address does not matter.
func (n *Node) DialAs(u access.User) func(context.Context, string) (net.Conn, error) {
	return func(context.Context, string) (net.Conn, error) {
		if !n.LoggedIn(u) {
			return nil, secure.WrongLogin
		}
		return n.pipe(u)
	}
}

// DialMember connects to a member as this one does: within the process to itself.
func (n *Node) DialMember(ctx context.Context, addr string) (net.Conn, error) {
	if addr == n.advertise || addr == n.cfg.Name {
		return n.Dial(ctx)
	}
	return n.dialNode(ctx, addr)
}

// certificate is what browsers and programs that speak HTTPS are shown.
type certificate struct {
	config *tls.Config // nil: there is none
	now    atomic.Pointer[tls.Certificate]
	unread string // as guard.unread
}

// loadCertificate reads the files at the start.
func (n *Node) loadCertificate() error {
	c := &n.certificate
	if n.cfg.Cert == "" {
		return nil
	}
	loaded, err := tls.LoadX509KeyPair(n.cfg.Cert, n.cfg.CertKey)
	if err != nil {
		return badConfig("Cert", "certificate: %v", err)
	}
	c.now.Store(&loaded)
	c.config = &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1", "http/1.0"},
		SessionTicketsDisabled: true, // as they are before it is known who connects: there are no keys for them
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.now.Load(), nil },
	}
	return nil
}

// webConfig is the TLS for a client that offers these protocols. While too many speak
// HTTP/2 without a login, a client that can speak HTTP/1.1 gets that, so that none of
// them is closed: they may be its own, opened a moment ago.
func (n *Node) webConfig(conn net.Conn, offered []string) *tls.Config {
	config := n.certificate.config
	if slices.Contains(offered, "h2") && slices.Contains(offered, "http/1.1") && !n.unproven.stream(conn, false) {
		config = config.Clone()
		config.NextProtos = []string{"http/1.1"}
	}
	return config
}

// rereadCertificate takes over files that were renewed. Those that can't be read change
// nothing: they may be on their way.
func (n *Node) rereadCertificate() {
	c := &n.certificate
	if c.config == nil {
		return
	}
	loaded, err := tls.LoadX509KeyPair(n.cfg.Cert, n.cfg.CertKey)
	if err == nil {
		c.unread = ""
		c.now.Store(&loaded)
		if leaf := loaded.Leaf; leaf != nil && n.cfg.Now().After(leaf.NotAfter) {
			n.setAlarm(wire.AlarmCertificate, fmt.Sprintf("%s expired at %s", n.cfg.Cert, leaf.NotAfter.Format(time.RFC3339)))
		} else {
			n.clearAlarm(wire.AlarmCertificate)
		}
	} else if why := err.Error(); why != c.unread {
		c.unread = why
		n.log.Warn("the certificate can't be read: the node keeps its current one", "err", err)
	} else { // not a file that is being replaced
		n.setAlarm(wire.AlarmCertificate, why)
	}
}
