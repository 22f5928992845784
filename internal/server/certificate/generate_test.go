package certificate

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"
)

// A client that trusts a generated certificate accepts it for the given names and no others, for
// years, and even if its clock is behind. A node finds no fault with it.
func TestSelfSigned(t *testing.T) {
	now := time.Now()
	pair, err := SelfSigned([]string{"n1", "shop_n2", "*.example.com", "10.0.0.1", "::1"}, now)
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

func TestSelfSignedRejectsNamesThatNoClientMatches(t *testing.T) {
	for _, name := range []string{
		"", "n1:7400", "n1,n2", "n1 n2", "n1\n", "https://n1", "[::1]", "0.0.0.0", "::", "10.0.0.256", "10.0.0.0/8",
		"*", "*.local", "a.*.com", "a..b", "bücher.example", strings.Repeat("a", 64), strings.Repeat("a.", 127) + "a",
	} {
		if _, err := SelfSigned([]string{"localhost", name}, time.Now()); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}
