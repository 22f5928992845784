//go:build !js

package secure

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"runtime"

	"github.com/syncsh/syncsh/internal/textfile"
)

// keyBytes is the length of keys and secrets. They are always random, and so unguessable.
const keyBytes = 32

// KeysMax limits the keys in a key file, because every connection tries each of them.
const KeysMax = 4

// A Key is one line of a cluster's key file. It grants member and administrator access.
type Key [keyBytes]byte

// Keys holds the keys in a key file. A file has one key, except during key rotation.
type Keys []Key

// NewKey returns a random key.
func NewKey() (k Key) {
	rand.Read(k[:])
	return k
}

// Line returns k encoded as a line of a key file.
func (k Key) Line() string { return base64.StdEncoding.EncodeToString(k[:]) }

// Mark returns a short fingerprint for comparing keys without revealing them.
func (k Key) Mark() string { return hex.EncodeToString(derive(k[:], "syncsh 1 mark")[:4]) }

// ParseKeys parses a key file, skipping blank lines and lines that start with #.
func ParseKeys(text []byte) (Keys, error) {
	text, err := textfile.Clean(text)
	if err != nil {
		return nil, err
	}
	var keys Keys
	for i, line := range bytes.Split(text, []byte("\n")) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		var k Key
		b, err := base64.StdEncoding.DecodeString(string(line))
		if err != nil || len(b) != keyBytes { // don't quote the line: it may be a real key with a typo
			return nil, fmt.Errorf("line %d is not a valid key: expected %d bytes in base64, as written by 'syncsh keygen'", i+1, keyBytes)
		}
		copy(k[:], b)
		keys = append(keys, k)
	}
	if len(keys) == 0 || len(keys) > KeysMax {
		return nil, fmt.Errorf("found %d keys, expected 1 to %d", len(keys), KeysMax)
	}
	return keys, nil
}

// ReadKeys reads a key file.
func ReadKeys(file string) (Keys, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	keys, err := ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return keys, nil
}

// ExposureWarning returns a warning if all users may access a file that holds a key, or else "".
func ExposureWarning(file string) string {
	if info, err := os.Stat(file); err != nil || info.Mode()&0o007 == 0 || runtime.GOOS == "windows" {
		return ""
	}
	return "the key file is accessible to all users on this host; run chmod o= " + file
}

// Marks returns the fingerprint of each key.
func (ks Keys) Marks() []string {
	marks := make([]string, len(ks))
	for i, k := range ks {
		marks[i] = k.Mark()
	}
	return marks
}

// A Secret is a user's credential.
type Secret [keyBytes]byte

// NewSecret returns a random secret.
func NewSecret() Secret { return Secret(NewKey()) }

// String returns s as it appears in a connection string.
func (s Secret) String() string { return base64.RawURLEncoding.EncodeToString(s[:]) }

// ParseSecret parses the output of Secret.String.
func ParseSecret(text string) (s Secret, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) != keyBytes {
		return s, fmt.Errorf("the secret is incomplete or malformed: expected %d characters", base64.RawURLEncoding.EncodedLen(keyBytes))
	}
	copy(s[:], b)
	return s, nil
}

// A Verifier is what the cluster stores instead of a Secret. Public authenticates the user,
// and Node authenticates the cluster to the user. Neither is sufficient to log in.
type Verifier struct{ Public, Node []byte }

// Verifier derives the verifier of s.
func (s Secret) Verifier() Verifier {
	return Verifier{Public: s.private().Public().(ed25519.PublicKey), Node: derive(s[:], "syncsh 1 node")}
}

func (s Secret) private() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(derive(s[:], "syncsh 1 user"))
}

func derive(secret []byte, purpose string) []byte {
	b, err := hkdf.Key(sha256.New, secret, nil, purpose, keyBytes)
	if err != nil {
		panic("secure: " + err.Error()) // fails only if the length is too large
	}
	return b
}

func mac(key []byte, what string, e []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(what))
	h.Write(e)
	return h.Sum(nil)
}

// proofs returns each key's proof over the exporter e.
func (ks Keys) proofs(what string, e []byte) [][]byte {
	out := make([][]byte, len(ks))
	for i, k := range ks {
		out[i] = mac(derive(k[:], "syncsh 1 proof"), what, e)
	}
	return out
}

// proven reports whether any of the proofs was made with one of the keys.
func (ks Keys) proven(what string, e []byte, proofs [][]byte) bool {
	for _, own := range ks.proofs(what, e) {
		for _, theirs := range proofs {
			if hmac.Equal(own, theirs) {
				return true
			}
		}
	}
	return false
}
