package bench

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// Every call of a batch is either acknowledged or counted as an error.
func TestEveryCallOfABatchIsCounted(t *testing.T) {
	const result = `{"values":[1]}` + "\n"
	for name, c := range map[string]struct {
		status    int
		body      string
		wantAcked int
	}{
		"complete":             {http.StatusOK, result + result, 2},
		"large results":        {http.StatusOK, strings.Repeat(`{"values":["`+strings.Repeat("x", 1<<17)+`"]}`+"\n", 2), 2},
		"a missing result":     {http.StatusOK, result, 1},
		"a proxy's empty page": {http.StatusBadGateway, "", 0},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		}))
		acked, err := postBatch(t.Context(), server.Client(), server.Listener.Addr().String(), []byte("[]\n[]\n"))
		server.Close()
		if acked != c.wantAcked || (err == nil) != (acked == 2) {
			t.Errorf("%s: %d acknowledged, error %v", name, acked, err)
		}
	}
}

// Only a batch that may have been sent has an unknown outcome, which widens the final check.
func TestRefusedBatchHadNoEffect(t *testing.T) {
	refuse := func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	h := &http.Client{Transport: &http.Transport{DialContext: refuse}}
	if _, err := postBatch(t.Context(), h, "n1", []byte("[]\n")); client.CodeOf(err) != client.CodeNoLeader {
		t.Error(err)
	}
}

func TestCallLineKeepsNumericKeys(t *testing.T) {
	line, err := callLine(Options{Object: "kv", Method: "set", Args: []any{map[any]any{5.0: true}}})
	if want := `["kv","set",{"$map":[[5,true]]}]`; string(line) != want {
		t.Errorf("got %s, %v; want %s", line, err, want)
	}
}
