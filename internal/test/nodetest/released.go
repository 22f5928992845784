package nodetest

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// Root is the path from a suite's directory to the root of the checkout.
const Root = "../../../.."

var allReleases = flag.Bool("releases.all", false, "upgrade from the binary of every release")

var releaseHeading = regexp.MustCompile(`(?m)^## [0-9.]+ \(([0-9a-f]+)\)$`)

// releases returns the commits of the releases, from the last to the oldest.
func releases(t *testing.T) (commits []string) {
	for _, heading := range releaseHeading.FindAllStringSubmatch(MustReadFile(t, Root+"/CHANGELOG.md"), -1) {
		commits = append(commits, heading[1])
	}
	if len(commits) == 0 {
		t.Fatal("the changelog names no release")
	}
	return commits
}

// LastRelease returns the binary of the only release whose nodes and clients must work with this build's.
// The binary is in the root of its source tree.
func LastRelease(t *testing.T) string { return buildRelease(t, releases(t)[0]) }

// ReleasedBinaries is like LastRelease. For make release-check, it also returns the release before the last, and the
// first. With the flag -releases.all, it returns every release.
func ReleasedBinaries(t *testing.T) (binaries []string) {
	commits := releases(t)
	if !*allReleases {
		commits = []string{commits[0], commits[1], commits[len(commits)-1]}[:effort.Pick(1, 1, 3)]
	}
	for _, commit := range commits {
		binaries = append(binaries, buildRelease(t, commit))
	}
	return binaries
}

// buildRelease returns the binary of a commit. That takes minutes to compile, so it stays in the user's cache.
func buildRelease(t *testing.T, commit string) string {
	cache, err := os.UserCacheDir()
	NoError(t, err)
	tree := filepath.Join(cache, "syncsh-releases", commit)
	binary := filepath.Join(tree, "syncsh")
	if Exists(binary) {
		return binary
	}
	NoError(t, os.MkdirAll(filepath.Dir(tree), 0o755))
	building, err := os.MkdirTemp(filepath.Dir(tree), "building-")
	NoError(t, err)
	defer os.RemoveAll(building)
	RunIn(t, Root, "sh", "-c", `git archive "$0" | tar -x -C "$1"`, commit, building)
	RunIn(t, building, "env", "CGO_ENABLED=0", "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", "syncsh", "./cmd/syncsh")
	if err := os.Rename(building, tree); err != nil && !Exists(binary) { // another test may have been faster
		t.Fatal(err)
	}
	return binary
}
