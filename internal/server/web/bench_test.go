package web

import (
	"bytes"
	"io"
	"net/http"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// BenchmarkCall sends one call per HTTP request, and BenchmarkBatch sends a hundred. Both include
// the time spent in the HTTP client. To benchmark a real cluster, use `syncsh bench --http`.
func BenchmarkCall(b *testing.B) { benchmark(b, "/v1/call/counter/inc", []byte(`[1]`), 1) }

func BenchmarkBatch(b *testing.B) {
	benchmark(b, "/v1/calls", bytes.Repeat([]byte("[\"counter\",\"inc\"]\n"), 100), 100)
}

func benchmark(b *testing.B, path string, body []byte, calls int) {
	s := newSite(b, node.Config{})
	s.http.Transport.(*http.Transport).MaxIdleConnsPerHost = 64
	b.SetParallelism(16)
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(p *testing.PB) {
		for i := 0; p.Next(); i++ {
			if i%calls != 0 {
				continue
			}
			resp, err := s.http.Post(s.url+path, "", bytes.NewReader(body))
			if err != nil {
				b.Error(err)
				return
			}
			io.Copy(io.Discard, resp.Body) // drain the body so that the connection is reused
			resp.Body.Close()
		}
	})
}
