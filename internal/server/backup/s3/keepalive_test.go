package s3

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
)

// The requests of a log share one connection, so that an upload each second needs no handshake.
// After CloseIdle, that connection is gone.
func TestConnectionIsReused(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{})
	var mu sync.Mutex
	connections := map[string]bool{}
	mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		mu.Lock()
		connections[r.RemoteAddr] = true
		mu.Unlock()
		service.ServeHTTP(w, r)
	})
	setAWSConfig(t, "", "", mock.Env()...)
	root, err := Open(Scheme + s3test.Bucket)
	if err != nil {
		t.Fatal(err)
	}
	use := func(s backup.Store) (opened int) {
		t.Helper()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(s.Put(t.Context(), "piece", io.NewSectionReader(strings.NewReader("calls"), 0, 5)))
		_, err := s.List(t.Context())
		must(err)
		r, _, err := s.Open(t.Context(), "piece")
		must(err)
		_, err = io.ReadAll(r)
		must(err)
		r.Close()
		must(s.Delete(t.Context(), "piece"))
		mu.Lock()
		defer mu.Unlock()
		return len(connections)
	}
	use(root)
	if got := use(root.Sub("log")); got != 1 {
		t.Errorf("8 requests opened %d connections, want 1", got)
	}
	backup.CloseIdle(root)
	if got := use(root); got != 2 {
		t.Errorf("%d connections after CloseIdle, want a second one", got)
	}
}
