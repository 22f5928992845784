package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// dataForMemFS returns a data directory with which a node on a persist.MemFS can restart. A starting node looks for its
// identity file through the operating system.
func dataForMemFS(t *testing.T) string {
	dir := t.TempDir()
	mustSucceed(t, os.WriteFile(filepath.Join(dir, persist.IdentityFile), nil, 0o600))
	return dir
}

// snapshotTexts leaves a snapshot with so many rows in a node's directory.
func snapshotTexts(t *testing.T, cfg Config, rows int) {
	t.Helper()
	n := startNode(t, cfg)
	cl := deployTexts(t, n, 8)
	mustForTexts(t, cl, "add", 0, rows)
	_, err := cl.Snapshot(t.Context())
	mustSucceed(t, err)
	cl.Close()
	stop(t, n)
}

// A scratchAnnouncingFS reports the creation of the scratch file.
type scratchAnnouncingFS struct {
	persist.FS
	created func()
}

func (fs scratchAnnouncingFS) CreateUnnamed(dir string) (persist.File, error) {
	fs.created()
	return fs.FS.CreateUnnamed(dir)
}

// The collector is paused once for a restore, and runs again before the first page is written.
func TestCollectorResumesWhenARestoreSpills(t *testing.T) {
	for rows, want := range map[int]string{textsPerCall: "pause resume", textsPerRoom * 3 / 2: "pause resume spill"} {
		memnet.Test(t, func(t *testing.T) {
			cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory}
			snapshotTexts(t, cfg, rows)
			var events []string
			cfg.FS = scratchAnnouncingFS{persist.OSFS(), func() { events = append(events, "spill") }}
			cfg.PauseCollector = func() func() {
				events = append(events, "pause")
				return func() { events = append(events, "resume") }
			}
			await(t, startNode(t, cfg))
			if got := strings.Join(events, " "); got != want {
				t.Errorf("with %d rows: got %q, want %q", rows, got, want)
			}
		})
	}
}

// Another file has taken the space of a stopped node's scratch file. The node says so and waits, within its memory. It can
// be stopped meanwhile, and starts by itself once there is space.
func TestRestoreWaitsForDiskSpace(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const rows = 4 * textsPerRoom
		fs := persist.NewMemFS()
		cfg := Config{Name: "n1", Single: true, Data: dataForMemFS(t), Memory: spillMemory, FS: fs, segmentBytes: 1 << 20}
		snapshotTexts(t, cfg, rows)
		startWaiting := func() *Node {
			var log logLines
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			fs.SetSpace(spillRoom)
			n := startNode(t, cfg)
			time.Sleep(30 * time.Second)
			if hasEnded(n) || strings.Count(log.String(), "waiting for disk space") != 1 || strings.Contains(log.String(), "msg=ready") {
				t.Fatalf("want a node that waits, and says so once:\n%s", log.String())
			}
			return n
		}
		startWaiting().Kill()
		n := startWaiting()
		fs.SetSpace(100 * spillRoom)
		await(t, n)
		checkText(t, dial(t, n), rows-1)
	})
}
