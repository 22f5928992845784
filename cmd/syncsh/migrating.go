package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	migrationsShown = 5           // maximum number listed by `syncsh status`
	migrationsWait  = time.Second // timeout for listing them: status must work without a quorum
)

// writeMigrations writes the migrations section of `syncsh status`: the objects being
// migrated, and the reason for any halt. It writes nothing if there is no quorum or the
// user lacks permission.
func writeMigrations(ctx context.Context, w io.Writer, c *client.Client, s *client.Status) {
	some := s.Migrating > 0
	for _, n := range s.Nodes {
		for _, a := range n.Alarms {
			some = some || a.Name == wire.AlarmMigrationHalted
		}
	}
	if !some {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, migrationsWait)
	defer cancel()
	list, _ := c.Migrations(ctx)
	for _, m := range list.Migrations[:min(len(list.Migrations), migrationsShown)] {
		if m.Error == "" {
			fmt.Fprintln(w, repl.Progress(m))
		} else {
			fmt.Fprintf(w, "%s: %s\n", repl.Progress(m), oneCell(m.Error))
		}
	}
}
