//go:build unix

package manual

import (
	"os/exec"
	"testing"

	"github.com/syncsh/syncsh/internal/test/pagetest"
)

// runWithOneNode runs a page that starts one node, and checks that its blocks were recognised.
func runWithOneNode(t *testing.T, file string, stepsMin int) {
	t.Helper()
	if steps, nodes := pagetest.RunDocument(t, file); !t.Failed() && (steps < stepsMin || nodes != 1) {
		t.Errorf("%s has %d steps and %d nodes, want at least %d steps and 1 node", file, steps, nodes, stepsMin)
	}
}

// requireJQ skips the test of a page whose commands use jq, if that is not installed.
func requireJQ(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("needs jq")
	}
}

// TestREPLPage runs Lua as a client, from arguments and from a pipe.
func TestREPLPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/REPL.md", 5)
}

// TestSQLPage runs a join, writes a report, and queries all tenants and the past.
func TestSQLPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/SQL.md", 10)
}

// TestDataPage pages through an indexed table, and exports it.
func TestDataPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/DATA.md", 12)
}

// TestImportPage imports rows, and resumes after a bad one.
func TestImportPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/reference/IMPORT.md", 8)
}

// TestHistoryPage runs each command that reads the history, and restores a past state.
func TestHistoryPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/HISTORY.md", 10)
}

// TestDebuggingPage traces a past call, and profiles one that exceeds its budget.
func TestDebuggingPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/DEBUGGING.md", 7)
}

// TestMigrationsPage finds a mistake in three ways, and repairs it with undo.
func TestMigrationsPage(t *testing.T) {
	requireJQ(t)
	t.Parallel()
	runWithOneNode(t, "docs/MIGRATIONS.md", 15)
}

// TestMigrationsReference deploys the example of a stepwise migration.
func TestMigrationsReference(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/reference/MIGRATIONS.md", 2)
}

// TestUndoPage undoes a chunk and a payment, and keeps a later call.
func TestUndoPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/UNDO.md", 15)
}

// TestLoadPage loads an object that was dropped.
func TestLoadPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/LOAD.md", 9)
}
