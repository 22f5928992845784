package release

import (
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
)

// A stored backup destination has one span, and its log replays to the digest in its last frame. The one
// in machine16 has both compressions, and a frame without a digest.
func TestDestinationReplays(t *testing.T) {
	dirs, _ := filepath.Glob("testdata/*/destination")
	if len(dirs) == 0 {
		t.Fatal("there is no stored destination")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(filepath.Dir(dir)), func(t *testing.T) {
			listing, err := backuptest.List(t.Context(), backup.Dir(dir))
			if err != nil || listing.Only() == nil {
				t.Fatalf("no cluster was found: %v", err)
			}
			a := listing.Only()
			pieces, err := a.CheckAll()
			files, _ := filepath.Glob(filepath.Join(dir, "log-*", "*.log"))
			if err != nil || pieces == 0 || pieces != len(files) {
				t.Fatalf("%d of %d pieces are intact: %v, %v", pieces, len(files), err, a.Corrupt)
			}
			spans := a.Spans()
			if len(spans) != 1 || spans[0].From == spans[0].To || spans[0].To != a.End() {
				t.Fatalf("the spans are %v, want one up to index %d", spans, a.End())
			}
			past := history.OpenArchive(a)
			if verified, err := past.Check(t.Context(), a.End()); !verified || len(past.Doubts) > 0 {
				t.Errorf("the newest state is not verified: %v, %v", err, past.Doubts)
			}
		})
	}
}
