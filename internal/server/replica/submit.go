package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// inflight is an entry that this replica proposed as leader and whose outcome is not
// known yet.
type inflight struct {
	first, last raft.Index
	term        raft.Term
	tickets     []Ticket
	runs        []Run
	proposedAt  uint64 // ms of the monotonic clock
}

// forwarded is a request that waits for the leader's answer.
type forwarded struct {
	ticket Ticket
	to     raft.ID
	op     wire.Op
	bytes  int
}

// Submit takes a client's request. The answer comes out of Output, of the
// Applier, or of the read pool, exactly once, at the latest around the deadline.
func (r *Replica) Submit(to Replier, req wire.Request) {
	r.submit(r.ticket(to, req), req, false)
}

// Ticket is for a request that the host answers itself: it has the deadline that Submit would set.
func (r *Replica) Ticket(to Replier, req wire.Request) Ticket { return r.ticket(to, req) }

func (r *Replica) ticket(to Replier, req wire.Request) Ticket {
	wait := int64(req.TimeoutMs)
	if wait == 0 {
		wait = TimeoutDefaultMs
	}
	return Ticket{To: to, ID: req.ID, Deadline: r.ran + min(wait, TimeoutMaxMs)}
}

// submit handles a request. One that was forwarded here is never forwarded
// again (scenario 25: a proxy loop kept RedisRaft busy for ever).
func (r *Replica) submit(t Ticket, req wire.Request, wasForwarded bool) {
	if r.refuses(t, req.Op, wasForwarded) {
		return
	}
	switch req.Op {
	case wire.OpQuery:
		r.submitRead(Query{t, req.Payload}, req.Mode)
		return
	case wire.OpCheck:
		r.tryOut(DryRun{Ticket: t, Payload: logged(req)})
		return
	case wire.OpSnapshot:
		if len(r.dumpTickets) >= DumpAsksMax {
			r.fail(t, command.CodeOverloaded, "too many requests wait for a snapshot")
			return
		}
		r.dumpWanted = true
		r.dumpTickets = append(r.dumpTickets, t)
		r.considerDump()
		return
	case wire.OpPropose, wire.OpDeploy, wire.OpMember, wire.OpTransfer:
	default:
		r.fail(t, command.CodeBadArgument, "unknown operation")
		return
	}
	if !r.IsLeader() {
		r.forward(t, req, wasForwarded)
		return
	}
	if r.refusedForSpace(t, req.Op) {
		return
	}
	switch req.Op {
	case wire.OpPropose, wire.OpDeploy:
		r.submitCommand(t, req)
	case wire.OpMember:
		r.submitMember(t, req.Payload)
	case wire.OpTransfer:
		r.submitTransfer(t, req.Payload)
	}
}

// forward passes a request to the leader.
func (r *Replica) forward(t Ticket, req wire.Request, wasForwarded bool) {
	leader := r.Leader()
	switch {
	case wasForwarded:
		r.fail(t, command.CodeNoLeader, "the node that the request was forwarded to is no longer the leader")
		return
	case leader == 0 || leader == r.cfg.Self.ID:
		r.fail(t, command.CodeNoLeader, "no leader is known; an election may be in progress")
		return
	case len(req.Payload) > OpenBytesMax:
		// Around the limit of frames it would be too long as the leader's, under a
		// longer id: the leader would break the connection, and all that is on it.
		r.fail(t, command.CodeBadArgument, commandTooLarge(len(req.Payload)))
		return
	case len(r.forwards) >= ForwardedMax:
		r.fail(t, command.CodeOverloaded, "too many calls wait for the leader")
		return
	}
	if !r.holdBack(t, req) {
		r.sendForward(t, req)
	}
}

func (r *Replica) sendForward(t Ticket, req wire.Request) {
	leader := r.Leader()
	r.nextForward++
	r.forwards[r.nextForward] = forwarded{t, leader, req.Op, len(req.Payload)}
	r.forwarding.bytes += len(req.Payload)
	req.ID = r.nextForward
	req.TimeoutMs = uint32(max(1, t.Deadline-r.ran))
	r.tell(leader, wire.PeerMessage{Forward: &req})
}

