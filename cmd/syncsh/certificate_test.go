//go:build unix

package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The node's log, status and doctor warn of a certificate that expires soon. Only doctor warns of
// one for another host, and only the log of a private key that all users can read.
func TestCertificateWarnings(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		age, left    time.Duration
		ip           string
		mode         os.FileMode
		log          string
		status       string
		doctorOutput string
	}{
		"good":         {day, 89 * day, "127.0.0.1", 0o600, "", "", `ok    certificate n1: valid for 127.0.0.1 until 20`},
		"short-lived":  {3 * day, 3 * day, "127.0.0.1", 0o600, "", "", `ok    certificate n1: `},
		"expiring":     {85 * day, 5 * day, "127.0.0.1", 0o600, "certificate expires soon", "warning: certificate n1: expires soon", `warn  certificate n1: expires soon`},
		"another host": {day, 89 * day, "127.0.0.9", 0o600, "", "", `warn  certificate n1: valid for 127.0.0.9, but not for 127.0.0.1; `},
		"readable key": {day, 89 * day, "127.0.0.1", 0o644, "chmod o= .*cert-key.pem", "", `ok    certificate n1: `},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
			key, cert, certKey := filepath.Join(dir, "cluster.key"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "cert-key.pem")
			writeCertificate(t, cert, certKey, &x509.Certificate{
				NotBefore: time.Now().Add(-c.age), NotAfter: time.Now().Add(c.left), IPAddresses: []net.IP{net.ParseIP(c.ip)},
			})
			if err := errors.Join(os.WriteFile(key, []byte(secure.NewKey().Line()), 0o600), os.Chmod(certKey, c.mode)); err != nil {
				t.Fatal(err)
			}
			p := startNodeWith(t, nil, "--name", "n1", "--expect", "1", "--addr", addr, "--key-file", key, "--cert", cert, "--cert-key", certKey)
			p.AwaitLine(t, "msg=ready")
			expect := func(output, kind, want string) {
				t.Helper()
				lines := regexp.MustCompile(kind).FindAllString(output, -1)
				if (want == "" && len(lines) > 0) || (want != "" && (len(lines) != 1 || !regexp.MustCompile(want).MatchString(lines[0]))) {
					t.Errorf("want %q in\n%s", want, output)
				}
			}
			run := func(command string) string {
				out, _ := exec.Command("syncsh", command, "-c", addr, "--key-file", key, "--timeout", patience.String()).CombinedOutput()
				return string(out)
			}
			expect(run("status"), `warning: .*`, c.status)
			expect(run("doctor"), `.* certificate .*`, c.doctorOutput)
			expect(strings.ReplaceAll(p.Log(), dir, ""), `WARN.*(certificate|key file).*`, c.log)
		})
	}
}

// writeCertificate writes a self-signed certificate and its private key.
func writeCertificate(t *testing.T, certFile, keyFile string, template *x509.Certificate) {
	public, private, keyErr := ed25519.GenerateKey(rand.Reader)
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, marshalErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(keyErr, certErr, marshalErr,
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)); err != nil {
		t.Fatal(err)
	}
}
