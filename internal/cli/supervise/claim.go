package supervise

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/lockedfile"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/persist"
)

// Several processes of a program, such as a server's workers, may each start the same supervised
// node. The first one to claim the data directory runs it. The others stand by: they give their
// parents the running node's address, and one of them takes over when it ends.
//
// The claim is a lock of its own, taken before the data directory's, because a node may need a
// long time to load its state, and a standby must know meanwhile what it is waiting for.

const (
	// ClaimDir is the subdirectory of the data directory that has the claim.
	ClaimDir = "supervised"
	// standbyPoll is how often a standby tries to take over.
	standbyPoll = 100 * time.Millisecond
)

// A holder describes the process that has the claim. Releases read each other's descriptions.
type holder struct {
	PID      int               `json:"pid"`
	Options  map[string]string `json:"options"`
	Name     string            `json:"name,omitempty"` // set once the node is ready, like Addr
	Addr     string            `json:"addr,omitempty"`
	Stopping bool              `json:"stopping,omitempty"`
}

// A Claim is the right to run the node of a data directory. A nil claim does nothing.
type Claim struct {
	dir string
	log *slog.Logger

	mu   sync.Mutex
	self holder
	lock io.Closer // nil unless this process has the claim
}

// AwaitTurn returns once this process may start the node, and stands by until then. It returns
// a nil claim for a node that keeps nothing on disk: a takeover would lose its state.
//
// If the standby has deployed the startup files, they are removed from conf. Offering them again
// under the same name would undo a newer version that another process has deployed since.
func AwaitTurn(ctx context.Context, conf *service.Config, options map[string]string) (*Claim, error) {
	if conf.Data == "" || conf.Durability == "memory" {
		return nil, nil
	}
	c := &Claim{dir: filepath.Join(conf.Data, ClaimDir), log: conf.Logger, self: holder{PID: os.Getpid(), Options: options}}
	s := &standby{conf: conf, rejected: make(chan error, 1)}
	defer s.detach()
	for agreed := time.Now(); ; {
		other, err := c.take()
		if err != nil { // if the directory is unusable, starting the node reports that better
			conf.Logger.Debug("other processes can't share this node", "err", err)
			return nil, nil
		}
		if other == nil {
			context.AfterFunc(ctx, func() { c.publish(func(h *holder) { h.Stopping = true }) })
			return c, nil
		}
		switch conflict := other.conflict(options); {
		case other.Stopping:
			agreed = time.Now()
		case conflict == "":
			agreed = time.Now()
			s.attach(ctx, other)
		case time.Since(agreed) > startup.LockWaitMax: // by now it would have noticed if its program had ended
			return nil, clierr.Usagef("data directory %s: %v, whose node has %s", conf.Data, persist.ErrLocked, conflict)
		}
		select {
		case err := <-s.rejected:
			return nil, err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(standbyPoll):
		}
	}
}

// conflict describes an option that h has another value for, or returns "". Options that only
// one side knows come from another release, and are ignored.
func (h *holder) conflict(options map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if value, known := h.Options[name]; known && value != options[name] {
			return fmt.Sprintf("--%s=%s instead of --%[1]s=%[3]s", name, value, options[name])
		}
	}
	return ""
}

// openHolder opens the holder's description and locks it. The claim changes hands only under
// this lock, so nobody reads the description that an earlier holder left behind.
func (c *Claim) openHolder() (*lockedfile.File, error) {
	if err := persist.OSFS().MkdirAll(c.dir); err != nil {
		return nil, err
	}
	return lockedfile.OpenFile(filepath.Join(c.dir, "holder.json"), os.O_RDWR|os.O_CREATE, 0o600)
}

// take takes the claim, or else returns its holder.
func (c *Claim) take() (*holder, error) {
	file, err := c.openHolder()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	lock, err := persist.OSFS().Lock(filepath.Join(c.dir, "lock"))
	if errors.Is(err, persist.ErrLocked) {
		other := new(holder)
		_ = json.NewDecoder(file).Decode(other) // a holder that could not write counts as not ready
		return other, nil
	}
	if err != nil {
		return nil, err
	}
	if err := c.describe(file); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	c.lock = lock
	return nil, nil
}

func (c *Claim) describe(file *lockedfile.File) error {
	if err := file.Truncate(0); err != nil {
		return err
	}
	return json.NewEncoder(file).Encode(c.self)
}

// publish changes this process's description, if it still has the claim.
func (c *Claim) publish(change func(*holder)) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock == nil {
		return
	}
	change(&c.self)
	file, err := c.openHolder()
	if err == nil {
		err = errors.Join(c.describe(file), file.Close())
	}
	if err != nil {
		c.log.Warn("other processes can't share this node", "err", err)
	}
}

// Release lets a standby take over.
func (c *Claim) Release() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lock.Close() // nothing was written to it
	c.lock = nil
}
