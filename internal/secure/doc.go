// Package secure provides mutual authentication and encryption for connections.
//
// Connections use TLS 1.3 with throwaway certificates. After the handshake, both sides
// export a value unique to the connection (RFC 9266), and each proves knowledge of a secret
// over that value. A man in the middle has two connections with different values, so it
// can't relay the proofs. There are no host names to check, no expiry and no certificate
// authority.
//
// Members and administrators hold the cluster's key file. Every other user has a Secret, of
// which the cluster stores only a Verifier.
//
// # Proofs
//
// e is the connection's exporter: label EXPORTER-syncsh, no context, 32 bytes. MAC is
// HMAC-SHA-256, and derive is HKDF-SHA-256 without a salt.
//
//	dialer with a key    MAC(derive(key, "syncsh 1 proof"), "dial" + e), for each key in the file
//	node to a key        MAC(derive(key, "syncsh 1 proof"), "accept" + e), for each key in the file
//	dialer as a user     Ed25519 signature of "user" + e; seed: derive(secret, "syncsh 1 user")
//	node to a user       MAC(derive(secret, "syncsh 1 node"), "accept" + e)
//
// The dialer sends its proof first. If that is invalid, the node responds only with a
// Refusal code, so an unauthenticated connection costs one TLS handshake and reveals
// nothing.
//
// Gossip packets are encrypted with keys derived from the same file; see Packets. The
// package opens no sockets, and the caller sets deadlines.
package secure
