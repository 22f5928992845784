// Package certificate keeps the HTTPS certificate of a node or a gateway current, and reports why
// clients would reject it. A fault is a reason that all clients have, and goes to Config.Alarm. A doubt
// is one that only some have, and is logged once.
package certificate

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"log/slog"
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

// Config configures a Reloader. All fields are required.
type Config struct {
	File, KeyFile string
	Log           *slog.Logger
	Now           func() time.Time
	// Alarm is called after the files were read, with their fault or "".
	Alarm func(fault string)
}

// A Reloader holds the certificate that a server presents. Only one goroutine may call Reload; the
// other methods are safe for concurrent use.
type Reloader struct {
	cfg     Config
	current atomic.Pointer[tls.Certificate]

	unread string // the last error reading the files
	warned bool   // the log says that the current certificate expires soon
	broken bool   // the file had a broken PEM block when it was last read
}

// Load reads the files for the first time. A fault is not an error.
func Load(cfg Config) (*Reloader, error) {
	loaded, err := readPair(cfg.File, cfg.KeyFile)
	if err != nil {
		return nil, err
	}
	r := &Reloader{cfg: cfg}
	r.adopt(&loaded)
	if err := checkKey(cfg.File, loaded.Leaf); err != nil {
		cfg.Alarm(err.Error())
	} else {
		r.broken = true // nobody is replacing the file at startup, so one broken read suffices
		r.judge(&loaded)
	}
	return r, nil
}

// Get returns the current certificate, as tls.Config.GetCertificate does.
func (r *Reloader) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.current.Load(), nil }

// Reload adopts a renewed certificate. If the files can't be read, perhaps because they are being
// replaced, the current one stays in use. A nil Reloader does nothing.
func (r *Reloader) Reload() {
	if r == nil {
		return
	}
	loaded, err := readPair(r.cfg.File, r.cfg.KeyFile)
	if err == nil {
		err = checkKey(r.cfg.File, loaded.Leaf)
	}
	if err == nil {
		r.unread = ""
		r.adopt(&loaded)
		r.judge(&loaded)
	} else if why := err.Error(); why != r.unread {
		r.unread = why
		r.cfg.Log.Warn("failed to read the certificate; keeping the current one", "err", err)
	} else { // the same error twice means that the files are not just being replaced
		r.cfg.Alarm(why)
	}
}

// judge raises or clears the alarm for the certificate that was just read.
func (r *Reloader) judge(loaded *tls.Certificate) {
	if fault := cmp.Or(chainFault(loaded, r.cfg.Now()), r.truncation()); fault != "" {
		r.cfg.Alarm(r.cfg.File + " " + fault)
	} else {
		r.cfg.Alarm("")
	}
}

// truncation returns a fault if the file has a broken PEM block, which crypto/tls skips silently.
// It must have had one at the previous read too, or it may just be being replaced.
func (r *Reloader) truncation() string {
	text, _ := readPEM(r.cfg.File) // if it has become unreadable, the next reload reports that
	blocks := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	wasBroken := r.broken
	r.broken = blocks < bytes.Count(append([]byte("\n"), text...), []byte("\n-----BEGIN"))
	if !r.broken || !wasBroken {
		return ""
	}
	return "has a PEM block that is truncated or malformed, so clients may lack an intermediate certificate"
}

// adopt serves a certificate from now on. If it is new, its names are logged: the
// server can't check them, because it doesn't know by which names its clients reach it.
func (r *Reloader) adopt(c *tls.Certificate) {
	old := r.current.Swap(c)
	status := r.Status()
	if status == nil {
		return
	}
	expires := time.UnixMilli(status.ExpiresMs).UTC().Format(time.RFC3339)
	if old == nil || !c.Leaf.Equal(old.Leaf) {
		r.warned = false
		r.cfg.Log.Info("HTTPS certificate loaded", "names", status.Names, "expires", expires)
		if status.Doubt != "" {
			r.cfg.Log.Warn("the HTTPS certificate "+status.Doubt, "file", r.cfg.File)
		}
		if len(status.Names) == 0 {
			r.cfg.Log.Warn("the HTTPS certificate has no subjectAltName with a host name or address, so browsers and Go clients reject it", "file", r.cfg.File)
		}
	}
	if status.ExpiresSoon && !r.warned {
		r.warned = true
		r.cfg.Log.Warn("the HTTPS certificate expires soon", "file", r.cfg.File, "expires", expires)
	}
}

// Status describes the current certificate. It returns nil for a nil Reloader.
func (r *Reloader) Status() *wire.CertificateStatus {
	if r == nil {
		return nil
	}
	c := r.current.Load()
	if c.Leaf == nil {
		return nil
	}
	names := slices.DeleteFunc(slices.Clone(c.Leaf.DNSNames), isAddress) // clients look for an address only among the addresses
	for _, ip := range c.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	first, doubt := c.Leaf, leafDoubt(c.Leaf) // first is the first to expire
	if issuer := issuerOf(c); issuer != nil {
		if issuer.NotAfter.Before(first.NotAfter) {
			first = issuer
		}
		if why := chainDoubt(issuer); doubt == "" && why != "" {
			doubt = fmt.Sprintf("has an issuer, %s, that %s", issuer.Subject, why)
		}
	}
	left := first.NotAfter.Sub(r.cfg.Now())
	notice := min(first.NotAfter.Sub(first.NotBefore)/expiryNoticeShare, expiryNoticeMax)
	return &wire.CertificateStatus{Names: names, ExpiresMs: first.NotAfter.UnixMilli(), ExpiresSoon: left >= 0 && left < notice, Doubt: doubt}
}
