package backup

import (
	"context"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/wire"
)

// HostOf returns the Host of a real node. An external test sets it, because package service imports this one.
var HostOf func(*node.Node) Host

// The tests of the log use these methods to play the part of BackUp and Follow.

func (c *Coordinator) NameBackup(index uint64) Name {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at.nameBackup(c.Host.Now(), index)
}

func (c *Coordinator) StoreBackup(ctx context.Context, name Name, upload func() error) error {
	return c.storeBackup(ctx, name, upload)
}

func (c *Coordinator) DeleteBackup(ctx context.Context, name string) error {
	return c.deleteBackup(ctx, name)
}

func (c *Coordinator) NeedsBackup() bool { return c.lacksBase() }

func (c *Coordinator) TidyFailure() error { return c.lastingTidyFailure() }

func (c *Coordinator) Heard(assigned bool, uploader *wire.BackupLogStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.assigned = assigned
	if uploader != nil {
		c.hearUploader(*uploader)
	}
}

func (c *Coordinator) HeardCommit(index uint64) { c.locked(func() { c.committed = index }) }
