// Package fault injects faults into a real process: of its disk, wall clock, resolver, output and
// backup destination. It is linked only into binaries built with -tags chaos; see internal/test/chaos.
//
// A Disk can be slow, fill up, fail its syncs or lose power. It tracks unsynced writes, and
// when a sync fails or power is lost, each one is kept, discarded or torn at a sector
// boundary, depending on the seed. A failed fsync can do the same on Linux, which marks
// pages clean although they never reached the disk. That is why a process must stop after
// one.
//
// File creations, renames and removals are never undone; the simulator's disk covers those.
package fault
