package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"
)

// A client that trusts a generated certificate accepts it for the given names and no others, for
// years, and even if its clock is behind. A node finds no fault with it.
func TestGenerate(t *testing.T) {
	now := time.Now()
	pair, err := Generate([]string{"n1", "shop_n2", "*.example.com", "10.0.0.1", "::1"}, now)
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	if why := chainFault(&loaded, now) + leafDoubt(loaded.Leaf); why != "" {
		t.Errorf("the certificate %s", why)
	}
	if !loaded.Leaf.BasicConstraintsValid || loaded.Leaf.IsCA {
		t.Error("the certificate may sign others")
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pair.Certificate)
	for host, want := range map[string]bool{
		"n1": true, "shop_n2": true, "a.example.com": true, "10.0.0.1": true, "::1": true,
		"localhost": false, "example.com": false, "10.0.0.2": false,
	} {
		for _, at := range []time.Time{now.Add(-time.Hour), now.AddDate(9, 0, 0)} {
			_, err := loaded.Leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots, CurrentTime: at})
			if (err == nil) != want {
				t.Errorf("%s at %v: got error %v, want accepted = %v", host, at, err, want)
			}
		}
	}
}

// LibreSSL and BoringSSL require an issuer whose keyUsage allows it to sign certificates. The key that
// the nodes get must not be that issuer's, and its own keyUsage must forbid signing them.
func TestGeneratedKeyIsNotTheIssuers(t *testing.T) {
	pair, err := Generate([]string{"n1"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, issuer := loaded.Leaf, issuerOf(&loaded)
	if issuer == nil {
		t.Fatal("the file has no issuer")
	}
	if err := leaf.CheckSignatureFrom(issuer); err != nil || issuer.KeyUsage != x509.KeyUsageCertSign {
		t.Errorf("the issuer has the keyUsage %b, and its signature the error %v", issuer.KeyUsage, err)
	}
	if bytes.Equal(leaf.RawSubjectPublicKeyInfo, issuer.RawSubjectPublicKeyInfo) || leaf.KeyUsage != x509.KeyUsageDigitalSignature {
		t.Error("the nodes' key may sign certificates")
	}
	// Python requires this from version 3.13.
	if len(leaf.AuthorityKeyId) == 0 || !bytes.Equal(leaf.AuthorityKeyId, issuer.SubjectKeyId) {
		t.Errorf("the certificate names the key %x as its issuer's, want %x", leaf.AuthorityKeyId, issuer.SubjectKeyId)
	}
}

func TestGenerateRejectsNamesThatNoClientMatches(t *testing.T) {
	for _, name := range []string{
		"", "n1:7400", "n1,n2", "n1 n2", "n1\n", "https://n1", "[::1]", "0.0.0.0", "::", "10.0.0.256", "10.0.0.0/8",
		"*", "*.local", "a.*.com", "a..b", "bücher.example", strings.Repeat("a", 64), strings.Repeat("a.", 127) + "a",
	} {
		if _, err := Generate([]string{"localhost", name}, time.Now()); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}