// logged is a request's command as the log has it: with the login of its sender.
func logged(req wire.Request) []byte {
	if req.Login == "" {
		return req.Payload
	}
	return command.AppendBy(nil, req.Login, req.Payload)
}

// submitCommand proposes a command, a deploy after it was tried out: dryRunDone goes
// on with it.
func (r *Replica) submitCommand(t Ticket, req wire.Request) {
	r.considerUpgrade()
	head, err := req.ReadHead()
	switch deploy := req.Op == wire.OpDeploy; {
	case err != nil:
		r.fail(t, command.CodeBadArgument, "unreadable command: "+err.Error())
	case deploy != head.Command.Deploys(), head.Command == command.Tick:
		r.fail(t, command.CodeBadArgument, "this command can't be proposed by a client")
	case (deploy || head.Command == command.Setting || head.Command.Since() > 1) && r.versionPending():
		r.hold(t, req)
	case head.Command.Since() > max(r.applied.Version, 1):
		r.fail(t, command.CodeBadArgument, fmt.Sprintf("%s requires machine version %d: upgrade all members first (see 'syncsh status')", head.Command, head.Command.Since()))
	case deploy && r.emittedTerm != r.Term():
		// An earlier try may be among what the old leader committed and this one has not
		// applied: what a dry run or lint finds would say that nothing happened.
		r.fail(t, command.CodeOverloaded, "the new leader is still applying its log; safe to retry")
	case deploy:
		r.tryOut(DryRun{Ticket: t, Payload: logged(req), Propose: true})
	default:
		r.propose(proposal{ticket: t, payload: logged(req)})
	}
}

// propose puts a command into the open batch, now or when it is admitted.
func (r *Replica) propose(p proposal) {
	switch {
	case r.consistency.diverged:
		r.refuse(p, command.CodeNoLeader, r.outOfService())
		return
	case len(p.payload) > OpenBytesMax: // there will never be room
		r.refuse(p, command.CodeBadArgument, commandTooLarge(len(p.payload)))
		return
	case r.Refusal() != "": // a deploy whose dry run was under way
		r.fail(p.ticket, command.CodeOverloaded, r.Refusal())
		return
	case r.openBytes+len(p.payload) > OpenBytesMax:
		r.refuse(p, command.CodeOverloaded, "too many calls wait to enter the log")
		return
	case r.unapplied > r.budget.unapplied() || r.emitted > r.applied.Index+UnappliedCallsMax:
		r.refuse(p, command.CodeOverloaded, "too many committed calls wait to be applied")
		return
	}
	r.admit(p)
}

func commandTooLarge(n int) string {
	return fmt.Sprintf("command of %d bytes, at most %d are possible", n, OpenBytesMax)
}

// refuse ends a proposal that does not enter the log. If it is a tick, the next
// one may be proposed: timers would wait for ever for one that is nowhere.
func (r *Replica) refuse(p proposal, code command.Code, message string) {
	if p.tick {
		r.tickPending = false
	}
	r.fail(p.ticket, code, message)
}

// tryOut has the applier try a command out.
func (r *Replica) tryOut(d DryRun) {
	if !r.dryRuns.Takes(len(d.Payload), DryRunsMax, r.budget.Queue()) {
		r.fail(d.Ticket, command.CodeOverloaded, "too many deploys and checks wait for a dry run")
		return
	}
	r.dryRuns.Add(len(d.Payload))
	r.out.Work = append(r.out.Work, Work{Kind: WorkDryRun, DryRun: d, Clock: r.logClock()})
}

// dryRunDone answers a dry run, or proposes what was tried. Leadership may have
// gone in between.
func (r *Replica) dryRunDone(d DryRun) {
	dec := codec.NewDecoder(d.Result)
	res, err := command.DecodeResult(&dec)
	switch _, upgrade := command.DecodeUpgrade(d.Payload); {
	case upgrade && d.Ticket.To == nil:
		r.upgradeTried(d.Payload, res)
	case err != nil || res.Code != command.CodeOK || !d.Propose:
		r.reply(d.Ticket, d.Result)
	case !r.IsLeader():
		r.fail(d.Ticket, command.CodeNoLeader, "leadership was lost before the deploy was proposed; nothing happened")
	default:
		t := d.Ticket
		t.To = withValues{t.To, res.Values}
		r.propose(proposal{ticket: t, payload: d.Payload})
		r.admission.costs = costs{} // they were measured on the old code
	}
}

