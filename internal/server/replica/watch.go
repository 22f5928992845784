package replica

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A Watcher is a Replier that also subscribes to the changes that follow its query. The
// applier calls Watch when it reaches the query. The query sees the effects of all earlier
// entries, and the changes made by later entries are reported to Effects.Changed.
type Watcher interface {
	Replier
	Watch(m *luafsm.Machine)
}

// NextChange splits off the first group of the changes passed to Effects.Changed. A group
// is either one event, or all the changes that one call made to one watched path.
func NextChange(changes []luafsm.Change) (first, rest []luafsm.Change) {
	c, n := &changes[0], 1
	for c.Event.Seq == 0 && n < len(changes) && changes[n].Watch == c.Watch && changes[n].Index == c.Index {
		n++
	}
	return changes[:n], changes[n:]
}

// InitialValue appends the initial value of a path watch to buf, as an encoded result. query is
// an encoded Get or Page query. The value is nil if the object or a table on the path does not
// exist. InitialValue reports false if the result is an error, for example because mustExist is
// set and the value is missing.
func InitialValue(q *luafsm.Querier, v *luafsm.Version, query []byte, mustExist bool, buf []byte) ([]byte, bool) {
	buf = q.Query(v, query, buf)
	d := codec.NewDecoder(buf)
	res, err := command.DecodeResult(&d)
	exhausted := res.Code == command.CodeBudget || res.Code == command.CodeOverloaded
	switch {
	case err == nil && res.Code == command.CodeOK:
		return buf, true
	case err != nil || exhausted || (res.Code == command.CodeNotFound && mustExist):
		return buf, false
	}
	return command.AppendOK(buf[:0], uint64(v.Index()), codec.AppendNil(codec.AppendArrayLen(nil, 1))), true
}
