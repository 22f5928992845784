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
//		Value     []byte // the value passed to error(), in msgpack; nil if it was just the message
//		Index     uint64
//		Cause     error // the context's error, if the client interrupted the call
//		// contains filtered or unexported fields
//	}
//
//	func (e *Error) Error() string
//	func (e *Error) Result() []byte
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
//		Index  uint64 // log index of the command or, for a query, of the state that it read
//		Code   Code
//		Values []byte // for CodeOK: msgpack array of the return values
//		// For any other code:
//		Message   string
//		Traceback string // script names and lines; empty when there is none
//		Value     []byte // the value passed to error(), in msgpack; nil if it was just the message
//
//		Times *Times // latency breakdown, if it was requested and measured
//	}
//
//	func (r Result) Err() error
//
//	type Times struct {
//		Queue     int64 // from the request's arrival until it was in a log entry
//		Replicate int64 // from then until a quorum had that entry
//		Fsync     int64 // how long the leader's own write of the entry took
//		Apply     int64 // from the end of Replicate until the call was executed
//		Forward   int64 // time on the forwarding node, and between it and the leader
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
//	func (d Description) Size() int
//
//	type Object struct {
//		Name      string
//		Prototype string // the object that it inherits its methods from; empty if it has its own
//		Version   int
//		Script    string // name of the script that defines it; empty if no script does any more
//		Doc       string
//		Methods   []Method // sorted by name
//	}
//
//	type Method struct {
//		Name   string
//		Kind   MethodKind
//		Params []string // ends with "..." if the method is variadic
//		Doc    string   // its --- comment, lines joined by \n
//		Line   int      // line of the definition in the object's script, or in the module that has it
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
//		Failed  uint64 // failed timers that are retained; Timers may list fewer
//		Evicted uint64 // failed timers that releases up to 0.16 have deleted for lack of room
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
//		// Missing means that the timer can't run yet, and fires by itself once it can: its method
//		// is missing, an object is migrating, or the quota is full. Error says which. It is also set
//		// for rows that have failed, since those are always retried.
//		Missing bool
//	}
//
//	func (t FailedTimer) IsDeadline() bool
//	func (t FailedTimer) IsHold() bool
//	func (t FailedTimer) LacksMethod() bool
type FailedTimer = command.FailedTimer

