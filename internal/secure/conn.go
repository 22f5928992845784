//go:build !js

package secure

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"slices"
	"sync"
	"time"
)

// FirstByte is the first byte of every TLS connection. It distinguishes TLS from plaintext.
const FirstByte = 0x16

// A Conn is a connection to an authenticated peer.
type Conn struct {
	*tls.Conn
	User string // the dialer's user name; empty if it used a cluster key

	exporter []byte
	what     string // label of the peer's proofs: "dial" or "accept"
	theirs   [][]byte
}

// Holds reports whether the peer authenticated with one of the given keys. It always
// returns true for a user's connection.
func (c *Conn) Holds(keys Keys) bool {
	return c.User != "" || keys.proven(c.what, c.exporter, c.theirs)
}

// Close closes the connection immediately. It skips TLS's close_notify, which can block for
// 5 s if the peer is not reading.
func (c *Conn) Close() error { return c.NetConn().Close() }

// Authentication methods, sent as the first byte of the dialer's proof.
const (
	byKey  = 1 // followed by a count and that many proofs
	byUser = 2 // followed by the name's length, the name and a signature
)

const (
	macBytes     = 32
	userBytesMax = 64
	alpn         = "syncsh"
)

// Dial authenticates to a node over conn, and verifies that the node belongs to the
// cluster. It does not close conn on failure.
func Dial(conn net.Conn, c *Credentials) (*Conn, error) { return DialWith(conn, c, nil) }

// DialWith is like Dial, but saves a round trip by sending the connection's first bytes
// with the proof. They must not be confidential: the peer is not yet authenticated.
func DialWith(conn net.Conn, c *Credentials, first []byte) (*Conn, error) {
	t := tls.Client(conn, &tls.Config{
		InsecureSkipVerify: true, // peers authenticate with key proofs, not certificates; see the package comment
		MinVersion:         tls.VersionTLS13, NextProtos: []string{alpn}, DynamicRecordSizingDisabled: true,
		// By default, each handshake would also generate a P-384 key, which no node picks. The X25519 key is part of the hybrid.
		CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.X25519},
	})
	e, err := handshake(t)
	if clear := (tls.RecordHeaderError{}); errors.As(err, &clear) {
		return nil, ErrOpen
	}
	if err != nil {
		return nil, err
	}
	var b []byte
	if len(c.Keys) > 0 {
		b = append(b, byKey, byte(len(c.Keys)))
		b = append(b, slices.Concat(c.Keys.proofs("dial", e)...)...)
	} else {
		b = append(append(b, byUser, byte(len(c.User))), c.User...)
		b = append(b, ed25519.Sign(c.Secret.private(), append([]byte("user"), e...))...)
	}
	if _, err := t.Write(append(b, first...)); err != nil {
		return nil, err
	}
	var head [1]byte
	if _, err := io.ReadFull(t, head[:]); err != nil {
		return nil, err
	}
	if r := Refusal(head[0]); r != accepted {
		return nil, r
	}
	out := &Conn{Conn: t, User: c.User, exporter: e, what: "accept"}
	if out.theirs, err = readProofs(t); err != nil {
		return nil, err
	}
	if len(c.Keys) > 0 && c.Keys.proven("accept", e, out.theirs) {
		return out, nil
	}
	if len(c.Keys) == 0 && hmac.Equal(out.theirs[0], mac(c.Secret.Verifier().Node, "accept", e)) {
		return out, nil
	}
	return nil, ErrNotProven
}

// Greet performs a node's side of the TLS handshake. If the client does not offer the
// syncsh protocol, as with a browser, Greet uses the configuration from the web callback
// and sets isWeb. If the callback is nil, such clients are rejected.
func Greet(conn net.Conn, web func(offered []string) *tls.Config) (t *tls.Conn, isWeb bool, err error) {
	config := serverConfig()
	if web != nil {
		config = config.Clone()
		config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if isWeb = !slices.Contains(hello.SupportedProtos, alpn); isWeb {
				return web(hello.SupportedProtos), nil
			}
			return nil, nil
		}
	}
	t = tls.Server(conn, config)
	return t, isWeb, t.Handshake()
}

// Accept authenticates the dialer of conn, which may come from Greet. The find callback
// looks up a user's verifier, and any error it returns must be a Refusal. Accept does not
// close conn on failure.
func Accept(conn net.Conn, keys Keys, find func(user string, check func(Verifier) bool) (Verifier, error)) (*Conn, error) {
	t, greeted := conn.(*tls.Conn)
	if !greeted {
		t = tls.Server(conn, serverConfig())
	}
	e, err := handshake(t)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: t, exporter: e, what: "dial"}
	proofs, err := c.readDialer(keys, find)
	if err != nil {
		if r := Refusal(0); errors.As(err, &r) {
			t.Write([]byte{byte(r)}) // best effort: the connection is about to close
		}
		return nil, err
	}
	b := []byte{byte(accepted), byte(len(proofs))}
	_, err = t.Write(append(b, slices.Concat(proofs...)...))
	return c, err
}

// readDialer authenticates the dialer and returns this node's proofs.
func (c *Conn) readDialer(keys Keys, find func(string, func(Verifier) bool) (Verifier, error)) ([][]byte, error) {
	var head [2]byte
	if _, err := io.ReadFull(c, head[:1]); err != nil {
		return nil, err
	}
	switch head[0] {
	case byKey:
		var err error
		if c.theirs, err = readProofs(c); err != nil {
			return nil, err
		}
		if !c.Holds(keys) {
			return nil, WrongKey
		}
		return keys.proofs("accept", c.exporter), nil
	case byUser:
		if _, err := io.ReadFull(c, head[1:]); err != nil {
			return nil, err
		}
		n := int(head[1])
		if n == 0 || n > userBytesMax {
			return nil, WrongLogin
		}
		b := make([]byte, n+ed25519.SignatureSize)
		if _, err := io.ReadFull(c, b); err != nil {
			return nil, err
		}
		c.User = string(b[:n])
		signed := append([]byte("user"), c.exporter...)
		v, err := find(c.User, func(v Verifier) bool {
			return len(v.Public) == ed25519.PublicKeySize && ed25519.Verify(v.Public, signed, b[n:])
		})
		if err != nil {
			return nil, err
		}
		return [][]byte{mac(v.Node, "accept", c.exporter)}, nil
	}
	return nil, fmt.Errorf("unknown authentication method %d", head[0])
}

// readProofs reads a count followed by that many proofs.
func readProofs(r io.Reader) ([][]byte, error) {
	var n [1]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return nil, err
	}
	if n[0] == 0 || n[0] > KeysMax {
		return nil, fmt.Errorf("received %d key proofs, expected 1 to %d", n[0], KeysMax)
	}
	b := make([]byte, int(n[0])*macBytes)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return slices.Collect(slices.Chunk(b, macBytes)), nil
}

// handshake completes the TLS handshake and returns the exported keying material.
func handshake(t *tls.Conn) ([]byte, error) {
	if err := t.Handshake(); err != nil {
		return nil, err
	}
	s := t.ConnectionState()
	if s.NegotiatedProtocol != alpn {
		return nil, fmt.Errorf("peer negotiated protocol %q, expected %s", s.NegotiatedProtocol, alpn)
	}
	return s.ExportKeyingMaterial("EXPORTER-syncsh", nil, keyBytes)
}

// serverConfig returns a TLS configuration with a throwaway, per-process certificate.
var serverConfig = sync.OnceValue(func() *tls.Config {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic("secure: " + err.Error())
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		panic("secure: " + err.Error())
	}
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		MinVersion:   tls.VersionTLS13, NextProtos: []string{alpn},
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
})
