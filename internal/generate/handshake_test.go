package generate

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// A freezingListener never serves its first connection, like a load balancer that sends it to a frozen node.
type freezingListener struct {
	net.Listener
	first net.Conn
	// abandoned is closed when the client closes the first connection.
	abandoned chan struct{}
}

func (l *freezingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil || l.first != nil {
		return conn, err
	}
	l.first = conn
	go func() {
		io.Copy(io.Discard, conn)
		close(l.abandoned)
		conn.Close()
	}()
	return l.Listener.Accept()
}

// Node.js sends a retry while its first TLS handshake is still waiting.
func TestRetryPassesAFrozenHandshake(t *testing.T) {
	dir := writeRuntimes(t)
	listener := &freezingListener{abandoned: make(chan struct{})}
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case <-listener.abandoned:
			io.WriteString(w, "{\"values\":[\"after the handshake timed out\"]}\n")
		default:
			io.WriteString(w, "{\"values\":[\"meanwhile\"]}\n")
		}
	}))
	listener.Listener, node.Listener = node.Listener, listener
	node.StartTLS()
	t.Cleanup(node.Close)
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(dir, "tls.crt"), cert, 0o600); err != nil {
		t.Fatal(err)
	}
	const program = `console.log(await new Cluster(undefined, 15_000).query("o", "m", [])); process.exit(0)`
	if got := runClient(t, dir, "node", program, "SYNCSH_CONNECT=syncsh://shop:secret@"+node.Listener.Addr().String(), "NODE_EXTRA_CA_CERTS=tls.crt"); got != "meanwhile" {
		t.Errorf("got %q, want a response while the first connection is open", got)
	}
}
