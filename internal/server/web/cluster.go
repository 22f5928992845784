package web

import (
	"fmt"
	"net/http"

	"github.com/syncsh/syncsh/client"
)

// clusterHeader names a node's cluster in a response. A request that repeats it is served by no other
// cluster. A proxy ignores the header, because its own client stays with one cluster.
const clusterHeader = "Syncsh-Cluster"

// otherCluster is the value of clusterHeader in a refusal, whose receiver has not authenticated.
const otherCluster = "other"

// checkCluster refuses a request that is meant for another cluster, with a code that makes clients fail over.
// It comes before authentication, since this cluster may not know the other's logins.
func (s *Server) checkCluster(w http.ResponseWriter, r *http.Request) error {
	theirs := r.Header.Get(clusterHeader)
	if theirs == "" || s.node == nil {
		return nil
	}
	switch s.node.Cluster() {
	case theirs:
		return nil
	case "": // a request that waited here would run in whichever cluster the node joins
		return &client.Error{Code: client.CodeNoLeader, Message: "the node has not joined a cluster yet"}
	}
	w.Header().Set(clusterHeader, otherCluster)
	return &client.Error{Code: client.CodeNoLeader, Message: fmt.Sprintf(
		"the address belongs to another cluster than %.32s; if that one has been replaced, as by a restore, restart this client", theirs)}
}

// nameCluster tells a client its cluster, unless it knows that. A cluster in memory is expected to be replaced.
func (s *Server) nameCluster(w http.ResponseWriter, r *http.Request) {
	if s.node != nil && s.node.Durable() && r.Header[clusterHeader] == nil && s.node.Cluster() != "" {
		w.Header().Set(clusterHeader, s.node.Cluster())
	}
}
