// Package startup handles the failures of a command that starts a node or opens its data. It waits for
// a lock that is about to be released, and turns errors that the operator must fix into usage errors.
package startup

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// Error converts configuration and environment errors at startup to usage errors.
func Error(err error) error {
	var network *net.OpError // listening on the address failed
	refused := []error{node.ErrConfig, node.ErrRefused, persist.ErrIdentity, persist.ErrLocked, persist.ErrUnfinished, gossip.ErrBadConfig, gossip.ErrPortInUse,
		syscall.EADDRINUSE, syscall.EADDRNOTAVAIL, os.ErrPermission, os.ErrNotExist, syscall.ENOTDIR, syscall.EROFS, syscall.ENAMETOOLONG}
	if errors.As(err, &network) || slices.ContainsFunc(refused, func(r error) bool { return errors.Is(err, r) }) {
		return clierr.Usagef("%v", err)
	}
	return err
}

// damageAdvice is the remedy for a corrupt data directory. It warns against restoring an
// older copy, because the member would forget votes and entries that other members rely on.
const damageAdvice = "this member can't continue: replace it with a new one that has an empty directory, " +
	"or restore a copy of the directory made after it last stopped; if no other member has the data, see 'syncsh restore'"

// DataError converts an error about corrupt or unreadable data to a usage error that
// includes the remedy. It returns other errors unchanged.
func DataError(err error) error {
	switch {
	case errors.Is(err, persist.ErrOldFormat):
		return clierr.Usagef("%v; this build would replay its log to a different state, so run 'syncsh backup' with the old build, then 'syncsh restore' with this one", err)
	case errors.Is(err, persist.ErrFormat):
		return clierr.Usagef("%v; it was written by a newer syncsh, so use that version", err)
	case errors.Is(err, persist.ErrDamage), errors.Is(err, luafsm.ErrBadDump):
		return clierr.Usagef("%v; %s", err, damageAdvice)
	}
	return err
}

// dataRefusals are the errors with which a node refuses its data, and would do so after every restart.
// Other failures may pass by themselves: an address that the host does not have yet, a key file that is
// still to be delivered, or a lock that a stopping process holds.
var dataRefusals = []error{
	persist.ErrDamage, luafsm.ErrBadDump,
	persist.ErrFormat, persist.ErrOldFormat, luafsm.ErrVersion,
	persist.ErrIdentity, node.ErrOtherCluster,
	persist.ErrUnfinished,
}

// RefusesData reports whether err means that the node would refuse its data after every restart.
func RefusesData(err error) bool {
	return slices.ContainsFunc(dataRefusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// LockWaitMax is how long startup waits for the data directory's lock. The operating system
// may take a moment to release the lock of a process that was just killed.
const LockWaitMax = 2 * time.Second

const lockInterval = 50 * time.Millisecond

// RetryWhileLocked calls start, and retries while the data directory is locked, until the
// patience timeout expires. The waits callback runs once, before the first retry.
func RetryWhileLocked(ctx context.Context, patience time.Duration, start func() error, waits func(error)) error {
	err := start()
	if errors.Is(err, persist.ErrLocked) {
		waits(err)
	}
	for end := time.Now().Add(patience); errors.Is(err, persist.ErrLocked) && ctx.Err() == nil && time.Now().Before(end); err = start() {
		time.Sleep(lockInterval)
	}
	return err
}
