// Package status implements syncsh status. It adds the unfinished migrations and the checks of the setup
// to a cluster's status, and waits for a cluster to become healthy.
package status

import (
	"context"
	"fmt"
	"io"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/doctor"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// Write writes a status, followed by the unfinished migrations and warnings about the setup. It
// finds those by contacting the addresses in probe.
func Write(ctx context.Context, w io.Writer, s *client.Status, lister MigrationLister, probe client.Config, asJSON bool) error {
	migrations, warnings := migrationsIn(ctx, s, lister)
	warnings = append(warnings, CheckTexts(doctor.Mismatches(ctx, probe, s))...)
	if asJSON {
		return jsonvalue.WriteLine(w, struct {
			*client.Status
			Migrations []migrationView `json:"migrations,omitempty"`
			Warnings   []string        `json:"warnings,omitempty"`
		}{s, migrationViews(migrations), warnings})
	}
	render.WriteStatus(w, s)
	writeMigrations(w, migrations)
	for _, text := range warnings {
		fmt.Fprintln(w, command.Warning+text)
	}
	return nil
}

// CheckTexts returns the text of each check.
func CheckTexts(checks []doctor.Check) (texts []string) {
	for _, c := range checks {
		texts = append(texts, c.Text())
	}
	return texts
}
