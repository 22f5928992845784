package node

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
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
		{x509.Certificate{NotAfter: later}, "has no subjectAltName"},
	} {
		var log strings.Builder
		file := filepath.Join(t.TempDir(), "cert.pem")
		writeSelfSigned(t, file, &c.template)
		n := &Node{cfg: Config{Cert: file, CertKey: file, Now: time.Now}, log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
		if err := n.loadCertificate(); err != nil {
			t.Fatal(err)
		}
		n.rereadCertificate()
		n.rereadCertificate()
		if got := log.String(); c.want == "" && got != "" || c.want != "" && strings.Count(got, c.want) != 1 {
			t.Errorf("logged %q, want %q", got, c.want)
		}
	}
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
