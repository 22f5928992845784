package certificate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"regexp"
	"time"
)

const (
	// lifetimeYears is long, because every client needs a copy of the next certificate.
	lifetimeYears = 10
	// backdating lets a host whose clock is behind accept a new certificate.
	backdating = 24 * time.Hour
	// hostNameBytesMax is the limit of DNS.
	hostNameBytesMax = 253
)

var (
	// hostName allows underscores, which names of containers often have. OpenSSL matches a
	// wildcard only if two labels follow it.
	hostName = regexp.MustCompile(`^(\*\.\w[\w-]{0,62}\.)?(\w[\w-]{0,62}\.)*\w[\w-]{0,62}$`)
	// digitsAndDots matches a mistyped IPv4 address, which would pass as a host name.
	digitsAndDots = regexp.MustCompile(`^[0-9.]+$`)
)

// A Pair is a certificate and its private key, in PEM.
type Pair struct {
	Certificate, Key []byte
	Expires          time.Time
}

// SelfSigned generates a server's certificate for host names and IP addresses. It is not an
// authority, so a client that trusts it trusts its key for no other names.
func SelfSigned(names []string, now time.Time) (Pair, error) {
	template := &x509.Certificate{
		// Clients look trusted certificates up by subject, and may trust several of ours.
		Subject:               pkix.Name{CommonName: "syncsh " + rand.Text()},
		NotBefore:             now.Add(-backdating),
		NotAfter:              now.AddDate(lifetimeYears, 0, 0),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	for _, name := range names {
		if err := addName(template, name); err != nil {
			return Pair{}, err
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return Pair{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
		Expires:     template.NotAfter,
	}, nil
}

func addName(c *x509.Certificate, name string) error {
	switch ip := net.ParseIP(name); {
	case ip.IsUnspecified():
		return fmt.Errorf("%s does not stand for all addresses in a certificate: list those that clients connect to", name)
	case ip != nil:
		c.IPAddresses = append(c.IPAddresses, ip)
	case len(name) <= hostNameBytesMax && hostName.MatchString(name) && !digitsAndDots.MatchString(name):
		c.DNSNames = append(c.DNSNames, name)
	default:
		return fmt.Errorf("invalid name %q: expected one ASCII host name or IP address without a port, such as n1, *.example.com or 10.0.0.1", name)
	}
	return nil
}
