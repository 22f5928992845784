package service

import (
	"context"
	"math"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// parallelReads is the number of pieces that a node reads at a time.
const parallelReads = 16

// RunBackups runs a node's backup.Coordinator until ctx ends, and then uploads what is left. A Delay needs a node
// with Config.UploadsLog.
func RunBackups(ctx context.Context, n *node.Node, cfg backup.Config) {
	defer backup.CloseIdle(cfg.Store)
	cfg.Store = backup.GuardVolume(cfg.Store, n, cfg.Log)
	cfg.Uploader = describeNode(n)
	cfg.WorkBytes = n.UploadBytes()
	cfg.Parallel = parallelReads
	if cfg.Delay > 0 {
		n.ReportBackupLog(wire.BackupLogStatus{})
	}
	c := backup.NewCoordinator(cfg, BackupHost{n})
	select {
	case <-n.Ready():
	case <-ctx.Done():
		return
	}

	var tasks sync.WaitGroup
	follow := startTask(ctx, &tasks, c.Follow)
	tidy := startTask(ctx, &tasks, c.Tidy)
	backUp := startTask(ctx, &tasks, c.BackUp)
	var uploading sync.WaitGroup
	upload := startTask(ctx, &uploading, c.Upload)
	tick := time.NewTicker(backup.WatchEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		r := c.Watch()
		if cfg.Delay > 0 {
			n.ReportBackupLog(r.Status)
			n.BackupBehind(r.Behind)
		}
		follow.wakeIf(r.Follow)
		upload.wakeIf(r.Upload)
		tidy.wakeIf(r.Tidy)
		backUp.wakeIf(r.BackUp)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}

	uploading.Wait()
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), backup.CleanupTimeout)
	defer cancel()
	if err := c.Finish(limited); err != nil {
		cfg.Log.Warn("the last calls may not be in the backup destination", "err", err)
	}
	tasks.Wait()
}

// describeNode returns what tells a node from its copy, which has the same name.
func describeNode(n *node.Node) string {
	text := n.Name()
	if addr := n.Addr(); addr != "" {
		text += " at " + addr
	}
	if host, err := os.Hostname(); err == nil {
		text += " on the host " + host
	}
	return text
}

// A task wakes a goroutine. The signals that arrive while it works count as one.
type task chan struct{}

func startTask(ctx context.Context, group *sync.WaitGroup, work func(context.Context)) task {
	t := make(task, 1)
	group.Go(func() {
		for {
			select {
			case <-t:
				work(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return t
}

func (t task) wakeIf(due bool) {
	if !due {
		return
	}
	select {
	case t <- struct{}{}:
	default:
	}
}

// BackupHost is the backup.Host of a real node.
type BackupHost struct{ *node.Node }

func (BackupHost) Now() time.Time { return time.Now() }

func (h BackupHost) dial(ctx context.Context) (*client.Client, error) {
	return client.Dial(ctx, client.Config{Addrs: []string{h.Name()}, Name: "backup schedule", Dial: h.DialMember})
}

func (h BackupHost) CurrentIndex(ctx context.Context) (uint64, error) {
	c, err := h.dial(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	_, index, err := c.DescribeSince(ctx, client.Linearizable, math.MaxInt64) // only the index is sent
	return index, err
}

func (h BackupHost) Status(ctx context.Context) (backup.Status, error) {
	c, err := h.dial(ctx)
	if err != nil {
		return backup.Status{}, err
	}
	defer c.Close()
	cluster, err := c.Status(ctx)
	if err != nil {
		return backup.Status{}, err
	}
	status := backup.Status{HasLeader: cluster.Leader != "", Commit: cluster.Index.Commit}
	for _, n := range cluster.Nodes {
		id, _ := strconv.ParseUint(n.ID, 16, 64) // 0 matches no node
		status.Members = append(status.Members, backup.Member{
			ID: raft.ID(id), IsLeader: n.Role == "leader", IsObserver: n.Role == "observer", Follows: status.HasLeader && n.Leader == cluster.Leader,
			CatchingUp: n.CatchingUp, Diverged: n.Diverged, Undecided: n.Undecided, Divergence: n.Divergence, Backup: n.Backup,
		})
	}
	return status, nil
}
