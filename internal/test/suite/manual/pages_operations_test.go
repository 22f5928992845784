//go:build unix

package manual

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/pagetest"
)

// TestProductionPage follows docs/PRODUCTION.md from creating a key to a program's call with its own
// login. make test stops before Python.
func TestProductionPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/PRODUCTION.md"); !t.Failed() && (steps < 20 || nodes != 3) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestSecurityPage follows docs/SECURITY.md from adding a user to a call with her stored login.
func TestSecurityPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/SECURITY.md"); !t.Failed() && (steps < 8 || nodes != 1) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestBackupPage follows docs/BACKUP.md. It goes from the loss of all three nodes to three healthy voters,
// from a faulty timer to repaired data, and through a recovery from the loss of two voters.
func TestBackupPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/BACKUP.md"); !t.Failed() && (steps < 40 || nodes != 7) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestTroubleshootingPage runs the recipes in docs/TROUBLESHOOTING.md for a timer that never stops,
// a wrong clock, and a deleted data directory.
func TestTroubleshootingPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/TROUBLESHOOTING.md"); !t.Failed() && (steps < 15 || nodes != 4) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}
