package generate

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// SYNCSH_CONNECT comes from a file with one address on each line, and the first node is down.
func TestClientsReadEveryLineOfTheTarget(t *testing.T) {
	dir := writeRuntimes(t)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "{\"values\":[\"served\"]}\n")
	}))
	t.Cleanup(node.Close)
	connect := "SYNCSH_CONNECT=\ufeff# ask ops@example\r\n" + wiretest.Addrs(t, 1)[0] + "\r\n\r\n" + node.Listener.Addr().String() + "\r\n"
	for command, program := range map[string]string{
		"python3": `print(Cluster().query("o", "m"))`,
		"node":    `console.log(await new Cluster().query("o", "m", []))`,
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			if out := runClient(t, dir, command, program, connect); out != "served" {
				t.Errorf("got %q, want served", out)
			}
		})
	}
}