// PendingTimer is a timer that has yet to fire.
//
//	type PendingTimer struct {
//		ID     uint64
//		Object string
//		Method string
//		Args   []byte // a msgpack array; nil if it is too long to list
//		DueAt  int64  // log clock, Unix milliseconds
//	}
//
//	func (t PendingTimer) IsDeadline() bool
type PendingTimer = command.PendingTimer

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
//		From, To uint64 // object versions
//		Steps    uint64 // number of successful steps
//		Cursor   []byte // return value of the last successful step, in msgpack
//		Error    string // error of the failed step, if any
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
//		Machine       int    // machine version in effect, which determines how scripts behave
//		Durability    string // fsync, async, memory
//		SnapshotIndex uint64
//		LogFirst      uint64
//		LogBytes      uint64
//		UptimeSeconds float64
//		Members       []Member
//
//		AgreedIndex uint64 // last index at which a majority of the voters had the same digest
//		Undecided   bool   // the voters' digests differ and none has a majority
//		Divergence  *Divergence
//		Waits       string  // why the node has no cluster yet
//		DiskFull    string  // why writes are refused; empty while there is disk space
//		Alarms      []Alarm // everything that needs attention, including the conditions above
//
//		NotReady   string  // why clients should use another node
//		CatchingUp bool    // the node is replaying its log or lagging behind the leader
//		LagSeconds float64 // how long the node has been lagging
//		LogMissing string  // the file that is missing from the data directory
//		Deploying  bool    // the node has not deployed its startup files yet
//
//		Arch     string // operating system and architecture, such as linux/amd64
//		ClockMs  int64  // wall clock at the time of the response, in Unix time
//		FilesMax int    // the process's limit on open files
//
//		ProcessBytes int64 // resident memory
//
//		// The limits of --history. Both are 0 if the node keeps none.
//		HistorySeconds int64
//		HistoryBytes   int64
//
//		SnapshotBytes uint64 // size of the newest snapshot
//
//		Scratch *ScratchUsage // nil until the node has had cold data
//
//		Keys     []string // fingerprints of the cluster keys that the node has
//		Insecure bool     // the node runs with --insecure
//
//		Certificate *CertificateStatus // nil without --cert
//
//		ElectionTimeoutMs int64 // election timeout in effect
//		LeaseReads        bool  // the node runs with --lease-reads
//
//		Overcommitted bool // the limits of the memory budget add up to more than the node has
//
//		Stranger string // a node of another cluster that gossip has recently refused
//
//		AddrFault string // why other nodes may be unable to reach Addr, with the remedy after "; "
//
//		LogWrites       uint64  // writes to the log since the node started
//		LogWriteSeconds float64 // their total duration, including fsync
//
//		MachineMax   int    // highest machine version that the binary supports; 0 means 1
//		UpgradeError string // why this leader's state machine refuses the upgrade
//		FailedTimers int
//		Migrating    int // objects whose stepwise migration is running
//
//		SessionsEvicted uint64 // within a minute of their last use
//
//		VotersTarget int // the setting voters; 0 if it is unset
//
//		State *Usage // nil if the node has no state yet
//
//		Memory []HolderUsage // the parts of the node's memory budget
//
//		Backup *BackupStatus // nil without a backup schedule
//
//		Calls *Calls // nil unless requested
//	}
//
//	func (s *NodeStatus) Ready() bool
//
//	type Divergence struct {
//		Count          uint64 // divergences since the node started
//		After          uint64
//		At             uint64
//		OwnDigest      string // the node's digest at index At
//		MajorityDigest string
//		HealedBy       uint64 // index of the snapshot that replaced the state, or 0 if none has yet
//	}
//
//	type Calls struct {
//		Counts []CallCount
//		// Dropped holds the latencies of methods whose counters were evicted, in the format of
//		// CallCount.Latency. It keeps the total histogram from ever decreasing.
//		Dropped []uint64
//		Slowest []CallSample // slowest calls of the last minute, slowest first
//		Failed  []CallSample // most recent failures, newest first
//		// Interrupted counts the client connections that ended while a call was in flight.
//		Interrupted uint64
//		// Timers counts the calls that timers have made. Every node runs all of them, so the counts of
//		// several nodes must not be added up.
//		Timers []TimerCount
//	}
//
//	type CallCount struct {
//		Object string
//		Method string
//		Calls  uint64 // completed calls
//		Failed uint64 // completed calls that returned an error
//		// Latency is a histogram of the time from request to response, as (bucket, count)
//		// pairs.
//		Latency []uint64
//	}
//
//	type CallSample struct {
//		Object  string
//		Method  string
//		Micros  int64 // duration of the call
//		AgoMs   int64 // time since the call ended
//		Code    string
//		Message string
//		Acting  string // the user that the call acted for
//	}
//
//	type TimerCount struct {
//		Object  string
//		Method  string
//		Calls   uint64
//		Failed  uint64  // included in Calls
//		Seconds float64 // the time that the state machine has spent on them
//	}
type NodeStatus = wire.NodeStatus

// Member is one member as a node knows it.
//
//	type Member struct {
//		Name  string
//		ID    string
//		Addr  string
//		Role  string // voter, learner, observer
//		Alive bool   // according to gossip
//
//		RoundTripMs  float64 // measured from the reporting node
//		Disconnected bool    // the reporting node has no connection to it at the moment
//	}
type Member = wire.MemberStatus

// CertificateStatus describes the certificate that a node serves to HTTPS clients.
//
//	type CertificateStatus struct {
//		Names       []string // host names and IP addresses
//		ExpiresMs   int64    // in Unix time
//		ExpiresSoon bool     // it is still valid, but overdue for renewal
//		Doubt       string   // why some clients reject it
//	}
type CertificateStatus = wire.CertificateStatus

