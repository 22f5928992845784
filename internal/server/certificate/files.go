package certificate

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"os"
	"strings"

	"github.com/syncsh/syncsh/internal/textfile"
)

// readPair is like tls.LoadX509KeyPair, but accepts byte order marks, and says if the key is encrypted.
func readPair(file, keyFile string) (tls.Certificate, error) {
	chain, err := readPEM(file)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil && hasEncryptedKey(key) {
		err = fmt.Errorf("the private key in %s is encrypted; decrypt it with 'openssl pkey -in %[1]s -out plain.key'", keyFile)
	}
	return pair, err
}

func readPEM(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text, err = textfile.CleanPEM(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return text, nil
}

// hasEncryptedKey recognises both PKCS #8 and OpenSSL's older form, which has a header.
func hasEncryptedKey(text []byte) bool {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return true
		}
	}
	return false
}