// withValues answers with values of an earlier dry run when the command itself
// succeeded.
type withValues struct {
	to     Replier
	values []byte
}

func (w withValues) Reply(id uint64, result []byte) {
	d := codec.NewDecoder(result)
	if res, err := command.DecodeResult(&d); err == nil && res.Code == command.CodeOK {
		result = command.AppendOK(nil, res.Index, w.values)
	}
	w.to.Reply(id, result)
}

func (r *Replica) submitTransfer(t Ticket, payload []byte) {
	to, err := wire.DecodeTransfer(payload)
	if err != nil {
		r.fail(t, command.CodeBadArgument, "transfer: "+err.Error())
		return
	}
	if err := r.raft.Transfer(to); err != nil {
		r.fail(t, codeOf(err), err.Error())
		return
	}
	r.reply(t, command.AppendOK(nil, uint64(r.emitted), nil))
}

// codeOf is what a caller is told of an error of the core.
func codeOf(err error) command.Code {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return command.CodeNoLeader
	case errors.Is(err, raft.ErrOverloaded), errors.Is(err, raft.ErrConfigPending):
		return command.CodeOverloaded
	}
	return command.CodeBadArgument
}

// flush closes the open batch into log entries.
func (r *Replica) flush() {
	r.admitQueued()
	for open := r.open; len(open) > 0; {
		n, bytes, ns := 0, command.BatchHeadBytesMax, int64(0)
		for n < len(open) && n < BatchCallsMax && (n == 0 || bytes < BatchBytesMax && ns < turnNs) {
			ns += open[n].charge.ns
			bytes += len(open[n].payload) + 5
			n++
		}
		r.proposeEntry(open[:n], bytes)
		open = open[n:]
	}
	r.open, r.openBytes = emptied(r.open), 0
}

// emptied is a list ready for its next use. The memory of an unusually long one is not kept.
func emptied[T any](list []T) []T {
	const keptMax = 4096
	if cap(list) > keptMax {
		return nil
	}
	clear(list)
	return list[:0]
}

// proposeEntry makes one entry of calls. The buffer belongs to the log from then
// on: the same bytes are sent and written.
func (r *Replica) proposeEntry(calls []proposal, bytes int) {
	data := command.AppendBatchHead(make([]byte, 0, bytes), command.BatchHead{Clock: r.logClock(), Seed: r.random(), Count: len(calls)})
	for i := range calls {
		data = codec.AppendBytes(data, calls[i].payload)
	}
	first, last, term, err := r.raft.Propose(data, uint32(len(calls)))
	if err != nil {
		for i := range calls {
			r.admission.release(calls[i].charge, 1)
			r.refuse(calls[i], codeOf(err), err.Error())
		}
		return
	}
	tickets := make([]Ticket, len(calls))
	for i := range calls {
		tickets[i] = calls[i].ticket
		if calls[i].tick {
			r.tickIndex = last
		}
	}
	r.pending = append(r.pending, inflight{first, last, term, tickets, r.runsOf(calls), r.mono})
}

// leadChanged follows the term and whether this member leads. Entries that it
// proposed in an earlier term may still be committed by another leader, so a caller that
// waits for them goes on waiting: "failed" could be wrong (scenario 26).
func (r *Replica) leadChanged() {
	term, state := r.raft.Term(), r.raft.State()
	if term == r.wasTerm && state == r.wasState {
		return
	}
	if r.wasState == raft.Leader || state == raft.Leader {
		r.fromEarlierTerms = append(r.fromEarlierTerms, r.pending...)
		r.pending = nil
		r.tickPending = false
		r.restartUpgrades()
	}
	if state == raft.Leader {
		r.takeOverClock()
	}
	if r.wasTerm != term {
		// The old leader may never answer; with a session the caller asks again. A
		// transfer makes it step down, and its answer is on the way.
		r.dropForwards("the leader changed; outcome unknown", func(f *forwarded) bool { return f.to != r.Leader() && f.op != wire.OpTransfer })
	}
	if r.wasState == raft.Leader {
		r.rejectUnproposed(command.CodeNoLeader, "leadership was lost before the call entered the log; nothing happened")
		r.admission, r.reports, r.pilot = admission{}, reports{slow: r.reports.slow}, pilot{}
	}
	r.wasTerm, r.wasState = term, state
}

