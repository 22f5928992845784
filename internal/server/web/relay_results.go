package web

import (
	"bytes"
	"sync"
	"weak"

	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/internal/server/watch"
)

// relayedSlots is how many different results can be shared at a time.
const relayedSlots = 256

// relayedResults lets the relays that have received the same result of a live query encode it once,
// as a node's streams do.
//
// Each relay still has its own watch, which runs as its own user. It gets another's update only in
// exchange for one with the same bytes, so it learns nothing that the cluster has not sent to it.
//
// The slots keep nothing alive, and so need no budget. Nor does a shared update's text stay in the
// backlog of a slow client, because a relay asks for it only when it is about to send.
type relayedResults struct {
	mu    sync.Mutex
	slots [relayedSlots]relayedResult // by the hash of the result
}

type relayedResult struct {
	object, method string // their annotations affect the text
	update         weak.Pointer[watch.Update]
}

// share returns a recent update of the method with the same result and index as u, or else u.
func (rs *relayedResults) share(object, method string, u *watch.Update) *watch.Update {
	slot := &rs.slots[xxh3.Hash(u.Result)%relayedSlots]
	rs.mu.Lock()
	defer rs.mu.Unlock()
	recent := slot.update.Value()
	if recent != nil && slot.object == object && slot.method == method && bytes.Equal(recent.Result, u.Result) {
		return recent
	}
	*slot = relayedResult{object: object, method: method, update: weak.Make(u)}
	return u
}