// An Alarm is a current or recent condition that needs an operator's attention.
//
//	type Alarm struct {
//		Name  string // such as disk_full
//		Text  string // describes the latest occurrence
//		Count uint64
//	}
type Alarm = wire.Alarm

// Usage is the size of the replicated state, its quota and its largest objects.
//
//	type Usage struct {
//		Bytes   int64         // total size of objects and timers
//		Quota   int64         // the state_bytes setting; 0 if there is no quota
//		Objects []ObjectUsage // the largest objects, in descending order of size
//		// FailedTimerBytes is the size of the failed timers, which Bytes includes.
//		FailedTimerBytes int64
//		// Packed reports that the small tables are packed, because the state would not fit otherwise.
//		Packed bool
//		// Spilled reports that the state exceeds the voters' memory, so that its cold data is in their scratch files.
//		Spilled bool
//		// PinnedBytes is the part of Bytes that can't become cold.
//		PinnedBytes int64
//		// Indexes are the largest indexes, in descending order of size. Bytes includes them, but Objects does not.
//		Indexes []IndexUsage
//		// Builds are the objects for which a deploy is building indexes or converting tables. Bytes includes what it has built.
//		Builds []Build
//		// WriteLimit is the memory that a call may now hold for its changes, or 0 if there is no limit.
//		WriteLimit int64
//		// Prototypes has the prototype of each object in those lists, by which permissions may cover it.
//		Prototypes map[string]string
//	}
//
//	type ObjectUsage struct {
//		Name  string
//		Bytes int64
//	}
//
//	type IndexUsage struct {
//		Object  string
//		Name    string
//		Table   string
//		Entries int64
//		Rows    int64 // of the table, including those that have no entry
//		Bytes   int64
//	}
//
//	type Build struct {
//		Object   string
//		Converts bool
//		Percent  int64 // 100 once the build waits for the deploy to be repeated
//	}
type Usage = wire.Usage

// ScratchUsage describes the scratch file, in which a node keeps cold data.
//
//	type ScratchUsage struct {
//		ColdBytes int64 // the data in it, including replaced pages until they are freed
//		FileBytes int64 // the disk space that it takes
//		// These count from the start of the node.
//		ReadBytes    uint64
//		WrittenBytes uint64
//	}
type ScratchUsage = wire.ScratchUsage

// HolderUsage is one part of a node's memory budget.
//
//	type HolderUsage struct {
//		Name  string
//		Bytes int64
//		Limit int64  // 0 if unlimited
//		Shed  uint64 // items that were refused or evicted
//	}
type HolderUsage = wire.HolderUsage

// BackupStatus describes the newest scheduled backup.
//
//	type BackupStatus struct {
//		Location string
//		Index    uint64
//		Verified bool // false if it was only found in the store after all nodes restarted
//
//		// When the backup was taken and when it was last confirmed to be current, in Unix time.
//		TakenMs   int64
//		CheckedMs int64
//
//		// The time elapsed since TakenMs and CheckedMs, by the reporting node's clock.
//		AgeSeconds        float64
//		CheckedAgeSeconds float64
//
//		// The reporting node's own schedule. These fields are zero in the status of the cluster.
//		EverySeconds float64
//		Keep         int
//		KeepPeriods  string // such as daily=7,weekly=4
//		Elsewhere    bool   // the backup is not in the node's destination
//
//		Log *BackupLogStatus // nil if the node never uploads the log
//	}
type BackupStatus = wire.BackupStatus

// BackupLogStatus describes the log in the backup destination. Only a node that uploads knows the
// exposure and the gaps.
//
//	type BackupLogStatus struct {
//		Uploads bool   // the node is uploading now
//		Index   uint64 // the highest index that is known to be restorable
//		// ExposureSeconds is the age of the oldest acknowledged call that can't be restored yet, or 0.
//		ExposureSeconds float64
//		Gaps            [][2]uint64 // the ranges (after, last] that the log lacks
//	}
type BackupLogStatus = wire.BackupLogStatus
