//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/packaging"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// linkPySyncObj lets any Python with dir on its path import PySyncObj and the package syncsh.
// Debian installs PySyncObj only for its own interpreter, which need not be the first on PATH.
func linkPySyncObj(t *testing.T, dir string) {
	t.Helper()
	for _, interpreter := range []string{"python3", "/usr/bin/python3"} {
		location, err := exec.Command(interpreter, "-c", "import pysyncobj; print(pysyncobj.__path__[0])").Output()
		if err != nil {
			continue
		}
		python, err := packaging.Python("0.0.0")
		noError(t, err)
		noError(t, python.Write(dir))
		noError(t, os.Symlink(strings.TrimSpace(string(location)), filepath.Join(dir, "pysyncobj")))
		return
	}
	t.Skip("needs python3 and PySyncObj: apt-get install python3-pysyncobj")
}

// TestPySyncObjPort runs examples/pysyncobj with kills and awkward values, and follows the remedies
// of docs/PYSYNCOBJ.md.
func TestPySyncObjPort(t *testing.T) {
	effort.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	linkPySyncObj(t, filepath.Join(dir, "packages"))
	root, err := filepath.Abs("../../..")
	noError(t, err)
	path := filepath.Join(dir, "packages") + ":" + filepath.Join(root, "examples/pysyncobj")
	program := filepath.Join(root, "internal/test/e2e/testdata/pysyncobj/port_test.py")
	addrs := wiretest.Addrs(t, 3)
	outputIn(t, dir, "env", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH="+path, "CHECKOUT="+root,
		"OLD_ADDR="+addrs[0], "NEW_ADDR="+addrs[1], "ABSENT_ADDR="+addrs[2], "python3", program)
}
