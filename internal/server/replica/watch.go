package replica

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// Watcher is a Replier that wants, behind the answer to its query, what changes.
// Watch is called at the query's place in the stream of work: what entries before
// it did is in the version that the query reads, what those after it do is in
// Effects.Changed.
type Watcher interface {
	Replier
	Watch(m *luafsm.Machine)
}

// NextChange splits what Effects.Changed was given: first is what one call did to one
// place, or one event.
func NextChange(changes []luafsm.Change) (first, rest []luafsm.Change) {
	c, n := &changes[0], 1
	for c.Event.Seq == 0 && n < len(changes) && changes[n].Watch == c.Watch && changes[n].Index == c.Index {
		n++
	}
	return changes[:n], changes[n:]
}

// Picture appends the result with which a watch of a place begins: the value there,
// nil while the object, or a table on the way, is not there. False: it is an error,
// as when the object must exist.
func Picture(q *luafsm.Querier, v *luafsm.Version, object string, keys []byte, mustExist bool, buf []byte) ([]byte, bool) {
	return InitialValue(q, v, command.AppendGet(nil, object, keys), mustExist, buf)
}

// InitialValue is Picture for a Get or a Page query.
func InitialValue(q *luafsm.Querier, v *luafsm.Version, query []byte, mustExist bool, buf []byte) ([]byte, bool) {
	buf = q.Query(v, query, buf)
	d := codec.NewDecoder(buf)
	res, err := command.DecodeResult(&d)
	switch {
	case err == nil && res.Code == command.CodeOK:
		return buf, true
	case err != nil || res.Code == command.CodeBudget || res.Code == command.CodeOverloaded || res.Code == command.CodeNotFound && mustExist:
		return buf, false
	}
	return command.AppendOK(buf[:0], uint64(v.Index()), codec.AppendNil(codec.AppendArrayLen(nil, 1))), true
}
