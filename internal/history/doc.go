// Package history reconstructs earlier states by replaying the log of a data directory, or of a
// backup destination.
//
// A Past only reads its source, so a node may be using it. At returns the state after a
// log index, and Blame finds the calls that changed a path. Package rehearsal reruns past calls with
// different scripts. Each replay starts at a snapshot and compares digests when it reaches
// the next one. A mismatch means that this build interprets the log differently from the
// one that ran it. It is reported in Doubts, as is a comparison that could not be made.
package history
