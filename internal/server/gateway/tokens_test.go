package gateway

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const secret = "0123456789abcdef0123456789abcdef"

type claims = map[string]any

func sign(key jose.JSONWebKey, payload []byte) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil))
	return must(must(signer.Sign(payload)).CompactSerialize())
}

func bearer(token string) string { return "Authorization: Bearer " + token }

func hmacKey(secret string) jose.JSONWebKey {
	return jose.JSONWebKey{Key: []byte(secret), Algorithm: "HS256"}
}

func claimsFor(subject string, life time.Duration) claims {
	return claims{"aud": "notes", "sub": subject, "exp": time.Now().Add(life).Unix()}
}

// as returns the header with which a visitor logs in at a site from newSecretSite.
func as(subject string, life time.Duration) string {
	return bearer(sign(hmacKey(secret), must(json.Marshal(claimsFor(subject, life)))))
}

func newKey(id string) jose.JSONWebKey {
	return jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: id, Algorithm: "ES256"}
}

// An issuer serves OpenID discovery and a key set.
type issuer struct {
	*httptest.Server
	keys    atomic.Pointer[[]any] // nil while it is down
	fetches atomic.Int64
}

func newIssuer(t *testing.T, keys ...jose.JSONWebKey) *issuer {
	t.Parallel()
	is := new(issuer)
	is.publish(keys...)
	is.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/.well-known/openid-configuration" {
			json.NewEncoder(w).Encode(claims{"issuer": is.URL, "jwks_uri": is.URL + "/keys"})
			return
		}
		is.fetches.Add(1)
		if keys := is.keys.Load(); keys != nil {
			json.NewEncoder(w).Encode(claims{"keys": keys})
		} else {
			http.Error(w, "down", http.StatusBadGateway)
		}
	}))
	t.Cleanup(is.Close)
	return is
}

// publish replaces the keys. It adds one of a type that nobody knows, and a symmetric one.
func (is *issuer) publish(keys ...jose.JSONWebKey) {
	public := []any{claims{"kty": "future"}, hmacKey(secret)}
	for _, key := range keys {
		public = append(public, key.Public())
	}
	is.keys.Store(&public)
}

// payload returns valid claims for ann, with changes. A nil value removes a claim.
func (is *issuer) payload(changes claims) []byte {
	all := claimsFor("ann", time.Hour)
	all["iss"] = is.URL
	maps.Copy(all, changes)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return must(json.Marshal(all))
}

