package raft

// progressState says how a leader sends to a follower.
type progressState uint8

const (
	probing      progressState = iota + 1 // where do the logs agree? one append at a time
	replicating                           // known to agree: appends follow each other without waiting
	snapshotting                          // what it needs was compacted away
)

func (s progressState) String() string {
	return [...]string{"?", "probe", "replicate", "snapshot"}[s&3]
}

// progress is what a leader knows of a member.
type progress struct {
	id    ID
	voter bool // in either half of the configuration
	state progressState

	// Stream numbers this member's replication. It is drawn anew whenever what
	// was known of the member is void: it was removed and added again, or lost
	// its log. Answers of another stream are of another life (scenario 66).
	stream uint64

	// Match is the highest position known to be durable there. Within a stream it
	// never falls. Invariant: Match < Next, Next-1 is a position.
	match Index
	// Next is the first index still to be sent. It may run ahead of what arrived;
	// a refusal pulls it back.
	next Index
	// SentMax is the highest position ever sent in this stream; a follower that claims more
	// is wrong (scenario 18).
	sentMax Index

	probeSent bool // while probing: an append is under way

	inflight      []inflight // while replicating: appends not yet answered, oldest first
	inflightBytes uint64
	stalledTicks  int // since an answer moved Match, with something under way
	// Window, if not 0, is a lower limit for inflightBytes than the configured one. After a
	// loss it admits one append, and it grows by what is acknowledged: a member that
	// discards entries, because its disk is full, would be sent a full window each time.
	window uint64

	commitSent Index // the highest commit that it was told
	awaited    Index // the highest commit that it is to be told at once
	eager      bool  // it is told every commit at once
	roundSent  uint64
	roundAcked uint64
	heardAt    uint64 // tick of its last answer

	leasedUntil uint64 // ms: it promised to help nobody else to lead (lease.go)

	// Wants, if not 0, is from where on a snapshot would end a Refetch there. The
	// transfer then goes on beside the appends.
	wants    Index
	transfer transfer
}

type inflight struct {
	last  Index
	bytes uint64
}

// transfer is a snapshot on its way to a follower.
type transfer struct {
	meta  SnapshotMeta
	acked uint64 // the follower has everything before
	sent  uint64 // everything before is under way or there
	// rewound: the follower may have begun anew, so that it may want less than it
	// had.
	rewound bool
	// asked: the file is empty or complete there and one more chunk asks whether
	// it was installed.
	asked bool
	// silentTicks: since an answer moved it.
	silentTicks int
	// checked is the offset of an empty chunk that was sent after the last progress to
	// detect a loss; 0: none was.
	checked uint64
}

// streaming reports whether appends can follow each other, given the log's base.
func (p *progress) streaming(base Index) bool { return p.state == replicating && p.next-1 >= base }

// transferring tells whether a snapshot is on its way.
func (p *progress) transferring() bool {
	return p.state == snapshotting || p.wants != 0 && p.transfer.meta.Index >= p.wants
}

func (p *progress) becomeProbe(next Index) {
	p.state, p.next, p.probeSent = probing, next, false
	p.clearInflight()
}

func (p *progress) becomeReplicate() {
	p.state, p.next = replicating, p.match+1
	p.clearInflight()
}

func (p *progress) becomeSnapshot(meta SnapshotMeta) {
	p.state, p.transfer = snapshotting, transfer{meta: meta}
	p.clearInflight()
}

func (p *progress) clearInflight() {
	p.inflight, p.inflightBytes, p.stalledTicks = p.inflight[:0], 0, 0
}

func (p *progress) windowFull(c *Config) bool {
	return len(p.inflight) >= c.InflightMessagesMax || p.inflightBytes >= c.InflightBytesMax ||
		p.window != 0 && p.inflightBytes >= p.window
}

func (p *progress) addInflight(last Index, bytes uint64) {
	p.inflight = append(p.inflight, inflight{last, bytes})
	p.inflightBytes += bytes
}

// freeInflight forgets the appends that are covered by an answer for i.
func (p *progress) freeInflight(i Index) {
	n := 0
	for n < len(p.inflight) && p.inflight[n].last <= i {
		p.inflightBytes -= p.inflight[n].bytes
		if p.window != 0 {
			p.window += p.inflight[n].bytes
		}
		n++
	}
	if n == len(p.inflight) {
		p.inflight = p.inflight[:0]
	} else {
		p.inflight = p.inflight[n:]
	}
}
