//go:build unix

package pagetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/packaging"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// LinkPySyncObj lets any Python with dir on its path import PySyncObj and the package syncsh.
// Debian installs PySyncObj only for its own interpreter, which need not be the first on PATH.
func LinkPySyncObj(t *testing.T, dir string) {
	t.Helper()
	for _, interpreter := range []string{"python3", "/usr/bin/python3"} {
		location, err := exec.Command(interpreter, "-c", "import pysyncobj; print(pysyncobj.__path__[0])").Output()
		if err != nil {
			continue
		}
		python, err := packaging.Python("0.0.0")
		nodetest.NoError(t, err)
		nodetest.NoError(t, python.Write(dir))
		nodetest.NoError(t, os.Symlink(strings.TrimSpace(string(location)), filepath.Join(dir, "pysyncobj")))
		return
	}
	t.Skip("needs python3 and PySyncObj: apt-get install python3-pysyncobj")
}
