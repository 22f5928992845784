package node

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/quota"
)

// watchRooms tells the replica how many times its room this node holds. That of the voters bounds the quota.
func (l *loop) watchRooms() {
	var space int64
	if l.scratch != nil {
		space = l.diskSpace()
	}
	l.replica.SetRooms(quota.Rooms(l.budget.State, space, l.replica.Rooms()))
}

// loweredQuota returns the text of the quota_lowered alarm, or "".
func (l *loop) loweredQuota() string {
	u := l.replica.Applied().Usage
	if u.Lowered == "" || !l.caughtUp() { // a replay passes through limits that have ended
		return ""
	}
	return fmt.Sprintf("state_bytes is %d, but the quota is only %d bytes, because %s", u.Chosen, u.Quota, u.Lowered)
}
