package command

import "github.com/syncsh/syncsh/internal/codec"

// PendingLimitMax is the highest number of timers in a PendingPage.
const PendingLimitMax = 1000

// A PendingQuery requests pending timers in the order in which they are due. It is encoded as
// [18, object, after, limit], and its result has one value, a PendingPage.
type PendingQuery struct {
	Object string // empty for the timers of all objects
	After  string // the Next field of the previous page; empty for the first
	Limit  int    // from 1 to PendingLimitMax
}

// A PendingPage is a part of the pending timers. A node examines only so many timers for one
// page, so the page of one object may be short, or even empty, although more follow.
type PendingPage struct {
	Timers []PendingTimer
	Next   string // empty on the last page
}

// A PendingTimer is a timer that has yet to fire, or the next row of an index with deadlines.
type PendingTimer struct {
	ID     uint64 `json:"id"`
	Object string `json:"object"`
	Method string `json:"method"`
	Args   []byte `json:"-"`      // a msgpack array; nil if it is too long to list
	DueAt  int64  `json:"due_at"` // log clock, Unix milliseconds
}

// IsDeadline reports whether t is a row, which has no id.
func (t PendingTimer) IsDeadline() bool { return t.ID == 0 }

func AppendPendingTimers(b []byte, q PendingQuery) []byte {
	b = codec.AppendUint(codec.AppendArrayLen(b, queryLengths[PendingTimers]), uint64(PendingTimers))
	return codec.AppendInt(codec.AppendString(codec.AppendString(b, q.Object), q.After), int64(q.Limit))
}

// DecodePendingQuery decodes the fields after the query's kind.
func DecodePendingQuery(d *codec.Decoder) (PendingQuery, error) {
	r := d.Reader()
	q := PendingQuery{Object: r.String(), After: r.String(), Limit: int(r.UintIn("limit", 1, PendingLimitMax))}
	return q, r.End()
}

func AppendPendingPage(b []byte, p PendingPage) []byte {
	b = codec.AppendArrayLen(codec.AppendArrayLen(b, 2), len(p.Timers))
	for _, t := range p.Timers {
		b = codec.AppendUint(codec.AppendArrayLen(b, 5), t.ID)
		b = codec.AppendBytes(codec.AppendString(codec.AppendString(b, t.Object), t.Method), t.Args)
		b = codec.AppendInt(b, t.DueAt)
	}
	return codec.AppendString(b, p.Next)
}

func DecodePendingPage(d *codec.Decoder) (p PendingPage, err error) {
	r := d.Reader()
	r.Array(2)
	p.Timers = codec.List(r, func(r *codec.Reader) PendingTimer {
		r.Array(5)
		return PendingTimer{ID: r.Uint(), Object: r.String(), Method: r.String(), Args: append([]byte(nil), r.Binary()...), DueAt: r.Int()}
	})
	p.Next = r.String()
	return p, r.Err()
}
