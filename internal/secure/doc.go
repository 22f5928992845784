// Package secure lets the two sides of a connection prove who they are, and keeps
// others from reading what passes.
//
// A connection is TLS 1.3. Certificates are made for each process and mean nothing.
// Behind the handshake both sides have a number that no other connection has (RFC
// 9266), and each proves over it that it knows a secret: somebody in the middle has
// two connections, and two numbers. So there are no names to check, nothing expires,
// and there is no certificate authority.
//
// Members of a cluster and its administrators have its key file. Everybody else has
// a Secret of their own, of which the cluster knows only what it needs to check it.
//
// # The proofs
//
// e is the exporter of the connection: label EXPORTER-syncsh, no context, 32 bytes.
// MAC is HMAC with SHA-256, derive is HKDF with SHA-256, without a salt.
//
//	the dialer, with a key     MAC(derive(key, "syncsh 1 proof"), "dial" + e), for each line of the file
//	a node, to a key           MAC(derive(key, "syncsh 1 proof"), "accept" + e), for each line of the file
//	the dialer, as a user      Ed25519 signature of "user" + e; seed: derive(secret, "syncsh 1 user")
//	a node, to a user          MAC(derive(secret, "syncsh 1 node"), "accept" + e)
//
// The dialer speaks first, and a node that finds no proof answers with the number of a
// Refusal and nothing else. Until it is proven a connection has cost a node a TLS
// handshake and taught the other side nothing.
//
// Packets of gossip are sealed under keys that are derived from the lines of the same
// file: see Packets.
//
// The package opens no sockets. Deadlines are the caller's.
package secure
