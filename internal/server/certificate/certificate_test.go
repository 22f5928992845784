package certificate

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A certificate that no client accepts raises the alarm, and one that only some accept gets a
// warning. Each is logged once, however often the files are read.
func TestUnusableCertificates(t *testing.T) {
	now, names := time.Now(), []string{"n1.example"}
	later, earlier := now.AddDate(1, 0, 0), now.Add(-time.Hour)
	for _, c := range []struct {
		template x509.Certificate
		want     string
	}{
		{x509.Certificate{NotAfter: later, DNSNames: names}, ""},
		{x509.Certificate{NotAfter: later, DNSNames: names, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}}, ""},
		{x509.Certificate{NotAfter: now.Add(time.Hour), DNSNames: names}, "expires soon"},
		{x509.Certificate{NotAfter: earlier, DNSNames: names}, "expired at"},
		{x509.Certificate{NotBefore: later, NotAfter: later.Add(time.Hour), DNSNames: names}, "is not valid before"},
		{x509.Certificate{NotAfter: later, DNSNames: names, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, "is not for servers"},
		{x509.Certificate{NotAfter: later, DNSNames: []string{"localhost", "127.0.0.1"}}, "has 127.0.0.1 as a DNS name"},
		{x509.Certificate{NotAfter: later, DNSNames: []string{"127.0.0.1"}, IPAddresses: []net.IP{{127, 0, 0, 1}}}, ""},
		{x509.Certificate{NotAfter: later, DNSNames: names, KeyUsage: x509.KeyUsageCertSign}, "its keyUsage"},
		{x509.Certificate{NotAfter: later, DNSNames: names, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature}, ""},
		{x509.Certificate{NotAfter: later, DNSNames: names, ExtraExtensions: []pkix.Extension{{Id: []int{1, 2, 3}, Critical: true}}}, "critical extension 1.2.3"},
		{x509.Certificate{NotAfter: later}, "has no subjectAltName"},
	} {
		file := filepath.Join(t.TempDir(), "cert.pem")
		writeSelfSigned(t, file, &c.template)
		if got := certificateWarnings(t, file); (c.want == "" && got != "") || (c.want != "" && strings.Count(got, c.want) != 1) {
			t.Errorf("logged %q, want %q", got, c.want)
		}
	}
}

// A renewal with a key that no handshake can use raises the alarm, and the old certificate stays.
func TestCertificateWithUnusableKey(t *testing.T) {
	var log strings.Builder
	file := filepath.Join(t.TempDir(), "cert.pem")
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{"n1.example"}}
	writeSelfSigned(t, file, template)
	r := load(t, file, &log)
	working := r.current.Load()
	key, keyErr := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, marshalErr := x509.MarshalPKCS8PrivateKey(key)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
	if err := errors.Join(keyErr, certErr, marshalErr, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	r.Reload()
	r.Reload()
	if r.current.Load() != working || strings.Count(log.String(), "P-224") != 2 { // a warning, then the alarm
		t.Errorf("logged %s", log.String())
	}
}

// An RSA key is unusable below 1024 bits, and gets a warning below 2048.
func TestRSAKeySizes(t *testing.T) {
	for _, c := range []struct {
		bits               int
		unusable, doubtful bool
	}{{1023, true, true}, {1024, false, true}, {2047, false, true}, {2048, false, false}} {
		leaf := &x509.Certificate{PublicKey: &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), uint(c.bits-1)), E: 65537}}
		err, doubt := checkKey("cert.pem", leaf), leafDoubt(leaf)
		if (err != nil) != c.unusable || (doubt != "") != c.doubtful {
			t.Errorf("%d bits: error %v, warning %q", c.bits, err, doubt)
		}
	}
}

