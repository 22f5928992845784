package raft

// progressState is the mode in which a leader replicates to a follower.
type progressState uint8

const (
	probing      progressState = iota + 1 // searching for the match index, one append at a time
	replicating                           // the logs match; appends are pipelined
	snapshotting                          // the entries that the follower needs have been compacted
)

func (s progressState) String() string {
	return [...]string{"?", "probe", "replicate", "snapshot"}[s&3]
}

// progress is the leader's replication state for one member.
type progress struct {
	id    ID
	voter bool // the member is a voter, or an outgoing voter of a joint configuration
	state progressState

	// stream identifies the current replication stream. A new stream starts when the member
	// is re-added or loses its log, since either invalidates its progress. Responses from
	// other streams are ignored (scenario 66).
	stream uint64

	// match is the highest index known to be durable on the member. It never decreases
	// within a stream. Invariants: match < next, and next-1 is an entry boundary.
	match Index
	// next is the first index still to be sent. It may run ahead of what the member has
	// received; a rejection moves it back.
	next Index
	// sentMax is the highest position sent in this stream. A follower that acknowledges
	// more is faulty (scenario 18).
	sentMax Index

	probeSent bool // while probing: an append is in flight

	inflight      []inflight // while replicating: unacknowledged appends, oldest first
	inflightBytes uint64
	stalledTicks  int // number of ticks for which appends have been in flight without an increase in p.match
	// window, if not 0, is a congestion window that further limits inflightBytes. After a
	// loss it allows only one append, and then grows by the number of bytes acknowledged.
	// It protects a member that discards entries because its disk is full, to which every
	// retry would otherwise send as much as possible.
	window uint64

	commitSent   Index // highest commit index sent
	urgentCommit Index // highest commit index that must be sent immediately
	eager        bool  // send every commit index immediately
	roundSent    uint64
	roundAcked   uint64
	heardAt      uint64 // tick of the last response
	stall        stall

	leasedUntil uint64 // when the lease granted by this member expires, in ms (lease.go)

	// refetchIndex is the lowest snapshot index that would satisfy the member's Refetch request,
	// or 0 if there is no request. The snapshot is sent concurrently with appends.
	refetchIndex Index
	transfer     transfer
	// backlogEnd is where the log ended when the latest transfer began. However fast the member
	// is, it needs the entries between the snapshot and that index; see LimitRetention.
	backlogEnd Index
}

type inflight struct {
	last  Index
	bytes uint64
}

// transfer is the state of an outgoing snapshot.
type transfer struct {
	meta  SnapshotMeta
	acked uint64 // bytes acknowledged
	sent  uint64 // bytes sent
	// rewound means that the follower may have started over, so it may request an offset that it has
	// already acknowledged.
	rewound bool
	// finalSent means that the final chunk has been sent. That chunk has no data if the file is
	// empty, or if the follower already has the whole file and is installing it.
	finalSent bool
	// silentTicks counts the ticks since the transfer last advanced, or since the follower was last found absent.
	silentTicks int
	// checkOffset is the offset of the empty chunk that checkTransfer sent to detect lost
	// chunks. It is reset to 0 when the transfer advances.
	checkOffset uint64
}

// streaming reports whether appends can be pipelined, given the log's base.
func (p *progress) streaming(base Index) bool { return p.state == replicating && p.next-1 >= base }

func (p *progress) transferring() bool {
	return p.state == snapshotting || (p.refetchIndex != 0 && p.transfer.meta.Index >= p.refetchIndex)
}

func (p *progress) becomeProbe(next Index) {
	p.state = probing
	p.next = next
	p.probeSent = false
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
	p.inflight = p.inflight[:0]
	p.inflightBytes = 0
	p.stalledTicks = 0
}

func (p *progress) windowFull(c *Config) bool {
	return len(p.inflight) >= c.InflightMessagesMax || p.inflightBytes >= c.InflightBytesMax ||
		(p.window != 0 && p.inflightBytes >= p.window)
}

func (p *progress) addInflight(last Index, bytes uint64) {
	p.inflight = append(p.inflight, inflight{last, bytes})
	p.inflightBytes += bytes
}

// freeInflight releases the appends covered by an acknowledgement of position i.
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
