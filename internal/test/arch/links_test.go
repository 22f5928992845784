package arch

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link     = regexp.MustCompile(`\]\(([^) ]+)\)`)
	pageName = regexp.MustCompile(`docs/(?:internals/|reference/)?[A-Za-z-]+\.md`)
	fileName = regexp.MustCompile("`([a-z0-9_]+/[a-z0-9_/.-]+\\.(?:go|md|lua|txt))`")
	fenced   = regexp.MustCompile("(?ms)^```.*?^```")
	notSlug  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks checks that every link in the Markdown files points to an existing file and heading. It
// also checks that the files named in the docs exist, as do the docs named in the code.
func TestLinks(t *testing.T) {
	dir, pages := moduleRoot(t), 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != dir && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "bin"):
			return filepath.SkipDir
		case d.IsDir() || (!strings.HasSuffix(path, ".md") && !strings.HasSuffix(path, ".go")):
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, name := range pageName.FindAllString(string(text), -1) {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("%s names %s, which is not there", path, name)
			}
		}
		// Skip objects.md: it is a fragment that becomes part of docs/reference/OBJECTS.md, and is checked
		// there.
		if strings.HasSuffix(path, ".md") && d.Name() != "objects.md" {
			pages++
			for _, problem := range brokenLinks(dir, path, string(text), os.ReadFile) {
				t.Errorf("%s: %s", path, problem)
			}
		}
		return nil
	})
	if err != nil || pages < 10 {
		t.Errorf("%d pages, %v", pages, err)
	}
}

var installedDir = flag.String("installed", "", "check the links of the installation in this directory")

// TestInstalledLinks checks that an installed manual links only to what is installed. TestInstall runs it.
func TestInstalledLinks(t *testing.T) {
	if *installedDir == "" {
		t.Skip("run by make integration ONLY=install")
	}
	pages := 0
	err := filepath.WalkDir(*installedDir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".md") {
			return err
		}
		pages++
		text, err := os.ReadFile(path)
		for _, problem := range missingTargets(path, string(text), os.ReadFile) {
			t.Errorf("%s: %s", path, problem)
		}
		return err
	})
	if err != nil || pages < 10 {
		t.Errorf("got %d pages and the error %v, want the whole manual", pages, err)
	}
}

// brokenLinks is like missingTargets, but also checks the source files that a page names.
func brokenLinks(dir, path, text string, read func(string) ([]byte, error)) []string {
	wrong := missingTargets(path, text, read)
	text = fenced.ReplaceAllString(text, "")
	for _, m := range fileName.FindAllStringSubmatch(text, -1) {
		if _, err := read(filepath.Join(dir, filepath.FromSlash(m[1]))); err != nil {
			wrong = append(wrong, m[1]+" is not there")
		}
	}
	return wrong
}

// missingTargets describes the links of a page that lead to no file or heading.
func missingTargets(path, text string, read func(string) ([]byte, error)) (wrong []string) {
	text = fenced.ReplaceAllString(text, "")
	for _, m := range link.FindAllStringSubmatch(text, -1) {
		target, heading, _ := strings.Cut(m[1], "#")
		if strings.Contains(target, "://") {
			continue
		}
		to, page := path, []byte(text)
		if target != "" {
			to = filepath.Join(filepath.Dir(path), filepath.FromSlash(target))
			var err error
			if page, err = read(to); os.IsNotExist(err) {
				wrong = append(wrong, m[1]+" is not there")
				continue
			}
		}
		if heading != "" && !headingAnchors(string(page))[heading] {
			wrong = append(wrong, fmt.Sprintf("%s has no heading #%s", filepath.Base(to), heading))
		}
	}
	return wrong
}

// TestArchitectureNames checks that the functions named in ARCHITECTURE.md and CONTRIBUTING.md exist.
func TestArchitectureNames(t *testing.T) {
	names := map[string]bool{}
	for _, file := range []string{"docs/internals/ARCHITECTURE.md", "CONTRIBUTING.md"} {
		page, err := os.ReadFile(filepath.Join(moduleRoot(t), file))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("`([A-Za-z]*[a-z][A-Z][A-Za-z]*)`").FindAllStringSubmatch(string(page), -1) {
			names[m[1]] = false
		}
	}
	err := filepath.WalkDir(moduleRoot(t), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		text, err := os.ReadFile(path)
		for name := range names {
			if !names[name] && bytes.Contains(text, []byte(name)) { // much faster than the expression
				names[name] = regexp.MustCompile(`\b` + name + `\b`).Match(text)
			}
		}
		return err
	})
	for name, found := range names {
		if !found {
			t.Errorf("ARCHITECTURE.md or CONTRIBUTING.md names %s, which is not there", name)
		}
	}
	if err != nil || len(names) < 5 {
		t.Errorf("%d names, %v", len(names), err)
	}
}

// headingAnchors returns the set of link anchors that a Markdown document defines. For example, the
// heading "Exit codes" defines the anchor "exit-codes".
func headingAnchors(markdown string) map[string]bool {
	anchors := map[string]bool{}
	for line := range strings.Lines(fenced.ReplaceAllString(markdown, "")) {
		if text := strings.TrimLeft(line, "#"); text != line && strings.HasPrefix(text, " ") {
			text = notSlug.ReplaceAllString(strings.ToLower(strings.TrimSpace(text)), "")
			anchors[strings.ReplaceAll(text, " ", "-")] = true
		}
	}
	return anchors
}

// TestLinkCheckDetectsBrokenLinks gives the link check broken links, to prove that it can fail.
func TestLinkCheckDetectsBrokenLinks(t *testing.T) {
	read := func(path string) ([]byte, error) {
		if path == "pages/B.md" || path == "a/b.go" {
			return []byte("# Exit codes, of `all`\n"), nil
		}
		return nil, os.ErrNotExist
	}
	for text, want := range map[string]int{
		"[b](B.md), [b](B.md#exit-codes-of-all), [web](https://x.y/z#a)": 0,
		"[c](C.md)":              1,
		"[b](B.md#codes)":        1,
		"## Here\n[x](#here)":    0,
		"## Here\n[x](#there)":   1,
		"`a/b.go` and `a/c.go`":  1,
		"```\n[c](C.md)\n```\nx": 0,
	} {
		if wrong := brokenLinks("", "pages/A.md", text, read); len(wrong) != want {
			t.Errorf("%s: %q", text, wrong)
		}
	}
}
