package gateway

import "testing"

// Checking the settings contacts no host.
func TestPlainKeysURL(t *testing.T) {
	const plain = "http://keycloak.invalid/certs"
	for _, c := range []struct {
		conf  Config
		valid bool
	}{
		{Config{Issuer: "shop", KeysURL: plain}, false},
		{Config{Issuer: "shop", KeysURL: plain, InsecureKeys: true}, true},
		{Config{Issuer: "shop", KeysURL: "ftp://keycloak.invalid", InsecureKeys: true}, false},
		{Config{Issuer: plain, InsecureKeys: true}, false},
	} {
		c.conf.Audience, c.conf.Claim, c.conf.Prefix = "notes", "sub", "visitor:"
		if err := c.conf.check(); (err == nil) != c.valid {
			t.Errorf("%+v: got error %v", c.conf, err)
		}
	}
}

func TestPublicPatterns(t *testing.T) {
	for query, valid := range map[string]bool{
		"shop.front": true, "shop_*.front": true, "*.front": true,
		"shop.*": false, "shop_*": false, "*_shop.front": false, "shop**.front": false, ".front": false,
	} {
		conf := Config{SecretFile: "secret", Audience: "notes", Claim: "sub", Prefix: "visitor:", Public: []string{query}}
		if err := conf.check(); (err == nil) != valid {
			t.Errorf("%s: got the error %v, want valid to be %v", query, err, valid)
		}
	}
}
