package luafsm

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// This file lets a host serve readers while a long entry is applied, without holding a
// version throughout. A held version makes every write copy part of its table.

// briefSteps is the largest budget that counts as brief: the default, which a call uses up
// in 5 to 50 ms.
const briefSteps = 1_000_000

// Brief reports whether e, the next entry, is a batch in which every command is sure to end
// soon. Results.Each is then called often, however long the whole entry takes.
func (m *Machine) Brief(e raft.Entry) bool {
	if e.Kind != raft.EntryBatch || m.limits.instructions > briefSteps {
		return false
	}
	batch := codec.NewDecoder(e.Data)
	head, err := command.DecodeBatchHead(&batch)
	if err != nil {
		return false
	}
	for range head.Count {
		cmd, err := batch.Bytes()
		if err != nil {
			return false
		}
		cmd = command.WithoutBy(cmd)
		d := codec.NewDecoder(cmd)
		switch h, _ := command.DecodeHead(&d); h.Kind {
		case command.Call, command.Tick, command.Open:
		default: // a deploy or an exec has a larger budget, and a setting may raise that of the calls after it
			return false
		}
	}
	return true
}

// PublishPartial is like Publish, but may be called only from Results.Each. The version ends
// with the command whose result is being passed. It is for queries only: sessions and the
// stored index are not up to date until the entry ends, so its digest and dump are meaningless.
func (m *Machine) PublishPartial() *Version {
	v := m.Publish()
	v.index = max(m.index, raft.Index(m.current.index))
	return v
}
