package catalog

import "github.com/syncsh/syncsh/internal/wire"

// MembersWarning returns the reason why a node's list of members may not be the cluster's, or "".
func MembersWarning(node *wire.NodeStatus) string {
	switch {
	case len(node.Members) == 0:
		return "this node has no cluster yet; 'syncsh status' says why"
	case node.Leader == "" || node.Role == "removed":
		return node.Name + " has no leader or was removed, so this list may be out of date"
	}
	return ""
}
