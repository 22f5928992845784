package backup

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Defaults and limits of a Config.
const (
	DefaultEvery = time.Hour
	EveryMin     = time.Second // backup names have a resolution of one second
	DefaultDelay = time.Second
	DelayMin     = 100 * time.Millisecond
)

// WatchEvery is the interval at which a host calls Coordinator.Watch.
const WatchEvery = 50 * time.Millisecond

// A Config says where a node backs up, how often, and what it keeps.
type Config struct {
	Store Store
	Every time.Duration // between two backups of the whole state
	Keep  Keep
	// Delay is the least time between two pieces. If it is 0, no log is uploaded, and an earlier one is deleted.
	Delay time.Duration
	// History limits the log before the newest backup. A field that is 0 sets no limit.
	History persist.History
	Log     *slog.Logger

	Uploader   string // describes the node and its host, for whoever restores
	ScratchDir string // stages the copies of backups in an object store; "" is the system's directory
	WorkBytes  int64  // the memory for the pieces that are in flight
	Parallel   int    // the number of pieces that Tidy reads at a time
}

// A Host is the member for which a Coordinator works. Only OpenHistory and the methods with a context may block.
type Host interface {
	Now() time.Time
	ID() raft.ID
	Cluster() string
	// Leader returns the member that leads, or 0 if there is none or it has fallen silent.
	Leader() raft.ID
	// Status asks all members for their status.
	Status(ctx context.Context) (Status, error)
	// CurrentIndex returns an index that is at least that of every entry committed so far.
	CurrentIndex(ctx context.Context) (uint64, error)

	// ChangedAt returns an index after which the member has applied nothing but housekeeping.
	ChangedAt() uint64
	// Recent returns the applier's buffer.
	Recent() *piece.Buffer
	// OpenHistory returns the member's log and history on disk, or nil if it has no disk.
	OpenHistory() (*persist.Past, error)
	// OpenBackup returns a snapshot that includes every acknowledged call.
	OpenBackup(ctx context.Context) (*persist.RawSnapshot, error)
	// DigestAt returns the digest of the member's state at an index, or nil if it has forgotten that.
	DigestAt(ctx context.Context, index uint64) (*[16]byte, error)

	// RememberBackup stores a location, which RememberedBackup returns even after a restart.
	RememberBackup(location string)
	RememberedBackup() (string, error)
	// RememberCopies and RememberedCopies do the same for a line that describes the daily, weekly and monthly copies.
	RememberCopies(line string)
	RememberedCopies() (string, error)
	// ReportBackup sets the member's status.
	ReportBackup(wire.BackupStatus)
	// BackupFailed, BackupGap and BackupCorrupt raise the alarms of those names. BackupFailed(nil) clears its alarm.
	BackupFailed(err error)
	BackupGap(text string)
	BackupCorrupt(err error)
	// BackupLost raises the alarm of that name, or clears it if text is "".
	BackupLost(text string)
}

// A Coordinator keeps a cluster restorable from a destination: it takes the backups, uploads the committed log
// between them, and deletes both when they expire. It calls restorable only what a restore would give.
//
// Every node with a destination has one. They coordinate through their status and the store, not through the log,
// so backups change no state, and work even while writes are rejected. Any number of nodes may upload at once, since
// all have the same committed entries, and at worst a race causes an extra backup. Nothing in the node waits for a
// Coordinator or keeps anything for it: it reads the latest entries from a bounded buffer, and older ones from the history.
//
// A Coordinator has no goroutine of its own, so that the simulator can run it. Its host calls Watch periodically, and
// the four tasks Follow, Upload, Tidy and BackUp when Watch asks for them. All five may run concurrently, but each
// only once at a time. The tasks share one view of the destination, the position. Only resume decides which timeline
// that is on; the others drop the position when they have a doubt. The node's state is its role and its phase.
//
// Schedules, pauses and alarms follow the host's clock. The timeouts of requests don't: they are deadlines of contexts,
// which run on the system's clock. They never expire in the simulator, whose destination ends a hung request itself.
type Coordinator struct {
	Config
	Host Host

	schedule *schedule // belongs to BackUp

	mu     sync.Mutex // guards the rest
	epochs epochs
	roles
	progress
	shortage shortage
	view
	uploads
	tidying
	polling
}

// NewCoordinator returns a coordinator that has not accessed its destination yet.
func NewCoordinator(cfg Config, host Host) *Coordinator {
	c := &Coordinator{Config: cfg, Host: host}
	c.schedule = &schedule{Coordinator: c}
	c.schedule.report()
	return c
}

// A Report is the result of Watch.
type Report struct {
	Status wire.BackupLogStatus
	Behind string // the text of the alarm backup_behind, or ""

	Follow, Upload, Tidy, BackUp bool // the tasks that have work to do
}

// Watch decides whether this node uploads, and computes the exposure. It does no I/O, so a hung
// destination can't stop it.
func (c *Coordinator) Watch() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.Host.Now()
	c.chooseRole(now)
	r := Report{Status: wire.BackupLogStatus{Uploads: c.role != standingBy}}
	if at := c.at; at != nil {
		c.expire(at, now)
		c.safe = at.restorable()
		r.Status.Gaps = pairsOf(at.gaps)
	}
	r.Status.Index = c.safe
	c.release(now)
	c.reportOverdue(now)
	r.Follow = !now.Before(c.followAt)
	r.Upload = c.uploadDue(now)
	r.Tidy = c.tidyDue(now) || c.checkDue(now)
	r.BackUp = c.backUpDue(now)
	exposed := c.updateExposure(now)
	if c.role == standingBy || c.Delay == 0 {
		return r
	}
	r.Status.ExposureSeconds = exposed.Seconds()
	if exposed > c.Delay+behindAfter && now.Sub(c.roleSince) > takeoverGrace {
		r.Behind = fmt.Sprintf("the calls of the last %.0f s are not in %s: %s", exposed.Seconds(), c.Store.Location(""), c.whyBehind())
	}
	return r
}

func (c *Coordinator) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// applied returns the index of the last entry that the host has applied.
func (c *Coordinator) applied() uint64 {
	_, index := c.Host.Recent().Range()
	return index
}
