package client

import (
	"context"
	"fmt"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// dumpTimeout limits how long a node may take to write a snapshot, also for a backup.
	dumpTimeout = 10 * time.Minute
	// backupTries limits the number of attempts at a backup when nodes fail.
	backupTries = 5
)

// BackupFile is the destination of a backup. *os.File implements it.
type BackupFile interface {
	WriteAt(p []byte, offset int64) (int, error)
	Truncate(size int64) error
}

// BackupInfo describes a backup.
type BackupInfo struct {
	Index uint64 // the backup holds the state as of this log index
	Bytes uint64
	Sum   [16]byte // XXH3-128 checksum of the file
	Node  string   // name of the node that took the snapshot
}

// Backup asks the connected node to take a snapshot, and copies the snapshot file to f. The
// node keeps serving meanwhile. docs/internals/FORMATS.md describes the file's format. The snapshot
// includes every call acknowledged before Backup was called. If Config.Mode is Stale, it
// includes only the calls that the node has applied. If the node fails, or responds to nothing
// for Config.Timeout, the backup restarts on another node. The caller should verify the checksum
// once f is on disk.
//
// If progress is not nil, it is called with the number of bytes received and the total
// size. Both are 0 while the node is taking the snapshot.
func (c *Client) Backup(ctx context.Context, f BackupFile, progress func(done, total uint64)) (BackupInfo, error) {
	if progress == nil {
		progress = func(uint64, uint64) {}
	}
	for try := 1; ; try++ {
		if err := c.awaitBackupSource(ctx); err != nil {
			return BackupInfo{}, err
		}
		info, err := c.backupOnce(ctx, f, progress)
		if err == nil || try == backupTries || ctx.Err() != nil {
			return info, withCause(ctx, err, false)
		}
		// CodeNotFound means that the node restarted and has forgotten the backup.
		if code := CodeOf(err); code != CodeNotFound && code.Retry() == command.Never {
			return info, err
		}
		if !c.pause(ctx, retryMax) {
			return info, err
		}
	}
}

// awaitBackupSource makes a quick request, so that Backup fails within Config.Timeout if there is
// no node or, unless the backup may be stale, no leader.
func (c *Client) awaitBackupSource(ctx context.Context) (err error) {
	if c.cfg.Mode == Stale {
		_, err = c.NodeStatus(ctx)
	} else {
		_, err = c.Exec(ctx, wire.OpQuery, Linearizable, command.AppendSettings(nil))
	}
	return err
}

func (c *Client) backupOnce(ctx context.Context, f BackupFile, progress func(done, total uint64)) (info BackupInfo, err error) {
	if err := f.Truncate(0); err != nil {
		return info, err
	}
	progress(0, 0)
	b, err := c.beginBackup(ctx)
	if err != nil {
		return info, err
	}
	info = BackupInfo{Index: b.Index, Bytes: b.Bytes, Sum: b.Sum}
	info.Node, _ = c.connected()
	for at := uint64(0); ; {
		read := wire.BackupRead{Backup: b.Backup, Offset: at, Length: wire.BackupChunkBytesMax}
		res, err := c.Exec(ctx, wire.OpBackup, Stale, wire.AppendBackupRead(nil, read))
		if err != nil {
			return info, err
		}
		part, err := wire.DecodeBackupPart(res.Values)
		if err != nil {
			return info, unreadable(err)
		}
		switch left := b.Bytes - at; {
		case len(part) == 0 && left == 0:
			return info, nil // the node has closed the snapshot
		case len(part) == 0 || uint64(len(part)) > left:
			return info, badArgument("malformed response from the node: received %d bytes of the backup, but only %d remained", len(part), left)
		}
		if _, err := f.WriteAt(part, int64(at)); err != nil {
			return info, fmt.Errorf("failed to write the backup at offset %d: %w", at, err)
		}
		at += uint64(len(part))
		progress(at, b.Bytes)
	}
}

// beginBackup requests a snapshot. It bypasses Exec, whose timeout may be too short.
func (c *Client) beginBackup(ctx context.Context) (wire.Backup, error) {
	res, err := c.once(ctx, request{op: wire.OpBackup, mode: c.cfg.Mode, payload: wire.AppendBackupRead(nil, wire.BackupRead{})}, dumpTimeout)
	if err != nil {
		return wire.Backup{}, err
	}
	b, err := wire.DecodeBackup(res.Values)
	if err != nil {
		return b, unreadable(err)
	}
	return b, nil
}

// RecentLog returns the entries that the connected node has applied after a log index, or the first megabyte of
// them, as one frame of a backup's log. The frame is empty if there are none. It needs the permission admin.
//
// A node keeps only its latest entries in memory, and only if it uploads its log. For others, the error has CodeNotFound.
func (c *Client) RecentLog(ctx context.Context, after uint64) (frame []byte, err error) {
	res, err := c.Exec(ctx, wire.OpRecentLog, Stale, wire.AppendRecentLog(nil, after))
	if err != nil {
		return nil, err
	}
	if frame, err = wire.DecodeBackupPart(res.Values); err != nil {
		return nil, unreadable(err)
	}
	return frame, nil
}
