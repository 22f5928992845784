package command

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/codec"
)

// Command is a decoded log command. Each field is set only for the kinds named in its
// comment. Byte slices alias the encoded command.
type Command struct {
	Head
	Login string // the sender; empty for a member or a client with the cluster key
	As    string // the name that the sender acts for, if any

	Object    string // Call, Create, Drop
	Method    string // Call
	Args      []byte // Call, Exec: a msgpack array, not validated
	Source    string // Exec
	Prototype string // Create

	Scripts  []Script // Deploy, Startup, Replace, Suspend
	Node     string   // Startup
	Expected []Script // Replace, Suspend: Source holds the expected hash

	Name  string  // Setting, SetUser
	Value float64 // Setting

	PublicKey, NodeKey []byte   // SetUser
	Rights             []string // SetUser

	Action TimerAction // Timers
	Timer  uint64      // Timers: 0 for all failed timers

	Objects []string    // DropAll, and the first and last step of a Load
	Load    *LoadFields // Load

	Version int // Upgrade

	Member  uint64 // Demoted
	Demoted bool   // Demoted
}

// Decode decodes a command from the log, including the kinds that only a leader proposes.
func Decode(b []byte) (Command, error) {
	by, b := DecodeBy(b)
	d := codec.NewDecoder(b)
	h, err := DecodeHead(&d)
	if err == nil {
		c, err := DecodeFields(h, &d)
		c.Login, c.As = by.Login, by.As
		return c, err
	}
	if version, ok := DecodeUpgrade(b); ok {
		return Command{Kind: Upgrade, Login: by.Login, Version: version}, nil
	}
	if member, demoted, ok := DecodeDemoted(b); ok {
		return Command{Kind: Demoted, Login: by.Login, Member: member, Demoted: demoted}, nil
	}
	return Command{}, err
}

// timerIDMax is the largest integer that a Lua number holds exactly.
const timerIDMax = 1<<53 - 1

// DecodeFields decodes the rest of a command after DecodeHead. Its errors become part of
// replicated results, so their text must not change.
func DecodeFields(h Head, d *codec.Decoder) (Command, error) {
	c, r := Command{Head: h}, d.Reader()
	switch h.Kind {
	case Call:
		c.Object, c.Method = r.String(), r.String()
		c.Args = d.Rest()
		return c, r.Err()
	case Exec:
		c.Source = r.String()
		c.Args = d.Rest()
		return c, r.Err()
	case Deploy, Startup, Replace, Suspend:
		var err error
		if c.Scripts, err = DecodeScripts(d); err != nil {
			return c, err
		}
		if h.Kind == Startup {
			c.Node = r.String()
		} else if h.Kind != Deploy {
			if c.Expected, err = DecodeScripts(d); err != nil {
				return c, err
			}
		}
	case Create:
		c.Object, c.Prototype = r.String(), r.String()
	case Drop:
		c.Object = r.String()
	case DropAll:
		c.Objects = readObjects(r, (*codec.Reader).String)
	case Load:
		c.readLoad(r)
	case Setting:
		c.Name, c.Value = r.String(), r.Number()
	case SetUser:
		c.Name = r.String()
		c.PublicKey = r.Binary()
		c.NodeKey = r.Binary()
		c.Rights = codec.List(r, (*codec.Reader).String)
	case Timers, TimersAfter:
		c.Action = TimerAction(r.UintIn("action", uint64(RetryTimers), uint64(DiscardTimers)))
		c.Timer = r.UintIn("timer", 0, timerIDMax)
	}
	return c, r.End()
}

// Batch iterates over the commands of a log entry.
type Batch struct {
	BatchHead
	d   codec.Decoder
	err error
}

// ReadBatch decodes the batch header of a log entry. span is the entry's number of indexes.
func ReadBatch(data []byte, span uint32) (*Batch, error) {
	b := &Batch{d: codec.NewDecoder(data)}
	b.BatchHead, b.err = DecodeBatchHead(&b.d)
	if b.err == nil && b.Count != int(span) {
		b.err = fmt.Errorf("batch of %d commands in an entry of %d", b.Count, span)
	}
	return b, b.err
}

// Commands returns a single-use iterator over the encoded commands and their positions. It
// stops at the first error.
func (b *Batch) Commands() func(yield func(int, []byte) bool) {
	return func(yield func(int, []byte) bool) {
		for i := 0; i < b.Count && b.err == nil; i++ {
			var cmd []byte
			if cmd, b.err = b.d.Bytes(); b.err != nil || !yield(i, cmd) {
				return
			}
		}
		if b.err == nil {
			b.err = b.d.End()
		}
	}
}

// Err returns the error that ended the iteration. Trailing bytes count as an error.
func (b *Batch) Err() error { return b.err }

// AppendBatch appends a batch of encoded commands; h.Count is ignored.
func AppendBatch(b []byte, h BatchHead, commands ...[]byte) []byte {
	h.Count = len(commands)
	b = AppendBatchHead(b, h)
	for _, cmd := range commands {
		b = codec.AppendBytes(b, cmd)
	}
	return b
}
