// Package replica implements one cluster member as a deterministic event machine. It
// combines the raft core with pending calls, reads, forwarding and the snapshot policy. It
// has no goroutine, clock, random source, file or socket.
//
// Its inputs are ticks, the time, peer messages, client requests, completed writes and
// completed work. A Driver executes the Replica's output: it sends messages and responses,
// stores snapshot chunks, and holds back anything that depends on a save until that save is
// durable. The host runs the Driver: internal/server/node with real sockets, disks and
// goroutines, internal/sim/virtual with simulated ones.
//
// # The host's loop
//
//	d, applier, err := replica.Start(...) // on a loaded directory
//	for {
//		// wait for inputs or the next tick
//		d.SetClocks(wall, monotonic) // after the inputs arrived
//		d.Step(...), d.Submit(...), d.Done(...), d.Tick() ...
//		for out := d.Next(); out != nil; out = d.Next() {
//			// give out.Work to the applier
//		}
//		if w := d.BeginWrite(); w != nil {
//			// run w.Do() beside the loop; d.EndWrite(w) is then an input
//		}
//	}
//
// A Driver is not safe for concurrent use. The host keeps running during a Write, but its ticks
// wait. It must pass Work to the Applier in order, on any goroutine, and
// return the Applier's reports through Replica.Done. Because the order is preserved, a read
// queued after an entry sees that entry, and nothing waits for an applied index.
//
// # The life of a call
//
// On the leader, Submit adds the call to the open batch, or queues it while the applier is
// busy (admission.go). Driver.Next turns the batch into log entries. A committed entry
// becomes Work that carries the callers' tickets, and the Applier responds to them. On a
// follower, Submit forwards the call to the leader, once; the response is a ForwardReply.
//
// # The leader's policies
//
// Members report their condition to the leader (report.go), which places leadership by priority
// (placement.go), gives up leadership if its applier stalls (stall.go), and repairs the membership
// (autopilot.go). The reports also keep one wrong clock from moving the log clock (clock.go).
//
// # Divergence
//
// Replicas compare digests of their states. A replica in the minority stops serving and
// fetches a snapshot from the leader; see diverge.go and docs/SAFETY.md.
//
// # Design decisions
//
//   - Overload waits outside the log, and a late call never runs (admission.go, deadline.go).
//   - What a link can't carry soon also waits outside the log (window.go), and a follower rejects a
//     call for which its link's measured delay leaves no time (linkdelay.go). No entry is resent on a
//     timeout: an empty append probes for loss (raft/append.go).
//   - A standstill keeps calls in the admission queues, and ends before one of them would fail (standstill.go).
//   - Deleted values leave the disk by ordinary compaction, on a schedule (expiry.go).
//   - A clock report gives only bounds, since it may arrive late (clockbounds.go).
//   - To keep ids increasing after a load, the leader skips indexes with long no-op entries (skip.go).
//     An offset to index() would break programs that resume events from it.
//   - A dry run is rolled back. A deploy is first tried on the state machine itself, which needs no
//     copy and tests exactly what will run. If that takes more than a few milliseconds, the trial starts
//     again on a copy-on-write fork (dryrun_slow.go, luafsm/trial_fork.go), as the REPL's .explain does.
//     That trial and the linter run on another goroutine, while calls continue. A deploy's retries
//     share one run (dryrun.go).
//   - New nodes join as learners. The autopilot that promotes them is a pure function (autopilot.go).
//     Only the leader knows how long a voter has been down, so a new leader counts again. The three
//     days a demoted voter has to return are too long for that, and are replicated.
package replica
