package callstats

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// NamesMax bounds the size of the object and method names that are kept for a call in flight. Calls
// with longer names are counted with the others.
const NamesMax = 1 << 10

// Names returns the encoded object and method names of a call, the encoded object name
// of a field read, or nil for other requests.
func Names(req *wire.Request) []byte {
	head, _ := req.ReadHead() // an unreadable header matches no case below
	fields := req.Payload[head.Bytes:]
	d := codec.NewDecoder(fields)
	r := d.Reader()
	switch {
	case req.Op == wire.OpPropose && head.Command == command.Call, head.Query == command.Query:
		r.Bytes()
		r.Bytes()
	case head.Query == command.Get, head.Query == command.Page, head.Query == command.Select:
		r.Bytes()
	default:
		return nil
	}
	if r.Err() != nil {
		return nil
	}
	return fields[:d.Offset()]
}

// appendNames encodes names as Names returns them.
func appendNames(b []byte, object, method string) []byte {
	return codec.AppendString(codec.AppendString(b, object), method)
}

// SplitNames decodes the result of Names.
func SplitNames(names []byte) (object, method string) {
	d := codec.NewDecoder(names)
	object, _ = d.String() // Names has validated both
	if d.Left() > 0 {
		method, _ = d.String()
	}
	return object, method
}
