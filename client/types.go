package client

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// These types are aliases because the server and the other public packages share them. go doc
// shows no fields for an alias, so "make docs" copies each definition into the indented part of
// its comment, and a test fails when a copy is out of date.

// Error is a failed call. A *Error implements error.
//
//	type Error struct {
//		Code      Code
//		Message   string
//		Traceback string
//		Value     []byte // msgpack, nil when the error was just a message
//		Index     uint64
//		Cause     error // of a call that the client cut short: the error of its context
//	}
//
//	func (e *Error) Error() string
//	func (e *Error) Unwrap() error
type Error = command.Error

// Code classifies how a call ended.
//
//	type Code uint8
//
//	func (c Code) Outcome() Outcome
//	func (c Code) Repeatable() bool
//	func (c Code) Retry() Retry
//	func (c Code) Settles() bool
//	func (c Code) String() string
type Code = command.Code

// Mode is the consistency of reads: [Linearizable], [Lease], [Stale] or the result of [Bounded].
//
//	type Mode uint64
//
//	func (m Mode) String() string
//	func (m Mode) Within() (ms uint64, ok bool)
type Mode = wire.Mode

// Op is the kind of a request of [Client.Do] or [Client.Exec].
//
//	type Op uint8
//
//	func (o Op) String() string
type Op = wire.Op

// Result is the response to a request. [DecodeValues] decodes its Values.
//
//	type Result struct {
//		Index  uint64 // log index of the command; for a query the index of the version read
//		Code   Code
//		Values []byte // OK: msgpack array of the returned values
//		// Otherwise:
//		Message   string
//		Traceback string // script names and lines; empty when there is none
//		Value     []byte // the value given to error(), msgpack; nil when it was just the message
//
//		Times *Times // of a call that was to be measured, when it was
//	}
//
//	func (r Result) Err() error
//
//	type Times struct {
//		Queue     int64 // from the request's arrival until it was in a log entry
//		Replicate int64 // from then until a majority had that entry
//		Fsync     int64 // how long the leader's own write of the entry took
//		Apply     int64 // from the end of Replicate until it was carried out
//		Forward   int64 // at a node that is not the leader, and on the way between the two
//	}
type Result = command.Result

// Script is one file of a deploy. Its name has no path: "counter.lua".
//
//	type Script struct {
//		Name   string
//		Source string
//	}
//
//	func (s Script) Hash() string
type Script = command.Script

// Description lists what is deployed.
//
//	type Description struct {
//		Objects []Object // sorted by name
//		Scripts []Script // in deploy order
//	}
//
//	func (d *Description) Object(name string) (Object, bool)
//	func (d *Description) ObjectNames() []string
//
//	type Object struct {
//		Name      string
//		Prototype string // the object whose methods it has; empty when it has its own
//		Version   int
//		Script    string // name of the script that defines it; empty when no script does any more
//		Doc       string
//		Methods   []Method // sorted by name
//	}
//
//	type Method struct {
//		Name   string
//		Kind   MethodKind
//		Params []string // "..." last when it takes more
//		Doc    string   // its --- comment, lines joined by \n
//		Line   int      // of the definition in the object's script
//	}
//
//	type MethodKind uint8
type Description = command.Description

// SettingInfo is a replicated setting with its default and its bounds.
//
//	type SettingInfo struct {
//		Name    string
//		Value   float64
//		Default float64
//		Least   float64
//		Most    float64
//	}
type SettingInfo = command.SettingInfo

// UserInfo is a user, with permissions in the form that [Client.AddUser] takes.
//
//	type UserInfo struct {
//		Name   string
//		Rights []string
//	}
type UserInfo = command.UserInfo

// TimerList counts a cluster's timers and lists up to 1,000 of the failed ones.
//
//	type TimerList struct {
//		Pending uint64
//		Failed  uint64 // kept; Timers may list fewer
//		Evicted uint64 // failed timers that were dropped to make room for others
//		Timers  []FailedTimer
//	}
type TimerList = command.TimerList

// FailedTimer is a timer whose call failed.
//
//	type FailedTimer struct {
//		ID       uint64
//		Object   string
//		Method   string
//		Args     []byte // a msgpack array; nil if it is too long to list
//		FailedAt int64  // log clock, Unix milliseconds
//		Error    string
//		// Missing means that the object has no such replicated method. The timer fires when a
//		// deploy brings the method back.
//		Missing bool
//	}
type FailedTimer = command.FailedTimer

// MigrationList counts the stepwise migrations that are pending or have failed, and lists up to
// 100 of each kind, the failed ones first.
//
//	type MigrationList struct {
//		Pending, Failed uint64
//		Migrations      []Migration
//	}
type MigrationList = command.MigrationList

// Migration is the progress of one object's stepwise migration.
//
//	type Migration struct {
//		Object   string
//		From, To uint64 // versions
//		Steps    uint64 // that have succeeded
//		Cursor   []byte // what the last of them returned, in msgpack
//		Error    string // of the step that failed
//	}
type Migration = command.Migration

