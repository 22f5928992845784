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
// Members report their condition to the leader (report.go), which places leadership by
// priority (placement.go), gives it up if its applier stands still (stall.go), and repairs the
// membership (autopilot.go). The reports also keep one wrong clock from moving the log clock
// (clock.go).
//
// # Divergence
//
// Replicas compare digests of their states. A replica in the minority stops serving and
// fetches a snapshot from the leader; see diverge.go and docs/SAFETY.md.
package replica
