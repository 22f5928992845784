package web

import "testing"

// A node that listens on a host name advertises the address that the name resolves to.
// It accepts both as its own.
func TestOwnHosts(t *testing.T) {
	s := newServer(nil, []string{"n1.example.test", "192.0.2.1"})
	defer s.Close()
	for host, want := range map[string]bool{"N1.example.test:7400": true, "192.0.2.1:7400": true, "n2.example.test:7400": false} {
		if got := s.hostIsOurs(host); got != want {
			t.Errorf("Host %s accepted: %v, want %v", host, got, want)
		}
	}
}