// Clients reject a weak signature, except on a self-signed certificate, where they don't check it.
func TestWeakSignatures(t *testing.T) {
	for algorithm, weak := range map[x509.SignatureAlgorithm]bool{x509.SHA1WithRSA: true, x509.MD5WithRSA: true, x509.ECDSAWithSHA1: true, x509.SHA256WithRSA: false} {
		issued := leafDoubt(&x509.Certificate{SignatureAlgorithm: algorithm, RawIssuer: []byte("ca")})
		if own := leafDoubt(&x509.Certificate{SignatureAlgorithm: algorithm}); (issued != "") != weak || own != "" {
			t.Errorf("%v: %q, and if self-signed %q", algorithm, issued, own)
		}
	}
}

// Clients also reject a certificate because of the intermediate that follows it in the file.
func TestUnusableCertificateChains(t *testing.T) {
	now := time.Now()
	later, earlier := now.AddDate(1, 0, 0), now.Add(-time.Hour)
	issuerPublic, issuerKey, issuerErr := ed25519.GenerateKey(rand.Reader)
	leafPublic, leafKey, leafErr := ed25519.GenerateKey(rand.Reader)
	keyDER, marshalErr := x509.MarshalPKCS8PrivateKey(leafKey)
	if err := errors.Join(issuerErr, leafErr, marshalErr); err != nil {
		t.Fatal(err)
	}
	authority := func(name string, notAfter time.Time) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: notAfter, IsCA: true, BasicConstraintsValid: true}
	}
	sign := func(template *x509.Certificate, public ed25519.PublicKey) string {
		der, err := x509.CreateCertificate(rand.Reader, template, authority("issuer", later), public, issuerKey)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	issuer := func(notAfter time.Time) string { return sign(authority("issuer", notAfter), issuerPublic) }
	start := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})) +
		sign(&x509.Certificate{NotAfter: later, DNSNames: []string{"n1.example"}}, leafPublic)
	for name, c := range map[string]struct{ rest, want string }{
		"valid":                    {issuer(later), ""},
		"expired, and renewed":     {issuer(earlier) + issuer(later), ""},
		"another one has expired":  {issuer(later) + sign(authority("old root", earlier), leafPublic), ""},
		"expired":                  {issuer(earlier), "has an issuer, CN=issuer, that expired at"},
		"expiring":                 {issuer(now.Add(time.Hour)), "expires soon"},
		"truncated":                {issuer(later)[:200], "is truncated or malformed"},
		"truncated in its heading": {issuer(later)[:15], "is truncated or malformed"},
	} {
		file := filepath.Join(t.TempDir(), "cert.pem")
		if err := os.WriteFile(file, []byte(start+c.rest), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := certificateWarnings(t, file); (c.want == "" && got != "") || (c.want != "" && strings.Count(got, c.want) != 1) {
			t.Errorf("%s: logged %q, want %q", name, got, c.want)
		}
	}
}

// load returns a Reloader that writes its warnings and each new fault to out.
func load(t *testing.T, file string, out io.Writer) *Reloader {
	t.Helper()
	log := slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelWarn}))
	raised := ""
	r, err := Load(Config{File: file, KeyFile: file, Log: log, Now: time.Now, Alarm: func(fault string) {
		if fault != raised {
			log.Error("alarm", "text", fault)
		}
		raised = fault
	}})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// certificateWarnings returns what a server logs if it loads a certificate and rereads it twice.
func certificateWarnings(t *testing.T, file string) string {
	t.Helper()
	var log strings.Builder
	r := load(t, file, &log)
	atStart := strings.Contains(log.String(), "msg=alarm")
	r.Reload()
	if !atStart && strings.Contains(log.String(), "msg=alarm") && !strings.Contains(log.String(), "PEM block") {
		t.Errorf("the alarm was not raised at the start: %s", log.String())
	}
	r.Reload()
	return log.String()
}

// writeSelfSigned writes a certificate and its private key to one file.
func writeSelfSigned(t *testing.T, file string, template *x509.Certificate) {
	public, private, keyErr := ed25519.GenerateKey(rand.Reader)
	der, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, marshalErr := x509.MarshalPKCS8PrivateKey(private)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := errors.Join(keyErr, certErr, marshalErr, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
}
