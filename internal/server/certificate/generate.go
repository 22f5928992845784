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
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/lazyregexp"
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
	hostName = lazyregexp.New(`^(\*\.\w[\w-]{0,62}\.)?(\w[\w-]{0,62}\.)*\w[\w-]{0,62}$`)
	// digitsAndDots matches a mistyped IPv4 address, which would pass as a host name.
	digitsAndDots = lazyregexp.New(`^[0-9.]+$`)
)

// A Pair is a certificate, followed by that of its issuer, and its private key, in PEM.
type Pair struct {
	Certificate, Key []byte
	Expires          time.Time
}

// Generate creates a server's certificate for host names and IP addresses, with an issuer of its own
// whose key is discarded. So a client that trusts both trusts no other certificate or name.
//
// A self-signed certificate would not do. LibreSSL and BoringSSL accept one only if its keyUsage allows
// it to sign certificates, and LibreSSL 2.8 then lets its key sign for any name.
func Generate(names []string, now time.Time) (Pair, error) {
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
	chain, err := issue(template, &key.PublicKey)
	if err != nil {
		return Pair{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	return Pair{
		Certificate: chain,
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
		Expires:     template.NotAfter,
	}, nil
}

// issue signs a certificate with a new issuer, and returns both in PEM.
func issue(leaf *x509.Certificate, key *ecdsa.PublicKey) ([]byte, error) {
	issuerKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: leaf.Subject.CommonName + " issuer"},
		NotBefore:             leaf.NotBefore,
		NotAfter:              leaf.NotAfter,
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	issuerDER, err := x509.CreateCertificate(rand.Reader, template, template, issuerKey.Public(), issuerKey)
	if err != nil {
		return nil, err
	}
	// Only the parsed issuer has its key identifier, which strict clients require in the leaf.
	issuer, err := x509.ParseCertificate(issuerDER)
	if err != nil {
		return nil, err
	}
	leafDER, err := x509.CreateCertificate(rand.Reader, leaf, issuer, key, issuerKey)
	if err != nil {
		return nil, err
	}
	return slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leafDER}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuerDER}),
	), nil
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
