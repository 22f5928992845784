// Package virtual runs cluster members in virtual time. The production replica, driver,
// applier, store and state machine run on one goroutine, with in-memory disks and a clock
// that jumps from event to event. internal/test/simulator uses it to find bugs in the
// cluster, and internal/sim/lab to find bugs in users' objects.
//
// Time is the clock and event queue. A Process is one run of a member from start to exit;
// it does with events what internal/server/node does with goroutines. A Host is its
// environment, and controls latencies, clocks, the network and faults. The package uses no
// random source or real clock, so a simulation is determined by its seed.
package virtual
