package luafsm

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// prefetchCalls is the number of calls that are prefetched together, with up to two keys
// each.
const prefetchCalls = state.PrefetchMax / 2

// likelyKeys fills keys with the leading string arguments of the batch's next calls, and
// returns how many it found. Such arguments are often keys in the table that the previous
// calls wrote to.
func (m *Machine) likelyKeys(keys *[state.PrefetchMax][]byte) (n int) {
	ahead := m.batch
	for range prefetchCalls {
		cmd, err := ahead.Bytes()
		if err != nil {
			break
		}
		_, cmd = command.DecodeBy(cmd)
		d := codec.NewDecoder(cmd)
		if h, err := command.DecodeHead(&d); err != nil || h.Kind != command.Call {
			continue
		}
		r := d.Reader()
		r.Bytes() // the object
		r.Bytes() // the method
		for args := min(r.Len(), 2); args > 0 && r.Err() == nil && r.Peek() == codec.KindString; args-- {
			keys[n] = r.Bytes()
			n++
		}
	}
	return n
}