// Every bad token gets the error login, with the reason. Neither the response nor the log quotes it.
func TestBadTokens(t *testing.T) {
	private := must(rsa.GenerateKey(rand.Reader, 2048))
	key := jose.JSONWebKey{Key: private, KeyID: "a", Algorithm: "RS256"}
	forEncryption := newKey("enc")
	forEncryption.Use = "enc"
	is := newIssuer(t, key, forEncryption)
	s := newSite(t, Config{Issuer: is.URL})

	with := func(changes claims) string { return sign(key, is.payload(changes)) }
	edited := func(old, new string) string {
		return sign(key, []byte(strings.Replace(string(is.payload(nil)), old, new, 1)))
	}
	encode := base64.RawURLEncoding.EncodeToString
	good := strings.Split(with(nil), ".")
	stranger := newKey("a")
	withOwnKey := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: stranger.Key}, &jose.SignerOptions{EmbedJWK: true}))
	now := time.Now().Unix()

	for _, c := range []struct{ name, token, why string }{
		{"empty", "", "not a signed JWT"},
		{"opaque", "2YotnFZFEjr1zCsicMWpAA", "not a signed JWT"},
		{"two parts", good[0] + "." + good[1], "not a signed JWT"},
		{"five parts", strings.Join(good, ".") + ".AA.AA", "not a signed JWT"},
		{"JSON form", fmt.Sprintf(`{"protected":%q,"payload":%q,"signature":%q}`, good[0], good[1], good[2]), "not a signed JWT"},
		{"algorithm none", encode([]byte(`{"alg":"none"}`)) + "." + good[1] + ".", "algorithm"},
		{"no algorithm", encode([]byte(`{"kid":"a"}`)) + "." + good[1] + "." + good[2], "algorithm"},
		{"public key as secret", sign(hmacKey(string(must(x509.MarshalPKIXPublicKey(private.Public())))), is.payload(nil)), "algorithm"},
		{"published secret", sign(hmacKey(secret), is.payload(nil)), "algorithm"},
		{"algorithm not the key's", sign(jose.JSONWebKey{Key: private, KeyID: "a", Algorithm: "PS256"}, is.payload(nil)), "signature"},
		{"no signature", good[0] + "." + good[1] + ".", "signature"},
		{"changed payload", good[0] + "." + encode(is.payload(claims{"sub": "bob"})) + "." + good[2], "signature"},
		{"other key, known id", sign(stranger, is.payload(nil)), "signature"},
		{"unknown id", sign(newKey("b"), is.payload(nil)), "signature"},
		{"key in the header", must(must(withOwnKey.Sign(is.payload(nil))).CompactSerialize()), "signature"},
		{"key for encryption", sign(forEncryption, is.payload(nil)), "signature"},
		{"no issuer", with(claims{"iss": nil}), "issuer"},
		{"other issuer", with(claims{"iss": is.URL + "/other"}), "issuer"},
		{"no audience", with(claims{"aud": nil}), "audience"},
		{"other audience", with(claims{"aud": "notes2"}), "audience"},
		{"other audiences", with(claims{"aud": []string{"mail", "Notes"}}), "audience"},
		{"no expiry", with(claims{"exp": nil}), "no expiry"},
		{"expiry 0", with(claims{"exp": 0}), "has expired"},
		{"just expired", with(claims{"exp": now}), "has expired"},
		{"expiry as a string", with(claims{"exp": "never"}), "malformed"},
		{"not valid yet", with(claims{"nbf": now + 3000}), "not valid yet"},
		{"no subject", with(claims{"sub": nil}), "no subject"},
		{"empty subject", with(claims{"sub": ""}), "no subject"},
		{"subject in capitals", edited(`"sub"`, `"SUB"`), "no subject"},
		{"subject is a number", with(claims{"sub": 7}), "malformed"},
		{"two subjects", edited(`"sub"`, `"sub":"bob","sub"`), "malformed"},
		{"long subject", with(claims{"sub": strings.Repeat("a", 250)}), "too long"},
		{"line break in the subject", with(claims{"sub": "ann\nbob"}), "not printable"},
		{"lone surrogate", edited(`"ann"`, `"ann\ud800"`), "not printable"},
		{"payload is not JSON", sign(key, []byte("ann")), "malformed"},
	} {
		t.Log(c.name)
		for _, route := range []string{take, "GET /syncsh/v1/stream"} {
			header := s.expect(401, `"code":"login","detail":"[^"]*(`+c.why+`)[^"]*","happened":false}`, route, "", bearer(c.token))
			if got := header.Get("WWW-Authenticate"); got != "Bearer" {
				t.Errorf("got the challenge %q, want Bearer", got)
			}
		}
	}
	token := strings.Join(good, ".")
	s.expect(401, "authentication required", take, "")
	s.expect(401, "authentication required", take+"?access_token="+token, "", "Cookie: token="+token, "Authorization: Basic "+token)
	if log := s.log.String(); strings.Contains(log, "eyJ") {
		t.Errorf("the log has a token:\n%s", log)
	}
}

