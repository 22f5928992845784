package node

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

// A certificate expires soon in the last sixth of its lifetime, but for at most expiryNoticeMax.
// Automatic renewal usually happens when a third is left, so it causes no warning.
const (
	expiryNoticeShare = 6
	expiryNoticeMax   = 14 * 24 * time.Hour
)

// certificate holds the server certificate for HTTPS.
type certificate struct {
	config *tls.Config // nil if there is no certificate
	now    atomic.Pointer[tls.Certificate]
	unread string // last error reading the files; owned by watchKeys
	warned bool   // the log says that the current certificate expires soon; owned by watchKeys
}

// loadCertificate reads the certificate files at startup.
func (n *Node) loadCertificate() error {
	c := &n.certificate
	if n.cfg.Cert == "" {
		return nil
	}
	loaded, err := tls.LoadX509KeyPair(n.cfg.Cert, n.cfg.CertKey)
	if err != nil {
		return badConfig("Cert", "certificate: %v", err)
	}
	n.adoptCertificate(&loaded)
	c.config = &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1", "http/1.0"},
		SessionTicketsDisabled: true, // as in the initial TLS config, which has no ticket keys
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.now.Load(), nil },
	}
	return nil
}

// webConfig returns the TLS config for a client that offers the given protocols. If there
// are too many unauthenticated HTTP/2 connections, it selects HTTP/1.1. Evicting a
// connection instead could close one that the same client has just opened.
func (n *Node) webConfig(conn net.Conn, offered []string) *tls.Config {
	config := n.certificate.config
	if slices.Contains(offered, "h2") && slices.Contains(offered, "http/1.1") && !n.unproven.stream(conn, false) {
		config = config.Clone()
		config.NextProtos = []string{"http/1.1"}
	}
	return config
}

// rereadCertificate adopts a renewed certificate. If the files can't be read, perhaps
// because they are being replaced, the current one stays in use.
func (n *Node) rereadCertificate() {
	c := &n.certificate
	if c.config == nil {
		return
	}
	loaded, err := tls.LoadX509KeyPair(n.cfg.Cert, n.cfg.CertKey)
	if err == nil {
		c.unread = ""
		n.adoptCertificate(&loaded)
		if fault := certificateFault(loaded.Leaf, n.cfg.Now()); fault != "" {
			n.setAlarm(wire.AlarmCertificate, n.cfg.Cert+" "+fault)
		} else {
			n.clearAlarm(wire.AlarmCertificate)
		}
	} else if why := err.Error(); why != c.unread {
		c.unread = why
		n.log.Warn("failed to read the certificate; keeping the current one", "err", err)
	} else { // the same error twice means that the files are not just being replaced
		n.setAlarm(wire.AlarmCertificate, why)
	}
}

// adoptCertificate serves a certificate from now on. If it is new, its names are logged: the
// node can't check them, because it doesn't know by which names its clients reach it.
func (n *Node) adoptCertificate(c *tls.Certificate) {
	old := n.certificate.now.Swap(c)
	status := n.certificateStatus()
	if status == nil {
		return
	}
	expires := c.Leaf.NotAfter.Format(time.RFC3339)
	if old == nil || !c.Leaf.Equal(old.Leaf) {
		n.certificate.warned = false
		n.log.Info("HTTPS certificate loaded", "names", status.Names, "expires", expires)
		if len(status.Names) == 0 {
			n.log.Warn("the HTTPS certificate has no subjectAltName with a host name or address, so browsers and Go clients reject it", "file", n.cfg.Cert)
		}
	}
	if status.ExpiresSoon && !n.certificate.warned {
		n.certificate.warned = true
		n.log.Warn("the HTTPS certificate expires soon", "file", n.cfg.Cert, "expires", expires)
	}
}

// certificateStatus describes the certificate that the node serves, or returns nil.
func (n *Node) certificateStatus() *wire.CertificateStatus {
	c := n.certificate.now.Load()
	if c == nil || c.Leaf == nil {
		return nil
	}
	names := slices.Clone(c.Leaf.DNSNames)
	for _, ip := range c.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	left := c.Leaf.NotAfter.Sub(n.cfg.Now())
	notice := min(c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/expiryNoticeShare, expiryNoticeMax)
	return &wire.CertificateStatus{Names: names, ExpiresMs: c.Leaf.NotAfter.UnixMilli(), ExpiresSoon: left >= 0 && left < notice}
}

// certificateFault returns why clients reject a certificate even if they trust it, or "".
func certificateFault(leaf *x509.Certificate, now time.Time) string {
	forServers := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny }
	switch {
	case leaf == nil: // GODEBUG can turn the parsing off
		return ""
	case now.After(leaf.NotAfter):
		return "expired at " + leaf.NotAfter.Format(time.RFC3339)
	case now.Before(leaf.NotBefore):
		return "is not valid before " + leaf.NotBefore.Format(time.RFC3339)
	case len(leaf.ExtKeyUsage) > 0 && !slices.ContainsFunc(leaf.ExtKeyUsage, forServers):
		return "is not for servers: its extendedKeyUsage lacks serverAuth"
	}
	return ""
}
