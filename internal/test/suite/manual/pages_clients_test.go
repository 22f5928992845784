//go:build unix

package manual

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/pagetest"
)

// TestClientsPage runs the Python and TypeScript programs in docs/CLIENTS.md.
func TestClientsPage(t *testing.T) {
	t.Parallel()
	if steps, _ := pagetest.RunDocument(t, "docs/CLIENTS.md"); !t.Failed() && steps < 15 {
		t.Errorf("%d steps: are the blocks not recognised?", steps)
	}
}

// TestWorkersPage stops the workers of docs/WORKERS.md in the middle of a job, and replaces its
// elected leader.
func TestWorkersPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/WORKERS.md"); !t.Failed() && (steps < 20 || nodes != 1) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestJobsPage runs the recipes of docs/JOBS.md, and their specs.
func TestJobsPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/JOBS.md", 25)
}

// TestSubscriptionsPage runs the examples in docs/SUBSCRIPTIONS.md.
func TestSubscriptionsPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/SUBSCRIPTIONS.md"); !t.Failed() && (steps < 10 || nodes != 1) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestWebPage builds and runs the application in docs/WEB.md.
func TestWebPage(t *testing.T) {
	t.Parallel()
	if steps, _ := pagetest.RunDocument(t, "docs/WEB.md"); !t.Failed() && steps < 20 {
		t.Errorf("%d steps: are the blocks not recognised?", steps)
	}
}

// TestHTTPPage sends each request in docs/HTTP.md and checks the response.
func TestHTTPPage(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/HTTP.md"); !t.Failed() && (steps < 30 || nodes != 2) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestSDKPage follows a mirror and a shared stream with the requests in sdk/README.md.
func TestSDKPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "sdk/README.md", 15)
}