func TestGoodTokens(t *testing.T) {
	_, edwards, _ := ed25519.GenerateKey(rand.Reader)
	key, other := newKey("a"), jose.JSONWebKey{Key: edwards, KeyID: "b", Algorithm: "EdDSA"}
	is := newIssuer(t, key, other)
	s := newSite(t, Config{Issuer: is.URL})
	withoutID := key
	withoutID.KeyID = ""
	for _, header := range []string{
		bearer(sign(other, is.payload(nil))),
		bearer(sign(withoutID, is.payload(nil))),
		bearer(sign(key, is.payload(claims{"aud": []string{"mail", "notes"}}))),
		bearer(sign(key, is.payload(claims{"nbf": time.Now().Unix() + 30, "exp": 1e15}))),
		"Authorization: bearer  " + sign(key, is.payload(nil)),
	} {
		s.expect(200, `\["visitor:ann"\]`, mine, "", header)
	}

	byEmail := newSite(t, Config{Issuer: is.URL, Prefix: "shop", Claim: "email"})
	byEmail.expect(200, `\["shop:ann@example.com"\]`, mine, "", bearer(sign(key, is.payload(claims{"email": "ann@example.com"}))))
	byEmail.expect(401, `no claim email`, mine, "", bearer(sign(key, is.payload(nil))))
	for _, name := range []string{"email_verified", "emailVerified"} {
		for verified, status := range map[any]int{false: 401, "false": 401, "False": 401, 0: 401, true: 200, "true": 200, 1: 200} {
			bob := bearer(sign(key, is.payload(claims{"email": "bob@example.com", name: verified})))
			byEmail.expect(status, `not verified|shop:bob`, mine, "", bob)
			s.expect(200, "visitor:ann", mine, "", bob)
		}
	}
}

// With the URL of its keys, an issuer needs no discovery, nor even an address.
func TestKeysURL(t *testing.T) {
	first, second := newKey("1"), newKey("2")
	is := newIssuer(t, first)
	s := newSite(t, Config{Issuer: "shop", KeysURL: is.URL + "/keys"})
	payload := is.payload(claims{"iss": "shop"})
	s.expect(200, "visitor:ann", mine, "", bearer(sign(first, payload)))
	s.expect(401, "issuer", mine, "", bearer(sign(first, is.payload(nil))))
	s.expect(401, "algorithm", mine, "", bearer(sign(hmacKey(secret), payload)))
	is.publish(second)
	s.expect(200, "visitor:ann", mine, "", bearer(sign(second, payload)))
}

// A withdrawn key ends the streams that its tokens have opened or last renewed, and no others.
func TestStreamEndsWithItsKey(t *testing.T) {
	oldKey, nextKey := newKey("1"), newKey("2")
	is := newIssuer(t, oldKey, nextKey)
	s := newSite(t, Config{Issuer: is.URL, reloadPeriod: 10 * time.Millisecond})
	old := bearer(sign(oldKey, is.payload(nil)))
	next := bearer(sign(nextKey, is.payload(nil)))
	_, _, opened := s.openStream(old)
	_, renewWithOld, renewed := s.openStream(next)
	_, renewWithNext, _ := s.openStream(old)
	_, renewUnrelated, _ := s.openStream(next)
	s.expect(204, "", renewWithOld, "", old)
	s.expect(204, "", renewWithNext, "", next)

	is.publish(newKey("1"), nextKey) // the id is reused
	for _, ended := range []<-chan time.Time{opened, renewed} {
		if (<-ended).IsZero() {
			t.Fatal("a stream has outlived its key")
		}
	}
	s.expect(401, "signature", mine, "", old)
	s.expect(204, "", renewWithNext, "", next)
	s.expect(204, "", renewUnrelated, "", next)
}

// All requests with a new key succeed at once, through one fetch. Unknown keys then cause no more
// until the pause is over, and their senders are told to retry.
func TestRotationAndUnknownKeys(t *testing.T) {
	first, second := newKey("1"), newKey("2")
	is := newIssuer(t, first)
	s := newSite(t, Config{Issuer: is.URL, refetchPause: time.Hour})
	is.publish(second)
	var requests sync.WaitGroup
	for range 20 {
		requests.Go(func() { s.expect(200, "visitor:ann", mine, "", bearer(sign(second, is.payload(nil)))) })
	}
	requests.Wait()
	s.expect(401, "signature", mine, "", bearer(sign(first, is.payload(nil))))
	for i := range 100 {
		if header := s.expect(401, "signature", mine, "", bearer(sign(newKey(fmt.Sprint("x", i)), is.payload(nil)))); header.Get("Retry-After") == "" {
			t.Fatal("the response has no Retry-After")
		}
	}
	if got := is.fetches.Load(); got != 2 {
		t.Errorf("got %d fetches, want one at the start and one for the rotation", got)
	}
}