// NodeStatus is what one node reports about itself and its cluster.
//
//	type NodeStatus struct {
//		Cluster       string
//		Name          string
//		ID            string // 16 hex digits
//		Addr          string
//		Role          string // leader, follower, candidate, learner, observer, joining
//		Term          uint64
//		Leader        string // name of the leader, empty when unknown
//		Commit        uint64
//		Applied       uint64
//		Digest        string
//		DigestIndex   uint64
//		Diverged      bool
//		Version       string
//		Machine       int    // of the semantics of scripts, in force
//		Durability    string // fsync, async, memory
//		SnapshotIndex uint64
//		LogFirst      uint64
//		LogBytes      uint64
//		UptimeSeconds float64
//		Members       []Member
//
//		AgreedIndex uint64 // last index at which a majority of the voters had the same digest
//		Undecided   bool   // voters differ, and no digest is that of a majority
//		Divergence  *Divergence
//		Waits       string  // why the node has no cluster yet
//		DiskFull    string  // why no calls are taken; empty while there is space
//		Alarms      []Alarm // all that somebody has to look at, also of the fields above
//
//		NotReady   string  // why clients should use another node
//		CatchingUp bool    // it replays its log, or trails the leader's
//		LagSeconds float64 // how long it has been behind
//		LogMissing string  // which file of its data directory is gone
//		Deploying  bool    // it has yet to deploy its startup files
//
//		Arch     string // operating system and architecture, as linux/amd64
//		ClockMs  int64  // the wall clock when the node answered, Unix time
//		FilesMax int    // how many files its process may have open
//
//		Keys []string // marks of the cluster's keys that the node knows
//
//		ElectionTimeoutMs int64 // in force
//
//		MachineMax   int    // highest that its program runs; 0 stands for 1
//		UpgradeError string // why this leader's state machine refuses the upgrade
//		FailedTimers int
//		Migrating    int // objects whose stepwise migration is running
//
//		State *Usage // nil: the node has none yet, or is too old to report it
//
//		Memory []HolderUsage // its memory budget
//
//		Backup *BackupStatus // if it has a backup schedule
//
//		Calls *Calls // if asked for
//	}
//
//	func (s *NodeStatus) Ready() bool
//
//	type Divergence struct {
//		Count          uint64 // since the node started
//		After          uint64
//		At             uint64
//		OwnDigest      string // at At
//		MajorityDigest string
//		HealedBy       uint64 // index of the snapshot that replaced the state; 0: none yet
//	}
//
//	type Calls struct {
//		Counts []CallCount
//		// Dropped are the latencies of methods that gave their counters to others, as in
//		// CallCount: with them the sum of all latencies never shrinks.
//		Dropped []uint64
//		Slowest []CallSample // of the last minute, slowest first
//		Failed  []CallSample // the last ones, newest first
//	}
//
//	type CallCount struct {
//		Object string
//		Method string
//		Calls  uint64 // answered
//		Failed uint64 // of them with an error
//		// Latency has pairs of a bucket and the calls that took so long, from the
//		// arrival of the request to the answer.
//		Latency []uint64
//	}
//
//	type CallSample struct {
//		Object  string
//		Method  string
//		Micros  int64 // it took
//		AgoMs   int64 // since its end
//		Code    string
//		Message string
//	}
type NodeStatus = wire.NodeStatus

// Member is one member as a node knows it.
//
//	type Member struct {
//		Name  string
//		ID    string
//		Addr  string
//		Role  string // voter, learner, observer
//		Alive bool   // gossip's opinion
//
//		RoundTripMs float64 // from the reporting node
//	}
type Member = wire.MemberStatus

// An Alarm is a current or recent condition that needs an operator's attention.
//
//	type Alarm struct {
//		Name  string // such as disk_full
//		Text  string // of the last time
//		Count uint64
//	}
type Alarm = wire.Alarm

// Usage is the size of the replicated state, its quota and its largest objects.
//
//	type Usage struct {
//		Bytes   int64         // of objects and timers
//		Quota   int64         // the setting state_bytes; 0: none
//		Objects []ObjectUsage // the largest, in descending order
//	}
//
//	type ObjectUsage struct {
//		Name  string
//		Bytes int64
//	}
type Usage = wire.Usage

// HolderUsage is one part of a node's memory budget.
//
//	type HolderUsage struct {
//		Name  string
//		Bytes int64
//		Limit int64  // 0: none
//		Shed  uint64 // items that were refused or evicted
//	}
type HolderUsage = wire.HolderUsage

// BackupStatus describes the newest scheduled backup.
//
//	type BackupStatus struct {
//		Location string
//		Index    uint64
//		Verified bool // false if it was only seen in the store, after all nodes restarted
//
//		// Unix times: when it was taken, and when it was last found to hold the current state.
//		TakenMs   int64
//		CheckedMs int64
//
//		// The time since those two, by the clock of the reporting node.
//		AgeSeconds        float64
//		CheckedAgeSeconds float64
//	}
type BackupStatus = wire.BackupStatus
