// Package raft implements the Raft consensus algorithm as a state machine that performs no
// I/O. The caller supplies ticks, messages, proposals and disk completions, and executes
// each Output: save, send, apply. The package uses no goroutine, clock, random source, file
// or socket, so the same code runs in a real node and in the simulator.
//
// It is part of the engine, and its API promises nothing: any release may change it. Applications
// use [github.com/syncsh/syncsh] and [github.com/syncsh/syncsh/client] instead.
//
// The protocol follows Diego Ongaro's dissertation "Consensus: Bridging Theory and
// Practice" (2014). In comments, § refers to its sections, and "scenario" to the numbered
// scenarios in raft/testdata/README.md.
//
// # Guarantees
//
// Provided that the caller meets the requirements below:
//
//   - There is at most one leader per term. An entry that appears in Committed on one
//     member appears at the same index on all of them (§3.2).
//   - A Read yields an index that covers everything committed before the call (§6.4).
//   - An accepted proposal is either committed at its index and term, or another entry is
//     committed there. Until one of these is observed, its outcome is unknown, even if the
//     leader has stepped down.
//   - No message can cause a panic, undo a committed entry or use more memory than Config
//     allows. A message that contradicts this member's state is dropped and reported by an
//     error from Step or by an Alarm. Other Byzantine faults are not detected.
//
// # Requirements
//
//   - A Raft must not be used by multiple goroutines concurrently.
//   - After any input, call Output while HasOutput is true, and execute it as described
//     below.
//   - Always fsync HardState and configuration entries, even if other entries are not
//     synced. A member that may have lost other entries must start with Initial.Untrusted.
//     One that may have lost its HardState must rejoin under a new ID.
//   - Never report a failed write with Stored; stop the process instead.
//   - Use a different Config.Seed on every start.
//   - Keep a snapshot readable while it is being sent, even if newer ones appear; otherwise
//     a follower may have to start over repeatedly. Send an empty chunk even if its file is
//     gone: it queries the follower's offset.
//
// # Executing an Output
//
//  1. Append Save to stable storage, in the order of the Outputs and as documented on Save.
//     The write may overlap with further inputs. Call Stored with the LSN of the last
//     durable Save.
//  2. Send each message once the Save named by its After field is durable, or immediately
//     if After is 0. Safety depends on this rule: a vote must be on disk before it is sent.
//     Messages may be lost, duplicated or reordered. As long as a member's MsgAppend and
//     MsgSnapshot arrive in order, each entry and chunk is sent to it only once, however
//     slow the link. Other messages should not queue behind those two kinds.
//  3. If DropSnapshot is set, delete the partially received snapshot. Then store Chunks.
//     After the last chunk, verify the file, restore the state from it and call
//     SnapshotInstalled.
//  4. Apply Committed in order, whether or not it is durable locally, and call Applied.
//  5. Serve each of Reads once its Index has been applied. Retry each of LostReads with a
//     new Read, but not before the next Tick: while too many reads are pending, a new one
//     is lost immediately.
//  6. Log records up to Compacted may be deleted.
//
// Once the caller has a durable snapshot of its applied state, it calls Compact to discard
// the log before it. ConfigAt returns the configuration and term for the SnapshotMeta.
//
// # Bootstrapping and membership changes
//
// All initial members start with the same Bootstrap entry. Later members start empty and
// are added as learners or observers with ProposeConfig, one change at a time. A learner
// that has caught up can be promoted. IDs must never be reused.
//
// # Caveats
//
//   - All log entries since the last compaction are held in memory.
//   - The caller defines the wire format of Entry and Message. Only Configuration has an
//     encoding here, because it is stored in the log (see AppendConfiguration).
//   - ReadByLease depends on bounded clock drift; see Config.PromiseMs.
//   - A cluster whose voters are all Untrusted cannot elect a leader.
//
// # Entries that span several indexes
//
// A batch of calls is one Entry, but each call has its own index: an entry covers the
// indexes Index-Span+1 to Index. The last index of an entry is called a position. Messages
// (LogIndex, Commit) and Match refer only to positions, and an entry is never split, so log
// matching holds as in the paper although positions are not consecutive.
//
// # Log sequence numbers
//
// Saves are numbered consecutively by LSN. An entry is durable once the last Save that
// wrote its position is. So if a position is written with A, B and A again while the writes
// are in flight, completing the first write does not make A count as durable.
//
// # Where to start reading
//
// The example runs a cluster of three. types.go defines the data types and raft.go the
// inputs. election.go, append.go, read.go, lease.go, snapshot.go, refetch.go, membership.go
// and trust.go each implement one protocol. log.go is the in-memory log, progress.go tracks
// followers, stall.go decides when a leader steps down, message.go lists the fields of each
// message kind, and timing.go adapts timeouts to network latency.
package raft
