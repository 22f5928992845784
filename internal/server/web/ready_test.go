package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// A node that a cluster has found by chance says in /readyz why it waits, but not which cluster that is.
func TestReadyzSaysWhyANodeDoesNotJoin(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 3)
		blank := cluster.Launch(t, node.Config{Name: "blank", Addr: addrs[0], Expect: 3, Join: addrs[1:2]})
		neighbour := cluster.Launch(t, node.Config{Name: "neighbour", Addr: addrs[2], Expect: 1, Join: addrs[:1]})
		cluster.AwaitReady(t, neighbour)
		time.Sleep(10 * time.Second)

		s := OfNode(blank, nil)
		go s.Serve(blank.Web()) // Serve returns when the node stops
		response := httptest.NewRecorder()
		s.getReady(response, httptest.NewRequest("GET", "/readyz", nil))
		text := response.Body.String()
		if response.Code != http.StatusServiceUnavailable || !strings.Contains(text, "remove --expect") || strings.Contains(text, neighbour.Cluster()) {
			t.Errorf("got %d %s, want 503 with the advice and without the cluster's id", response.Code, text)
		}
	})
}
