package wire

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// Report is what a member tells the leader about its own condition.
type Report struct {
	ClockMs  int64      // its wall clock, Unix time
	Applied  raft.Index // by its state machine
	Priority int        // for leadership
	Expect   int        // the number of voters that it asks for as a new member; 0: none
	Memory   int64      // bytes that its process may use; 0: unknown
	Faulty   bool       // its disk is full, its state diverged, or its log may have lost entries
	Slow     bool       // its disk is much slower than those of the others
	Watched  bool       // it serves watches, and wants each commit at once; since version 6
}

// Clock is the leader's log clock at a moment when its log ended at Index.
type Clock struct {
	Index raft.Index
	Ms    int64
}

// The first protocol versions with reports and with clocks.
const (
	reportSince = 5
	clockSince  = 6
)

// Limits of a Report.
const (
	PriorityMax = 1_000_000 // and its negative
	expectMax   = 128
	memoryMax   = 1 << 50
	clockMsMax  = 1 << 50 // and its negative; the limit of a log entry's clock
)

const (
	reportFaulty = 1 << iota
	reportSlow
	reportWatched
)

func appendReport(b []byte, r *Report) []byte {
	flags := uint64(0)
	if r.Faulty {
		flags |= reportFaulty
	}
	if r.Slow {
		flags |= reportSlow
	}
	if r.Watched {
		flags |= reportWatched
	}
	b = codec.AppendInt(appendFrameHead(b, 7, FrameReport), min(max(r.ClockMs, -clockMsMax), clockMsMax))
	b = codec.AppendInt(codec.AppendUint(b, uint64(r.Applied)), int64(r.Priority))
	return codec.AppendUints(b, uint64(r.Expect), uint64(r.Memory), flags)
}

func decodeReport(frame []byte) (*Report, error) {
	r := codec.NewReader(frame)
	within := func(what string, limit int64) int64 {
		v := r.Int()
		if v < -limit || v > limit {
			r.Refuse(fmt.Errorf("report %s %d: %w", what, v, codec.ErrRange))
		}
		return v
	}
	openFrame(&r, 7, FrameReport)
	report := &Report{
		ClockMs: within("clock", clockMsMax), Applied: raft.Index(r.Uint()), Priority: int(within("priority", PriorityMax)),
		Expect: int(r.UintIn("report voter count", 0, expectMax)), Memory: int64(r.UintIn("report memory", 0, memoryMax)),
	}
	flags := r.UintIn("report flags", 0, reportFaulty|reportSlow|reportWatched)
	report.Faulty, report.Slow, report.Watched = flags&reportFaulty != 0, flags&reportSlow != 0, flags&reportWatched != 0
	return report, r.End()
}
