package upgrade

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const (
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"
	module  = "github.com/syncsh/syncsh"
	// apiBreaks has the lines of apidiff's report that the changelog announces. Recording a release empties it.
	apiBreaks = "../../release/testdata/api-breaks"
)

// publicAPI matches the lines of apidiff's report that concern the public API. The root package's names have no prefix.
var publicAPI = regexp.MustCompile(`^- (\(?\*?[A-Z]|\./client\.|\./contrib/s3\.|\./persist\.(\(\*)?History\b|package ` +
	regexp.QuoteMeta(module) + `(/client|/contrib/s3)?:)`)

// A Go program that compiles with the last release compiles with this build.
func TestPublicAPIOfRelease(t *testing.T) {
	effort.Release(t) // apidiff is slow to compile, and type-checks both trees
	t.Parallel()
	old := filepath.Join(t.TempDir(), "old.api")
	nodetest.CommandOutput(t, filepath.Dir(nodetest.LastRelease(t)), nil, "nice", "go", "run", apidiff, "-m", "-w", old, module)
	report := nodetest.CommandOutput(t, nodetest.Root, nil, "nice", "go", "run", apidiff, "-m", "-incompatible", old, module)
	announced := strings.Split(nodetest.MustReadFile(t, apiBreaks), "\n")
	for line := range strings.SplitSeq(report, "\n") {
		if publicAPI.MatchString(line) && !slices.Contains(announced, line) {
			t.Errorf("incompatible with the last release, and not in %s:\n%s", apiBreaks, line)
		}
	}
}
