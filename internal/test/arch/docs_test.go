package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestPackagesHaveComments checks that go doc has something to show for every package.
func TestPackagesHaveComments(t *testing.T) {
	documented := map[string]bool{}
	for _, s := range sources(t) {
		text, err := os.ReadFile(filepath.Join(moduleRoot(t), s.name))
		if err != nil {
			t.Fatal(err)
		}
		documented[s.pkg] = documented[s.pkg] || packageComment.Match(text)
	}
	for pkg, ok := range documented {
		if !ok {
			t.Errorf("%s has no package comment", pkg)
		}
	}
}

var (
	packageComment    = regexp.MustCompile(`(?m)^// (Package|Command) .*\n(//.*\n)*package `)
	directRequirement = regexp.MustCompile(`(?m)^(?:require |\t)(\S+) v\S+$`)
	modulePath        = regexp.MustCompile("`([a-z.]+\\.[a-z]+/[^`]+)`")
)

// TestDependenciesAreListed checks that the Dependencies section of docs/internals/ARCHITECTURE.md lists
// exactly the modules that go.mod requires directly.
func TestDependenciesAreListed(t *testing.T) {
	findAll := func(re *regexp.Regexp, file, startMarker string) (all []string) {
		b, err := os.ReadFile(filepath.Join(moduleRoot(t), file))
		if err != nil {
			t.Fatal(err)
		}
		_, text, _ := strings.Cut(string(b), startMarker)
		for _, m := range re.FindAllStringSubmatch(text, -1) {
			all = append(all, m[1])
		}
		slices.Sort(all)
		return all
	}
	required := findAll(directRequirement, "go.mod", "\n")
	listed := findAll(modulePath, "docs/internals/ARCHITECTURE.md", "\n## Dependencies\n")
	if len(required) == 0 || !slices.Equal(required, listed) {
		t.Errorf("go.mod requires\n\t%v\ndocs/internals/ARCHITECTURE.md lists\n\t%v", required, listed)
	}
}
