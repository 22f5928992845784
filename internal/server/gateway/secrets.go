package gateway

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"os"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/textfile"
)

// secretBytesMin is what RFC 7518 requires for HS256.
const secretBytesMin = 32

// keyType matches the field that an asymmetric JSON Web Key has.
var keyType = lazyregexp.New(`"kty"\s*:\s*"(RSA|EC|OKP)"`)

// readSecrets returns the secrets in a file, which has one on each line.
func readSecrets(file string) ([]jose.JSONWebKey, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if text, err = textfile.Clean(text); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if bytes.Contains(text[:min(len(text), 2)], []byte{0}) { // the checks below would not recognize a public key or a comment
		return nil, fmt.Errorf("%s is UTF-32, or UTF-16 without a byte order mark; save it as UTF-8", file)
	}
	if keyType.Match(text) {
		return nil, fmt.Errorf("%s has JSON Web Keys, not a shared secret; give their URL to --jwks-url", file)
	}
	var keys []jose.JSONWebKey
	for line := range strings.Lines(string(text)) {
		switch secret := strings.TrimSpace(line); {
		case secret == "":
		case strings.HasPrefix(secret, "-----"): // the lines of a public key would become secrets
			return nil, fmt.Errorf("%s is a PEM file, not a shared secret", file)
		case isPublicKey(secret):
			return nil, fmt.Errorf("%s has a public key, with which anybody could sign tokens; use --issuer", file)
		case strings.HasPrefix(secret, "# "): // a comment would become one too
			return nil, fmt.Errorf("%s must have only secrets, and no comments", file)
		case len(secret) < secretBytesMin:
			return nil, fmt.Errorf("%s: a secret needs at least %d bytes; 'openssl rand -hex 32' prints one", file, secretBytesMin)
		default:
			keys = append(keys, jose.JSONWebKey{Key: []byte(secret)})
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s is empty", file)
	}
	return keys, nil
}

// isPublicKey reports whether a line has a public key or certificate as providers show them: in base64,
// or as PEM within a string.
func isPublicKey(line string) bool {
	if strings.Contains(line, "PUBLIC KEY-----") || strings.Contains(line, "CERTIFICATE-----") {
		return true
	}
	der, err := base64.StdEncoding.DecodeString(line)
	if err != nil {
		return false
	}
	_, keyErr := x509.ParsePKIXPublicKey(der)
	_, certErr := x509.ParseCertificate(der)
	return keyErr == nil || certErr == nil
}
