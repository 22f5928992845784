package certificate

import "slices"

// Protocols returns the versions of HTTP that a server accepts from a client that offers the given ones.
//
// A client that lists HTTP/1.1 before HTTP/2 gets it, although crypto/tls goes by the server's order.
// Node.js is such a client. With HTTP/2 it keeps a connection whose requests have timed out, so behind a
// TCP load balancer it would stay with a frozen server.
func Protocols(offered []string) []string {
	if i := slices.Index(offered, "http/1.1"); i >= 0 && !slices.Contains(offered[:i], "h2") {
		return []string{"http/1.1"}
	}
	return []string{"h2", "http/1.1", "http/1.0"}
}
