package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// TestEmbeddedFromAnotherModule builds examples/embedded in a separate Go module, as an application
// that embeds syncsh would be built. The program must not link the packages that only the CLI or S3
// backups need.
func TestEmbeddedFromAnotherModule(t *testing.T) {
	t.Parallel()
	checkout, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, file := range []string{"examples/embedded/main.go", "examples/embedded/visits.lua", "go.mod", "go.sum"} {
		nodetest.CopyFile(t, filepath.Join(checkout, file), filepath.Join(dir, filepath.Base(file)))
	}
	run := func(args ...string) string {
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	run("mod", "edit", "-module", "example.com/service")
	run("work", "init", ".", checkout) // unlike a replace directive, a workspace reuses the compiled packages
	run("build", "-buildvcs=false", "-ldflags=-w", "-o", "service", ".")
	for pkg := range strings.Lines(run("list", "-deps", ".")) {
		for _, unwanted := range []string{"cobra", "readline", "minio", "aws", "/s3", "/repl\n", "/shell\n"} {
			if strings.Contains(pkg, unwanted) {
				t.Errorf("it links %s", pkg)
			}
		}
	}
}
