package backupfile

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/cli/inspect"
	"github.com/syncsh/syncsh/internal/history/restore"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/persist"
)

// Verify checks the backup for corruption. For a downloaded backup, the report names the original URL.
func (b Found) Verify(fs persist.FS) (*restore.Report, error) {
	v, err := inspect.Verify(b.Path, fs)
	if err != nil || b.Path == b.Location {
		return v, err
	}
	v.Path = b.Location
	for i := range v.Snapshots {
		v.Snapshots[i].File = b.Location
	}
	names := strings.NewReplacer(b.Path, b.Location, filepath.Base(b.Path), b.Location)
	for i := range v.Damage {
		v.Damage[i].File, v.Damage[i].Text = names.Replace(v.Damage[i].File), names.Replace(v.Damage[i].Text)
	}
	return v, nil
}

// Misnamed returns a warning if the verified backup is not the one that its name promises.
// Generated names are trusted when backups are ranked.
func (b Found) Misnamed(v *restore.Report) []string {
	if len(v.Snapshots) != 1 {
		return nil
	}
	why := backup.Misnamed(filepath.Base(b.Location), v.Snapshots[0].Index)
	if why == "" {
		return nil
	}
	return []string{fmt.Sprintf("%s %s; it was renamed or overwritten, and may not be the newest backup", b.Location, why)}
}

// LaterEntries describes the log entries after index that a data directory around the backup has,
// or may have. It returns "" if there are none.
func (b Found) LaterEntries(ctx context.Context, index uint64) string {
	isSnapshot := func(file string) bool { return strings.HasPrefix(filepath.Base(file), "snapshot-") }
	if datadir.IsURL(b.Location) {
		if isSnapshot(b.Location) {
			return "it was not read, and may have later entries"
		}
		return ""
	}
	file, err := filepath.EvalSymlinks(b.Path)
	if err != nil {
		return "" // the restore fails too
	}
	const unreadable = "it could not be read in full, and may have later entries"
	why := ""
	// The parent is the data directory if the file is in a subdirectory, such as the history.
	for _, dir := range []string{filepath.Dir(file), filepath.Join(filepath.Dir(file), "..")} {
		files, _ := backup.Dir(dir).List(ctx)
		if !isDataDirectory(files) {
			continue
		}
		c, err := persist.Inspect(dir, persist.InspectOptions{Beside: true})
		switch {
		case err != nil || c.Identity.NodeID == 0:
			if isSnapshot(file) { // otherwise the directory may belong to another program
				why = unreadable
			}
		case uint64(c.LastIndex()) > index:
			return fmt.Sprintf("it continues from index %d to %d", index, c.LastIndex())
		case c.Read != persist.ReadAll:
			return unreadable
		default:
			return ""
		}
	}
	return why
}
