package page

import (
	"errors"
	"strings"

	"github.com/syncsh/syncsh/client"
)

// An outage is the failure of a read that says nothing about the read, and ends when the nodes recover. Its
// text is for the user, whereas the client's errors speak of calls and their outcomes.
type outage string

func (o outage) Error() string { return string(o) }

const replacedText = "The cluster was restored or replaced. To see the new one, restart syncsh web and open the address that it prints."

// unreachablePrefix begins the client's error if it has no connection. The addresses and their errors follow.
const unreachablePrefix = "no node reachable"

// asOutage returns an outage in place of a read's error, if the nodes' condition has caused that.
func asOutage(err error) error {
	failed, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, client.ErrOtherCluster), strings.HasPrefix(failed.Message, unreachablePrefix):
		return outage(noNodeText(err))
	case failed.Code == client.CodeNoLeader, failed.Code == client.CodeTimeout, failed.Code == client.CodeClosed:
		return outage("The cluster has not responded in time.")
	}
	return err
}

func isOutage(err error) bool {
	_, is := errors.AsType[outage](asOutage(err))
	return is
}

// noNodeText describes the failure of a request for the status, which any running node serves.
func noNodeText(err error) string {
	if errors.Is(err, client.ErrOtherCluster) {
		return replacedText
	}
	if failed, ok := errors.AsType[*client.Error](err); ok {
		if addresses, ok := strings.CutPrefix(failed.Message, unreachablePrefix+": "); ok {
			return "No node is responding: " + addresses
		}
	}
	return "No node is responding."
}
