package web

import "testing"

// A node that listens on a host name advertises the IP address that the name resolves to. The
// server must accept both the name and the address in a request's Host header, and reject other
// names.
func TestOwnHosts(t *testing.T) {
	s := newServer(nil, []string{"n1.example.test", "192.0.2.1"})
	defer s.Close()
	for host, want := range map[string]bool{"N1.example.test:7400": true, "192.0.2.1:7400": true, "n2.example.test:7400": false} {
		if got := s.hostIsOurs(host); got != want {
			t.Errorf("Host %s accepted: %v, want %v", host, got, want)
		}
	}
}
