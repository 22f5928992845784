package watch

import (
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

// An Update holds one call's changes, an event, a live query's result or delay, or a
// progress report. One Update may be shared by many watches.
type Update struct {
	Index   uint64
	Changes []wire.Change
	Event   *wire.Event
	Result  []byte // an encoded command.Result
	Delay   string // why a live query can't run for now; such an update has no Index
	// A progress report says that everything up to Index and event number Seq was
	// delivered. A quorum has confirmed that this covers all commits before the time in
	// Current.
	Seq     uint64
	Current time.Time

	bytes int // approximate size on the wire

	hub          *Hub
	refs, memory int // guarded by hub.mu

	mu    sync.Mutex
	texts [2][]byte
}

// Text encodes the update with the given function, and caches the result for all watches.
// The encoding argument, 0 or 1, selects the cache slot.
func (u *Update) Text(encoding int, encode func(*Update) ([]byte, error)) ([]byte, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.texts[encoding] == nil {
		text, err := encode(u)
		if err != nil {
			return nil, err
		}
		u.texts[encoding] = text
		if u.hub != nil {
			u.hub.grow(u, cap(text))
		}
	}
	return u.texts[encoding], nil
}

// CachedText returns what Text has cached, or nil.
func (u *Update) CachedText(encoding int) []byte {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.texts[encoding]
}

// SizeOf returns the approximate size of updates on the wire.
func SizeOf(updates []*Update) (bytes int) {
	for _, u := range updates {
		bytes += u.bytes
	}
	return bytes
}
