package node

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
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
	broken bool   // the file had a broken PEM block when it was last read; owned by watchKeys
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
	if err := checkCertificateKey(n.cfg.Cert, loaded.Leaf); err != nil {
		n.setAlarm(wire.AlarmCertificate, err.Error())
	} else {
		c.broken = true // nobody is replacing the file at startup, so one broken read suffices
		n.judgeCertificate(&loaded)
	}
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
		err = checkCertificateKey(n.cfg.Cert, loaded.Leaf)
	}
	if err == nil {
		c.unread = ""
		n.adoptCertificate(&loaded)
		n.judgeCertificate(&loaded)
	} else if why := err.Error(); why != c.unread {
		c.unread = why
		n.log.Warn("failed to read the certificate; keeping the current one", "err", err)
	} else { // the same error twice means that the files are not just being replaced
		n.setAlarm(wire.AlarmCertificate, why)
	}
}

// judgeCertificate raises or clears the alarm for the certificate that was just read.
func (n *Node) judgeCertificate(loaded *tls.Certificate) {
	if fault := cmp.Or(certificateFault(loaded, n.cfg.Now()), n.certificate.truncation(n.cfg.Cert)); fault != "" {
		n.setAlarm(wire.AlarmCertificate, n.cfg.Cert+" "+fault)
	} else {
		n.clearAlarm(wire.AlarmCertificate)
	}
}

// crypto/tls can't sign with an RSA key below rsaBitsMin. OpenSSL by default rejects one below
// rsaBitsUsual.
const (
	rsaBitsMin   = 1024
	rsaBitsUsual = 2048
)

// checkCertificateKey returns an error if crypto/tls loads a certificate, but can complete no
// handshake with its key.
func checkCertificateKey(file string, leaf *x509.Certificate) error {
	if leaf == nil { // GODEBUG can turn the parsing off
		return nil
	}
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < rsaBitsMin {
			return fmt.Errorf("%s has an RSA key of only %d bits, with which no TLS handshake succeeds", file, key.N.BitLen())
		}
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P224() {
			return fmt.Errorf("%s has a P-224 key, with which no TLS handshake succeeds", file)
		}
	}
	return nil
}

// truncation returns a fault if the file has a broken PEM block, which crypto/tls skips silently.
// It must have had one at the previous read too, or it may just be being replaced.
func (c *certificate) truncation(file string) string {
	text, _ := os.ReadFile(file) // if it has become unreadable, the next reload reports that
	blocks := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	wasBroken := c.broken
	c.broken = blocks < bytes.Count(append([]byte("\n"), text...), []byte("\n-----BEGIN"))
	if !c.broken || !wasBroken {
		return ""
	}
	return "has a PEM block that is truncated or malformed, so clients may lack an intermediate certificate"
}

