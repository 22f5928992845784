// Package chaos tests clusters of real processes under faults. It builds the binary with
// -tags chaos, then kills, pauses and partitions nodes, injects disk and clock faults, and
// checks what the clients observed. It contains only tests.
//
// Only a binary with that tag can inject disk and clock faults. These variables configure TestChaos:
//
//	CHAOS_DURATION=10m, CHAOS_NODES=5      length and cluster size
//	CHAOS_SEED                             repeats the faults, but not their timing
//	CHAOS_LEASES=1, CHAOS_RACE=1           lease reads; the race detector
//	CHAOS_WAN=1                            three regions, 10 to 250 ms apart, at 20 Mbit/s
//	CHAOS_BREAK=stale, bounded or unknown  misreports results, to test the checker
package chaos
