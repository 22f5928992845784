package status

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	migrationsShown = 5           // maximum number listed by `syncsh status`, except in JSON
	migrationsWait  = time.Second // timeout for listing them: status must work without a quorum
)

// A MigrationLister is Client.Migrations.
type MigrationLister func(context.Context) (client.MigrationList, error)

// migrationsIn returns the unfinished migrations of the cluster s, or a warning if they can't be
// listed. A user who lacks the permission gets neither, since the status itself counts them.
func migrationsIn(ctx context.Context, s *client.Status, lister MigrationLister) (list client.MigrationList, warnings []string) {
	some := s.Migrating > 0
	for _, n := range s.Nodes {
		some = some || slices.ContainsFunc(n.Alarms, IsHaltedMigration)
	}
	if !some {
		return list, nil
	}
	ctx, cancel := context.WithTimeout(ctx, migrationsWait)
	defer cancel()
	list, err := lister(ctx)
	if err != nil && client.CodeOf(err) != client.CodeDenied {
		warnings = []string{"could not list the migrations: " + tty.OneLine(err)}
	}
	return list, warnings
}

// IsHaltedMigration reports whether an alarm is about a halted migration.
func IsHaltedMigration(a wire.Alarm) bool { return a.Name == wire.AlarmMigrationHalted }

// writeMigrations writes the migrations section of `syncsh status`: the objects being
// migrated, and the reason for any halt.
func writeMigrations(w io.Writer, list client.MigrationList) {
	shown := list.Migrations[:min(len(list.Migrations), migrationsShown)]
	for _, m := range shown {
		if m.Error == "" {
			fmt.Fprintln(w, render.MigrationProgress(m))
		} else {
			fmt.Fprintf(w, "%s: %s\n", render.MigrationProgress(m), tty.OneCell(m.Error))
		}
	}
	if more := int(list.Pending+list.Failed) - len(shown); more > 0 {
		fmt.Fprintf(w, "and %s\n", tty.Count(more, "more migration"))
	}
}

// migrationView is a migration as `syncsh status --json` prints it.
type migrationView struct {
	Object string          `json:"object"`
	From   uint64          `json:"from"`
	To     uint64          `json:"to"`
	Steps  uint64          `json:"steps"`
	Cursor json.RawMessage `json:"cursor,omitempty"`
	Error  string          `json:"error,omitempty"`
}

func migrationViews(list client.MigrationList) (views []migrationView) {
	for _, m := range list.Migrations {
		views = append(views, migrationView{m.Object, m.From, m.To, m.Steps, json.RawMessage(render.CursorText(m)), m.Error})
	}
	return views
}
