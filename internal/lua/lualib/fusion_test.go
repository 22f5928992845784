package lualib

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// fusedLine matches arm64's fused instructions in the compiler's listing, and captures their source
// position.
var fusedLine = regexp.MustCompile(`\((?:[^()]*/)?(\w+\.go):(\d+)\)\s+F(?:N?MADD|N?MSUB)[DS]`)

// TestNoFusion compiles the package for arm64, and checks that fused multiply-add instructions
// appear only on lines that call math.FMA. Go may fuse x*y + z unless the product is wrapped in
// float64(), and results would then differ between architectures. This test detects a missing
// conversion even if TestGolden's results happen not to change.
func TestNoFusion(t *testing.T) {
	effort.Integration(t) // compiles the package for arm64
	effort.Rotate(t, 3)
	cmd := exec.Command("go", "build", "-json=false", "-gcflags=-S", ".")
	cmd.Env = append(os.Environ(), "GOARCH=arm64", "CGO_ENABLED=0")
	listing, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, listing)
	}
	sources := map[string][]string{}
	found := fusedLine.FindAllSubmatch(listing, -1)
	for _, m := range found {
		file := string(m[1])
		if sources[file] == nil {
			src, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			sources[file] = strings.Split(string(src), "\n")
		}
		n, _ := strconv.Atoi(string(m[2]))
		if line := sources[file][n-1]; !strings.Contains(line, "math.FMA(") {
			t.Errorf("%s:%d is fused on arm64: %s", file, n, strings.TrimSpace(line))
		}
	}
	if len(found) == 0 {
		t.Error("no instruction of math.FMA was found; the listing has changed its form")
	}
}