// Known keys outlast any number of failed fetches. A withdrawn one stops working, even if no token has
// another.
func TestIssuerOutageAndWithdrawal(t *testing.T) {
	key := newKey("1")
	is := newIssuer(t, key)
	s := newSite(t, Config{Issuer: is.URL, reloadPeriod: 10 * time.Millisecond, refetchPause: time.Nanosecond})
	ann := bearer(sign(key, is.payload(nil)))
	is.keys.Store(nil)
	for failed := is.fetches.Load() + 5; is.fetches.Load() < failed; {
		s.expect(401, "retry", mine, "", bearer(sign(newKey("2"), is.payload(nil))))
	}
	s.expect(200, "visitor:ann", mine, "", ann)
	is.publish(newKey("2"))
	s.await(401, mine, ann)
	if header := s.expect(401, "signature", mine, "", ann); header.Get("Retry-After") != "" {
		t.Error("the keys are current, but the sender is told to retry")
	}
}

// A secret is rotated by adding a line, and later removing the old one.
func TestSecretFile(t *testing.T) {
	t.Parallel()
	file := writeFile(t, filepath.Join(t.TempDir(), "secret"), "\uFEFF"+secret+"\r\n\r\n")
	s := newSite(t, Config{SecretFile: file, reloadPeriod: 10 * time.Millisecond, refetchPause: time.Nanosecond})
	payload, next := must(json.Marshal(claimsFor("ann", time.Hour))), strings.ToUpper(secret)
	before, after := bearer(sign(hmacKey(secret), payload)), bearer(sign(hmacKey(next), payload))
	s.expect(200, "visitor:ann", mine, "", before)
	s.expect(401, "signature", mine, "", after)
	s.expect(401, "algorithm", mine, "", bearer(sign(newKey("1"), payload)))
	newSite(t, Config{SecretFile: file, Issuer: "shop"}).expect(401, "issuer", mine, "", before)

	writeFile(t, file, secret+"\n"+next)
	s.expect(200, "visitor:ann", mine, "", after)
	s.expect(200, "visitor:ann", mine, "", before)
	writeFile(t, file, next)
	s.await(401, mine, before)

	for text, want := range map[string]string{
		"\n":                                    "is empty",
		"hunter2":                               "at least 32 bytes",
		"-----BEGIN PUBLIC KEY-----\n" + secret: "PEM file",
		"# the secret for the tokens of notes\n" + secret:                    "no comments",
		"\xff\xfe" + strings.Repeat("a\x00", secretBytesMin-1):               "at least 32 bytes",
		strings.Repeat("a\x00", secretBytesMin):                              "save it as UTF-8",
		strings.Repeat("\x00a", secretBytesMin):                              "save it as UTF-8",
		"\xff\xfe\x00\x00" + strings.Repeat("a\x00\x00\x00", secretBytesMin): "save it as UTF-8",
	} {
		if _, err := readSecrets(writeFile(t, file+"2", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestPublicKeyIsNoSecret(t *testing.T) {
	private := newKey("1")
	key := private.Public()
	set := claims{"keys": []any{key}}
	der := base64.StdEncoding.EncodeToString(must(x509.MarshalPKIXPublicKey(key.Key)))
	file := filepath.Join(t.TempDir(), "secret")
	for _, c := range []struct{ text, want string }{
		{string(must(json.Marshal(set))), "--jwks-url"},
		{string(must(json.MarshalIndent(set, "", "  "))), "--jwks-url"},
		{secret + "\n" + string(must(json.Marshal(key))), "--jwks-url"},
		{der, "public key"},
		{`{"1": "-----BEGIN PUBLIC KEY-----\n` + der + `"}`, "public key"},
	} {
		if _, err := readSecrets(writeFile(t, file, c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %s", c.text, err, c.want)
		}
	}
	if _, err := readSecrets(writeFile(t, file, `{"`+secret+"\n"+base64.StdEncoding.EncodeToString([]byte(secret)))); err != nil {
		t.Errorf("secrets with punctuation and in base64: %v", err)
	}
}
