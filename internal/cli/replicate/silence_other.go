//go:build !linux && !darwin

package replicate

// limitRetransmissions leaves the system's own limit in place.
func limitRetransmissions(uintptr) error { return nil }