// stamped is the newest stamp in the log that is not applied yet, 0 if there is none.
func (r *Replica) stamped() int64 {
	for _, e := range slices.Backward(r.raft.Behind(r.applied.Index)) {
		if e.Kind != raft.EntryBatch {
			continue
		}
		d := codec.NewDecoder(e.Data)
		if head, err := command.DecodeBatchHead(&d); err == nil {
			return head.Clock
		}
	}
	return 0
}

// claim finds who waits for a committed entry.
func (r *Replica) claim(e raft.Entry) (tickets []Ticket, runs []Run) {
	is := func(f *inflight) bool { return f.first == e.First() && f.last == e.Index && f.term == e.Term }
	for len(r.pending) > 0 && r.pending[0].first <= e.Index {
		if f := r.pending[0]; is(&f) {
			if tickets, runs = f.tickets, f.runs; runs != nil {
				r.admission.committedAfter(int64(r.mono - f.proposedAt))
			}
		} else {
			r.overwritten(f)
		}
		r.pending = r.pending[1:]
	}
	r.fromEarlierTerms = slices.DeleteFunc(r.fromEarlierTerms, func(f inflight) bool {
		switch {
		case is(&f):
			tickets = f.tickets
		case f.first <= e.Index:
			r.overwritten(f)
		default:
			return false
		}
		return true
	})
	return tickets, runs
}

// overwritten answers those whose entry lost its place to another one: it can
// never be committed.
func (r *Replica) overwritten(f inflight) {
	for _, t := range f.tickets {
		r.fail(t, command.CodeNoLeader, "a new leader overwrote the call's log entry; nothing happened")
	}
}

// covered answers those whose entry, or another one in its place, is part of a
// snapshot that was installed: which of the two nobody can tell (scenario 26;
// seed 102 of internal/test/simulator was told that nothing had happened).
func (r *Replica) covered(by raft.Index) {
	for _, flights := range []*[]inflight{&r.pending, &r.fromEarlierTerms} {
		*flights = slices.DeleteFunc(*flights, func(f inflight) bool {
			if f.last > by {
				return false
			}
			for _, t := range f.tickets {
				r.fail(t, command.CodeTimeout, "the call's log entry was replaced by a snapshot from a new leader; outcome unknown")
			}
			return true
		})
	}
}

// expire answers what has waited past its deadline.
func (r *Replica) expire() {
	const unknown = "no answer in time; outcome unknown"
	r.dropForwards(unknown, func(f *forwarded) bool { return f.ticket.Deadline <= r.ran })
	for _, flights := range [][]inflight{r.pending, r.fromEarlierTerms} {
		for _, f := range flights {
			for i, t := range f.tickets {
				if t.To != nil && t.Deadline <= r.ran {
					r.fail(t, command.CodeTimeout, unknown)
					f.tickets[i] = Ticket{}
				}
			}
		}
	}
	for _, tickets := range []*[]Ticket{&r.dumpTickets, &r.dumpingTickets} {
		*tickets = slices.DeleteFunc(*tickets, func(t Ticket) bool {
			late := t.Deadline <= r.ran
			if late {
				r.fail(t, command.CodeTimeout, "the snapshot is not finished")
			}
			return late
		})
	}
	r.expireQueued()
	r.expireUnforwarded()
	r.expireReads()
}

// dropForwards answers some of the forwarded requests, in the order in which
// they were forwarded: nothing may follow the order of a Go map.
func (r *Replica) dropForwards(message string, drop func(*forwarded) bool) {
	var ids []uint64
	for id, f := range r.forwards {
		if drop(&f) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b uint64) int { return cmp.Compare(a-r.cfg.Seed, b-r.cfg.Seed) })
	for _, id := range ids {
		r.fail(r.endForward(id), command.CodeTimeout, message)
	}
}
