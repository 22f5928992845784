package release

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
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

// A destination has a copy for each retention tier: see testdata/held.sh. Each is recognized, and opens.
func TestCopiesOfPeriodsOpen(t *testing.T) {
	dirs, _ := filepath.Glob("testdata/*/tiers")
	if len(dirs) == 0 {
		t.Fatal("no stored destination has retention tiers")
	}
	for _, dir := range dirs {
		listing := must(backuptest.List(t.Context(), backup.Dir(dir)))
		if !backup.HasPeriods(listing.Choice.Backups) || len(listing.Choice.Foreign) > 0 {
			t.Errorf("%s: the copies are not recognized: %+v", dir, listing.Choice)
		}
		for _, period := range []string{"daily", "weekly", "monthly"} {
			copies := must(filepath.Glob(filepath.Join(dir, "*-"+period+".snap")))
			if len(copies) != 1 {
				t.Fatalf("%s has the %s copies %v, want one", dir, period, copies)
			}
			r := must(persist.OpenSnapshotFile(copies[0], nil))
			defer r.Close()
			if m, err := luafsm.Restore(r, luafsm.Options{}); err != nil || !strings.Contains(copies[0], fmt.Sprintf("-%d-", m.Index())) {
				t.Errorf("%s does not have the state at its index: %v", copies[0], err)
			}
		}
	}
}
