//go:build unix

package e2e

import "testing"

// TestWorkersPage stops the workers of docs/WORKERS.md in the middle of a job, and replaces its
// elected leader.
func TestWorkersPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := runDocument(t, "docs/WORKERS.md"); !t.Failed() && (steps < 20 || nodes != 1) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}
