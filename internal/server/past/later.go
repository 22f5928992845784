package past

import (
	"context"

	"github.com/syncsh/syncsh/raft"
)

// LaterCalls counts the commands after an index that changed any of the named objects. It also returns
// the index up to which it has counted, where this node's log ends.
func (p *Past) LaterCalls(ctx context.Context, objects []string, after uint64) (calls int, upTo uint64, err error) {
	m, err := p.start(raft.Index(after))
	if err != nil {
		return 0, 0, err
	}
	for _, name := range objects {
		m.WatchPlace(name, nil)
	}
	counted := raft.Index(after)
	p.expect(uint64(p.last - m.Index()))
	err = p.play(ctx, m, p.last, func(raft.Entry) error {
		for _, change := range m.Changes() {
			if change.Index > counted {
				counted = change.Index
				calls++
			}
		}
		return nil
	})
	return calls, uint64(p.last), err
}
