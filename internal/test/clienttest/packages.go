package clienttest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/syncsh/syncsh/internal/packaging"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// LinkPackages lets programs in dir import the Python and npm packages of this checkout, and the
// npm packages that .ci/run installs. Without those, it provides only the Python package.
func LinkPackages(t *testing.T, dir string) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	version := regexp.MustCompile(`\d+\.\d+\.\d+`).FindString(nodetest.OutputIn(t, ".", nodetest.Binary, "version"))
	python, err := packaging.Python(version)
	check(err)
	check(python.Write(dir))

	tools, err := filepath.Abs(NodeModulesDir)
	check(err)
	if !nodetest.Exists(filepath.Join(tools, TSCPath)) {
		return
	}
	npm, err := packaging.NPM(version)
	check(err)
	project := filepath.Join(dir, "node_modules/syncsh")
	check(npm.Write(project))
	entries, err := os.ReadDir(tools)
	check(err)
	for _, e := range entries {
		check(os.Symlink(filepath.Join(tools, e.Name()), filepath.Join(dir, "node_modules", e.Name())))
	}
	nodetest.OutputIn(t, project, filepath.Join(tools, TSCPath))
}

// NodeModulesDir is the node_modules directory into which .ci/run installs the npm packages that
// tests need.
const NodeModulesDir = "../../../../.ci/node_modules"
