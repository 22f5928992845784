package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	migrationPoll     = 100 * time.Millisecond
	migrationProgress = time.Second // interval between progress lines
	migrationsShown   = 5           // maximum number listed by `syncsh status`
	migrationsWait    = time.Second // timeout for listing them: status must work without a quorum
)

// awaitMigrations waits for the stepwise migrations in a deploy report to finish or halt,
// and prints their progress.
func awaitMigrations(ctx context.Context, c *client.Client, report []string) error {
	if !slices.ContainsFunc(report, func(line string) bool { return strings.HasSuffix(line, command.InSteps) }) {
		return nil
	}
	for printed := (time.Time{}); ; {
		list, err := c.Migrations(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			return fmt.Errorf("the scripts are deployed and the migration continues, but its progress is unknown: %w", err)
		case err != nil:
		case list.Pending == 0 && len(list.Migrations) > 0:
			return &client.Error{Code: client.CodeScript, Message: progress(list.Migrations[0]) + ": " + list.Migrations[0].Error +
				"; the object stays unavailable until you deploy a corrected script, which resumes the migration"}
		case list.Pending == 0:
			return nil
		case time.Since(printed) >= migrationProgress:
			if i := slices.IndexFunc(list.Migrations, func(m client.Migration) bool { return m.Error == "" }); i >= 0 {
				fmt.Fprintf(tty.Stderr, "%s, %s left\n", progress(list.Migrations[i]), tty.Count(int(list.Pending), "object"))
			}
			printed = time.Now()
		}
		select {
		case <-ctx.Done():
			fmt.Fprintln(tty.Stderr, "the scripts are deployed and the migration continues: see 'syncsh status'")
			return shell.ErrInterrupted
		case <-time.After(migrationPoll):
		}
	}
}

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
			fmt.Fprintln(w, progress(m))
		} else {
			fmt.Fprintf(w, "%s: %s\n", progress(m), oneCell(m.Error))
		}
	}
}

func progress(m client.Migration) string {
	verb, at := "migrating", ""
	if m.Error != "" {
		verb = "halted"
	}
	if text, err := jsonvalue.Append(nil, m.Cursor); err == nil && len(m.Cursor) > 0 {
		at = fmt.Sprintf(", cursor %.80s", text)
	}
	return fmt.Sprintf("%s: %s after %s%s", m.Object, verb, tty.Count(int(m.Steps), "step"), at)
}
