package web

import (
	"net/http"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
)

func TestRequestForAnotherCluster(t *testing.T) {
	s := newSite(t, node.Config{Data: t.TempDir()})
	res, err := s.http.Get(s.url + "/v1/call/counter/get")
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if got := res.Header.Get(clusterHeader); got != s.node.Cluster() {
		t.Errorf("the response names the cluster %q, want %q", got, s.node.Cluster())
	}
	s.expect(503, `/"no_leader".*another cluster than abc;.*"happened":false`, "POST /v1/call/counter/inc", "", clusterHeader+": abc")
	s.expect(200, `/"values":\[1\]`, "POST /v1/call/counter/inc", "", clusterHeader+": "+s.node.Cluster())

	// The client must fail over even if the other cluster doesn't know its login.
	newSecuredSite(t).expect(503, `/another cluster`, "GET /v1/status", "", clusterHeader+": abc")
}

// A blank node that kept the request waiting would serve it in whichever cluster it joins.
func TestBlankNodeRefusesARequestForACluster(t *testing.T) {
	n := cluster.Launch(t, node.Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 3})
	go OfNode(n, nil).Serve(n.Web()) // Serve returns when the node stops
	s := &site{t: t, url: "http://" + n.Addr(), http: &http.Client{Transport: &http.Transport{}}}
	t.Cleanup(s.http.CloseIdleConnections)
	s.expect(503, `/"no_leader".*has not joined.*"happened":false`, "POST /v1/call/counter/inc?timeout=100ms", "", clusterHeader+": abc")
}
