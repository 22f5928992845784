package node

import (
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// seen holds the role, term and leader that were last logged.
type seen struct {
	role   string
	term   uint64
	leader string
}

// role returns the node's role as shown in its status and log.
func (l *loop) role() string {
	if l.removed { // peers ignore a removed node, so its raft role would stay "candidate" forever
		return "removed"
	}
	switch l.replica.State() {
	case raft.Leader:
		return "leader"
	case raft.Candidate, raft.PreCandidate:
		return "candidate"
	}
	switch m, in := l.replica.Configuration().Member(l.id); {
	case !in:
		return "joining"
	case m.Role == raft.Voter:
		return "follower"
	default:
		return m.Role.String()
	}
}

// statusAskBytesMax bounds the payload of an OpStatus, which is decoded on the loop.
const statusAskBytesMax = 4 << 10

// answerStatus handles OpStatus. The status is computed once for all requests in a batch of
// inputs, so that a flood of them can't delay heartbeats.
func (l *loop) answerStatus(to replica.Replier, req wire.Request) {
	ask, err := uint64(0), error(nil)
	if size := len(req.Payload); size > statusAskBytesMax {
		err = fmt.Errorf("request of %d bytes exceeds the limit of %d", size, statusAskBytesMax)
	} else {
		ask, err = wire.DecodeStatusAsk(req.Payload)
	}
	if err != nil {
		to.Reply(req.ID, command.AppendError(nil, 0, command.CodeBadArgument, "status: "+err.Error(), "", nil))
		return
	}
	if member := wire.DecodeStatusRelay(req.Payload); member != 0 {
		l.relayStatus(to, req.ID, req.Login, ask, member)
		return
	}
	t := &l.statuses
	if t.status == nil {
		s := l.status()
		t.status, t.results = &s, map[string][]byte{}
	}
	if ask&wire.AskCalls == 0 {
		if t.results[req.Login] == nil {
			t.results[req.Login] = statusResult(l.statusFor(req.Login, *t.status))
		}
		to.Reply(req.ID, t.results[req.Login])
		return
	}
	l.reports.push(reportAsk{to, req.ID, t.status, l.readsAll(req.Login)})
}

// statusAnswers caches the status while the loop handles one batch of inputs.
type statusAnswers struct {
	status  *wire.NodeStatus  // nil until requested
	results map[string][]byte // encoded responses, by login
}

// A reportAsk is a status request that includes call statistics.
type reportAsk struct {
	to     replica.Replier
	id     uint64
	status *wire.NodeStatus
	whole  bool // otherwise the user gets onlyCounts
}

// reportCalls serves the requests for call statistics. A report costs as much as several
// calls, so it is built on a separate goroutine and shared by all waiting requests.
func (n *Node) reportCalls() {
	for {
		select {
		case <-n.reports.wake:
		case <-n.ctx.Done():
			return
		}
		asked := n.reports.take(nil)
		if len(asked) == 0 {
			continue
		}
		s := *asked[len(asked)-1].status
		s.Calls = n.calls.Report(n.calls.Now())
		whole := sync.OnceValue(func() []byte { return statusResult(&s) })
		counts := sync.OnceValue(func() []byte { return statusResult(onlyCounts(s)) })
		for _, a := range asked {
			if a.whole {
				a.to.Reply(a.id, whole())
			} else {
				a.to.Reply(a.id, counts())
			}
		}
		n.flushReplies()
	}
}

func statusResult(s *wire.NodeStatus) []byte {
	b, err := wire.EncodeNodeStatus(s)
	if err != nil {
		return command.AppendError(nil, 0, command.CodeBadArgument, err.Error(), "", nil)
	}
	values := codec.AppendBytes(codec.AppendArrayLen(nil, 1), b)
	return command.AppendOK(nil, s.Applied, values)
}

func (l *loop) status() (s wire.NodeStatus) {
	s = l.bootStatus()
	defer l.addAlarms(&s)
	defer l.addHealth(&s)
	if l.replica == nil {
		return s
	}
	l.checkConditions()
	st, applied := l.replica.Status(), l.replica.Applied()
	s.Role = l.role()
	s.Term = uint64(st.Term)
	if st.Leader != 0 {
		s.Leader = l.nameOf(st.Leader)
	}
	s.Commit = uint64(st.Commit)
	s.Applied = uint64(applied.Index)
	s.Digest = fmt.Sprintf("%x", applied.Digest)
	s.DigestIndex = uint64(applied.Index)
	s.Machine = applied.Version
	s.MachineMax = luafsm.MachineVersion
	s.UpgradeError = l.replica.UpgradeRefusal()
	s.FailedTimers, s.Migrating = applied.FailedTimers, applied.Migrating
	s.SessionsEvicted = applied.SessionsEvicted
	s.VotersTarget = applied.Autopilot.Voters
	s.SnapshotIndex = uint64(l.replica.Snapshot().Index)
	s.SnapshotBytes = l.replica.Snapshot().Bytes
	s.Scratch = l.scratchUsage()
	s.ProcessBytes = processBytes()
	s.LogFirst = uint64(st.FirstIndex)
	s.LogBytes = st.LogBytes
	s.LogWrites, s.LogWriteSeconds = l.pace.saves, l.pace.total.Seconds()
	s.State, s.Memory = l.usage(), l.memory(st.LogBytes)
	s.ElectionTimeoutMs = l.replica.ElectionTimeoutMs()
	addConsistency(&s, l.replica.Consistency())
	s.DiskFull = l.replica.Refusal()
	for _, m := range st.Config.Members {
		addr := l.book.addr(m.ID)
		alive := m.ID == l.id || l.book.member(m.ID).Alive
		if m.ID == l.id {
			addr = l.advertise
		}
		var roundTrip time.Duration
		disconnected := false
		if p := l.peers[m.ID]; p != nil {
			roundTrip = p.roundTrip()
			disconnected = !p.control.isOpen()
		}
		s.Members = append(s.Members, wire.MemberStatus{
			Name: l.nameOf(m.ID), ID: m.ID.String(), Addr: addr, Role: m.Role.String(), Alive: alive,
			RoundTripMs: float64(roundTrip.Microseconds()) / 1000, Disconnected: disconnected,
		})
	}
	return s
}

func addConsistency(s *wire.NodeStatus, c replica.Consistency) {
	s.AgreedIndex = uint64(c.Agreed)
	s.Diverged = c.Diverged
	s.Undecided = c.Undecided
	if c.Count > 0 {
		s.Divergence = &wire.Divergence{
			Count: c.Count, After: uint64(c.Last.After), At: uint64(c.Last.At), HealedBy: uint64(c.Last.Healed),
			OwnDigest: fmt.Sprintf("%x", c.Last.Own), MajorityDigest: fmt.Sprintf("%x", c.Last.Majority),
		}
	}
}

// bootStatus returns the part of the status that does not need a replica.
func (l *loop) bootStatus() wire.NodeStatus {
	return wire.NodeStatus{
		Cluster: l.Cluster(), Name: l.cfg.Name, ID: l.id.String(), Addr: l.advertise, Role: "joining",
		Version: l.cfg.Build, Durability: l.cfg.Durability, UptimeSeconds: time.Since(l.started).Seconds(),
		Arch: runtime.GOOS + "/" + runtime.GOARCH, Waits: l.waits, ClockMs: l.cfg.Now().UnixMilli(), FilesMax: FilesMax(), Keys: l.keys().Marks(),
		HistorySeconds: int64(l.cfg.History.Age.Seconds()), HistoryBytes: l.cfg.History.Bytes,
		LeaseReads: l.cfg.LeaseReads, Insecure: l.cfg.Insecure, Certificate: l.certificate.Status(), Overcommitted: l.overcommitted(),
		Stranger: l.stranger(), AddrFault: l.currentAddrFault(),
	}
}

// stranger names a node of another cluster that gossip has recently refused, or returns "".
func (n *Node) stranger() string {
	select {
	case <-n.gossipStarted:
	default:
		return ""
	}
	if n.gossip == nil {
		return ""
	}
	return n.gossip.Stranger()
}
