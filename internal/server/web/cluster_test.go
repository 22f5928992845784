package web

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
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
