// Command tiered prints the arguments of go test that select the tests which depend on their tier:
//
//	go test $(go run ./internal/test/effort/tiered ./...)
//
// make suite runs only those, since make test has run the others in full. A test depends on its tier
// if it can reach package effort. That is decided from names alone, and errs towards running a test:
// using a type counts as calling all its methods, and tests of the same name are selected together.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Name, Dir              string
	GoFiles, TestGoFiles, XTestGoFiles []string
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func run(patterns []string) error {
	if effort.Quick() {
		return errors.New("the quick tier would skip these tests; set TEST_TIER=integration")
	}
	all, err := list(module + "/...")
	if err != nil {
		return err
	}
	tiered, err := tieredTests(all)
	if err != nil {
		return err
	}
	requested, err := list(patterns...)
	if err != nil {
		return err
	}
	var paths, tests []string
	for _, p := range requested {
		if names := tiered[p.ImportPath]; len(names) > 0 {
			paths = append(paths, p.ImportPath)
			tests = append(tests, names...)
		}
	}
	if len(tests) == 0 {
		return errors.New("no test of these packages depends on its tier")
	}
	slices.Sort(tests)
	fmt.Printf("-run ^(%s)$ %s\n", strings.Join(slices.Compact(tests), "|"), strings.Join(paths, " "))
	return nil
}

// list returns the packages that match the patterns, in that order.
func list(patterns ...string) ([]listedPackage, error) {
	args := []string{"list", "-find", "-json=ImportPath,Name,Dir,GoFiles,TestGoFiles,XTestGoFiles"}
	cmd := exec.Command("go", append(args, patterns...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var packages []listedPackage
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}