// adoptCertificate serves a certificate from now on. If it is new, its names are logged: the
// node can't check them, because it doesn't know by which names its clients reach it.
func (n *Node) adoptCertificate(c *tls.Certificate) {
	old := n.certificate.now.Swap(c)
	status := n.certificateStatus()
	if status == nil {
		return
	}
	expires := time.UnixMilli(status.ExpiresMs).UTC().Format(time.RFC3339)
	if old == nil || !c.Leaf.Equal(old.Leaf) {
		n.certificate.warned = false
		n.log.Info("HTTPS certificate loaded", "names", status.Names, "expires", expires)
		if status.Doubt != "" {
			n.log.Warn("the HTTPS certificate "+status.Doubt, "file", n.cfg.Cert)
		}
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
	names := slices.DeleteFunc(slices.Clone(c.Leaf.DNSNames), isAddress) // clients look for an address only among the addresses
	for _, ip := range c.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	first, doubt := c.Leaf, certificateDoubt(c.Leaf) // first is the first to expire
	if issuer := issuerOf(c); issuer != nil {
		if issuer.NotAfter.Before(first.NotAfter) {
			first = issuer
		}
		if why := chainDoubt(issuer); doubt == "" && why != "" {
			doubt = fmt.Sprintf("has an issuer, %s, that %s", issuer.Subject, why)
		}
	}
	left := first.NotAfter.Sub(n.cfg.Now())
	notice := min(first.NotAfter.Sub(first.NotBefore)/expiryNoticeShare, expiryNoticeMax)
	return &wire.CertificateStatus{Names: names, ExpiresMs: first.NotAfter.UnixMilli(), ExpiresSoon: left >= 0 && left < notice, Doubt: doubt}
}

func isAddress(name string) bool { return net.ParseIP(name) != nil }

// certificateDoubt returns why some clients reject a certificate that others accept, or "".
func certificateDoubt(leaf *x509.Certificate) string {
	const forServers = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement
	if leaf.KeyUsage != 0 && leaf.KeyUsage&forServers == 0 {
		return "lacks digitalSignature in its keyUsage, as that of a CA does, so clients that use OpenSSL reject it"
	}
	for _, name := range leaf.DNSNames {
		if isAddress(name) && leaf.VerifyHostname(name) != nil {
			return fmt.Sprintf("has %s as a DNS name instead of an IP address, so clients that use this address reject it", name)
		}
	}
	return chainDoubt(leaf)
}

// weakSignatures are the algorithms that OpenSSL and Go reject by default.
var weakSignatures = []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.DSAWithSHA1, x509.ECDSAWithSHA1}

// chainDoubt is the part of certificateDoubt that applies to an issuer too.
func chainDoubt(c *x509.Certificate) string {
	if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < rsaBitsUsual {
		return fmt.Sprintf("has an RSA key of only %d bits, which many clients reject", key.N.BitLen())
	}
	selfSigned := bytes.Equal(c.RawIssuer, c.RawSubject) // clients don't check the signature of a root
	if !selfSigned && slices.Contains(weakSignatures, c.SignatureAlgorithm) {
		return fmt.Sprintf("is signed with %v, which most clients reject as too weak", c.SignatureAlgorithm)
	}
	if unknown := c.UnhandledCriticalExtensions; len(unknown) > 0 {
		return fmt.Sprintf("has the critical extension %v, so clients that don't know it reject it", unknown[0])
	}
	return ""
}

// issuerOf returns the certificate in the chain that issued the leaf, or nil. Of several, it
// returns the last to expire. Those further up are not checked: clients that trust a lower one
// don't need them, as with a root that an expired one has cross-signed.
func issuerOf(c *tls.Certificate) (issuer *x509.Certificate) {
	for _, der := range c.Certificate[1:] {
		other, err := x509.ParseCertificate(der)
		if err == nil && bytes.Equal(other.RawSubject, c.Leaf.RawIssuer) && (issuer == nil || other.NotAfter.After(issuer.NotAfter)) {
			issuer = other
		}
	}
	return issuer
}

// certificateFault returns why clients reject a certificate even if they trust its root, or "".
func certificateFault(c *tls.Certificate, now time.Time) string {
	if c.Leaf == nil { // GODEBUG can turn the parsing off
		return ""
	}
	if fault := usageFault(c.Leaf, now); fault != "" {
		return fault
	}
	if issuer := issuerOf(c); issuer != nil {
		if fault := usageFault(issuer, now); fault != "" {
			return fmt.Sprintf("has an issuer, %s, that %s", issuer.Subject, fault)
		}
	}
	return ""
}

// usageFault returns why a server can't use one certificate of its chain now, or "".
func usageFault(c *x509.Certificate, now time.Time) string {
	forServers := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny }
	switch {
	case now.After(c.NotAfter):
		return "expired at " + c.NotAfter.Format(time.RFC3339)
	case now.Before(c.NotBefore):
		return "is not valid before " + c.NotBefore.Format(time.RFC3339)
	case len(c.ExtKeyUsage) > 0 && !slices.ContainsFunc(c.ExtKeyUsage, forServers):
		return "is not for servers: its extendedKeyUsage lacks serverAuth"
	}
	return ""
}
