package nodetest

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// makeDist writes the packages for this platform to dist/, once. It omits the compiler's profile, which takes minutes.
var makeDist = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("nice", "make", "-C", Root, "dist", "PGO=off", "TARGETS=linux_"+runtime.GOARCH).CombinedOutput()
})

// Artifact returns the path of the release file, built by "make dist", whose name matches the glob
// pattern. It fails the test unless exactly one file matches and has the right checksum.
func Artifact(t *testing.T, pattern string) string {
	t.Helper()
	if out, err := makeDist(); err != nil {
		t.Fatalf("make dist: %v\n%s", err, out)
	}
	dist, err := filepath.Abs(Root + "/dist")
	NoError(t, err)
	files, _ := filepath.Glob(filepath.Join(dist, pattern))
	if len(files) != 1 {
		t.Fatalf("%s matches %q, want one file", pattern, files)
	}
	line := fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(MustReadFile(t, files[0]))), filepath.Base(files[0]))
	if !strings.Contains(MustReadFile(t, filepath.Join(dist, "SHA256SUMS")), line) {
		t.Errorf("SHA256SUMS lacks %s", line)
	}
	return files[0]
}
