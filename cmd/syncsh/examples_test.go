package main

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// "syncsh check" must pass for each directory of the examples that has scripts.
func TestExampleDirectoriesPassCheck(t *testing.T) {
	effort.Long(t)
	checked := 0
	err := filepath.WalkDir("../../examples", func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		if e.Name() == "testdata" || e.Name() == "node_modules" {
			return fs.SkipDir
		}
		if _, err := deploy.Expand([]string{dir}); errors.As(err, new(*deploy.ArgumentError)) {
			return nil // it has only client code
		}
		paths := []string{dir}
		if e.Name() == "ledger" || e.Name() == "subscriptions" { // they call that built-in object, which has to be named
			paths = append(paths, "ledger")
		}
		project, err := deploy.ReadProject(paths)
		if err != nil {
			return err
		}
		checked++
		var policy diag.Policy
		if found := deploy.Check(project.SelfContained(), policy); policy.Fails(found) {
			t.Errorf("%s: got %v, want no error", dir, found)
		}
		return nil
	})
	if err != nil || checked < 10 {
		t.Errorf("checked %d directories: %v", checked, err)
	}
}
