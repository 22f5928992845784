package bench

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
