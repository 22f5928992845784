// Package chaos tests clusters of real processes under faults. It builds the binary with
// -tags chaos, then kills, pauses and partitions nodes, injects disk and clock faults, and
// checks what the clients observed. It contains only tests.
package chaos
