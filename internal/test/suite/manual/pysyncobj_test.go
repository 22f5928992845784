//go:build unix

package manual

import (
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// TestPySyncObjPort runs examples/pysyncobj with kills and awkward values, and follows the remedies
// of docs/PYSYNCOBJ.md.
func TestPySyncObjPort(t *testing.T) {
	effort.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	pagetest.LinkPySyncObj(t, filepath.Join(dir, "packages"))
	root, err := filepath.Abs("../../../..")
	nodetest.NoError(t, err)
	path := filepath.Join(dir, "packages") + ":" + filepath.Join(root, "examples/pysyncobj")
	program := filepath.Join(root, "internal/test/suite/manual/testdata/pysyncobj/port_test.py")
	addrs := wiretest.Addrs(t, 3)
	nodetest.OutputIn(t, dir, "env", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH="+path, "CHECKOUT="+root,
		"OLD_ADDR="+addrs[0], "NEW_ADDR="+addrs[1], "ABSENT_ADDR="+addrs[2], "python3", program)
}
