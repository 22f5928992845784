// Package persist manages a member's data directory: its identity, write-ahead log and
// snapshots. All I/O goes through the FS interface, so that a simulator can tear writes,
// lose unsynced data, fill the disk and flip bits.
//
// It is part of the engine, and apart from [History] its API promises nothing: any release may change
// it. Applications use [github.com/syncsh/syncsh] and [github.com/syncsh/syncsh/client] instead.
//
// # Guarantees
//
// Once Sync has returned nil, Load either recovers the data byte for byte after a crash, or
// fails and reports where the corruption is. A torn tail (an incomplete last write) is
// truncated and reported. Snapshots appear atomically. These guarantees cover a host crash
// only if Options.Sync is set; otherwise they cover a process crash.
//
// # Requirements
//
// Call Open, then SetIdentity if the directory has no identity, then Load. After that, one
// goroutine at a time may call Append, Flush, Sync, Roll, Compact, Close and the methods that
// change notes (the caller's own small files). After a failed write or sync, the log returns
// ErrDead: the process must stop, and the next Load determines what is on disk. A failed
// fsync is never retried.
//
// Snapshots may be written, read and received on any goroutine, but each writer or reader must be used
// by one goroutine at a time, and all must finish before Close. An error abandons the snapshot and does
// not affect the log.
//
// A snapshot must be durable (Finish has returned nil) before a Save resets the log to it,
// and before Compact is called for the entries it covers.
//
// # Torn writes and corruption
//
// Every record stores the offset up to which its segment had been synced when it was
// written, and every segment stores whether all earlier segments had been synced. Load uses
// these to classify an invalid record:
//
//   - If a later record or segment shows that the record had been synced, durable data was
//     lost, and Load returns a DamageError. Load searches the whole segment for later
//     records, and counts them even if only their header is valid.
//   - Otherwise, if one of the record's 512-byte sectors or its last byte is still zero,
//     the write did not complete. Load truncates the log there and sets Recovered.Torn. Any
//     later records were in flight at the same time and are discarded too.
//   - Otherwise the record was fully written and may have been acknowledged, so Load
//     returns a DamageError.
//
// This works because segments are zero-filled, every record and record header ends in a
// non-zero byte, and the header counts the sectors that legitimately hold only zeros.
//
// Corruption that zeroes a whole sector or the end of the very last record cannot be
// distinguished from a torn write, and is truncated like one. If the whole record is
// zeroed, it looks like the end of the log and is not reported at all. The other members'
// copies of the log must make up for such a loss.
//
// A file whose size has changed is corrupt. A missing last segment is detected too, because
// its predecessor records that it existed. This package never repairs corruption: replace
// the member with a new one that has an empty directory.
//
// # Log files
//
// Segments are filled with zeros before use, so that a sync has no metadata to write. A
// record's checksum covers the node ID, segment and offset, so it is valid only at its own
// location. The first segments are small, so that a new directory is ready quickly. A Save
// is never split; one that does not fit a segment gets a larger segment. All Saves between
// two calls to Sync share one write and, up to recordBytesTarget, one record. A crash
// during Sync preserves a prefix of those Saves, each of them whole.
//
// Two snapshots are kept, and the log extends back to the older one (or to its beginning
// while there is only one), so Load can tolerate corruption of the newest. When the disk is
// full, this part of the log is dropped first.
//
// The package assumes that a 512-byte sector is written atomically, that rewriting existing
// bytes does not harm the rest of their sector, and that renames are atomic. See
// docs/internals/FORMATS.md for the byte layouts.
package persist
