package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The help, the man page that is made from it, and every package describe the product in the words
// of the README's first sentence.
func TestDescriptionsMatchReadme(t *testing.T) {
	find := func(file, pattern string) string {
		t.Helper()
		text, err := os.ReadFile("../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		if match == nil {
			t.Fatalf("%s has no description that matches %s", file, pattern)
		}
		return string(match[1])
	}
	lineBreak := regexp.MustCompile(`\s*\n(// )?`)
	want := lineBreak.ReplaceAllString(find("README.md", `(?m)^syncsh is an? ([^.]+)\.`), " ")

	const (
		firstParagraph = `(?s)^# syncsh\n\n(.*?)\n\n`
		packageComment = `^((?:// .*\n)+)`
	)
	root := newRoot()
	descriptions := map[string]string{"the man page's summary": root.Short, "syncsh --help": root.Long}
	for file, pattern := range map[string]string{
		".goreleaser.yaml":            `description: \|-\n(.*)`,
		"client/doc.go":               packageComment,
		"cmd/syncsh/main.go":          packageComment,
		"contrib/archive-readme.txt":  firstParagraph,
		"contrib/docker/Dockerfile":   `image\.description=(.*)`,
		"doc.go":                      packageComment,
		"sdk/python/METADATA":         `Summary: (.*)`,
		"sdk/python/README.md":        firstParagraph,
		"sdk/typescript/README.md":    firstParagraph,
		"sdk/typescript/package.json": `"description": (.*)`,
	} {
		descriptions[file] = find(file, pattern)
	}
	for where, got := range descriptions {
		if !strings.Contains(lineBreak.ReplaceAllString(got, " "), want) {
			t.Errorf("%s says %q, want it to contain %q", where, got, want)
		}
	}
}
