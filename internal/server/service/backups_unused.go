package service

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/backup"
)

// checkUnused implements node.Config.MayBootstrap: a new cluster needs a destination without another's backups.
func (c Config) checkUnused(ctx context.Context, addr string) error {
	destination := strings.TrimSuffix(c.Backups.Store.Location(""), "/")
	if _, isDir := c.Backups.Store.(backup.Dir); isDir {
		destination = absolute(destination)
	}
	clusters, err := backup.Clusters(ctx, c.Backups.Store)
	if err != nil {
		return fmt.Errorf("a new cluster starts only once %s is known to hold no earlier one, but it can't be listed: %w; "+
			"repair the backup destination, or start without one and add it later", destination, err)
	}
	if len(clusters) == 0 {
		return nil
	}
	found, choice := "the cluster "+clusters[0], ""
	if len(clusters) > 1 {
		found = fmt.Sprint(len(clusters), " clusters")
		choice = ", which lists the clusters to choose from"
	}
	restore := "syncsh restore " + command.ShellWord(destination)
	if c.Observer {
		restore = fmt.Sprintf("stop a voter, and run this with its --data, --name and --addr%s: %s", choice, restore)
	} else {
		restore = fmt.Sprintf("stop this node, and run this on one node only%s: %s --data %s --name %s",
			choice, restore, command.ShellWord(absolute(c.Data)), command.ShellWord(c.Name))
		if addr != "" {
			restore += " --addr " + command.ShellWord(addr)
		}
	}
	// The newest logins may be only in the log, so it would take a whole replay to count them.
	var logins string
	if c.KeyFile != "" {
		logins = "a restore leaves out all logins unless you add --users; "
	}
	// The other members may only be down, so the advice must not have their directories emptied.
	return fmt.Errorf("a new cluster would start empty, but %s has backups of %s; if other nodes still have the data, start them; "+
		"to start over, choose another directory or prefix for the backups; %sto restore, %s", destination, found, logins, restore)
}

// absolute returns a path that holds in the operator's shell too.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}
