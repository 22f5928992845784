//go:build unix

package manual

import (
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
)

// TestReadme runs the commands in README.md exactly as written. make test stops before Python.
func TestReadme(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "README.md"); !t.Failed() && (steps < 10 || nodes != 1) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// The README shows the script that make run deploys.
func TestReadmeShowsTheExample(t *testing.T) {
	const file = "examples/seats/seats.lua"
	block := "```lua\n-- " + file + "\n" + nodetest.MustReadFile(t, "../../../../"+file) + "```\n"
	if !strings.Contains(nodetest.MustReadFile(t, "../../../../README.md"), block) {
		t.Errorf("README.md does not show %s as it is", file)
	}
}

// What a reader sees of the README's transcripts has no shell plumbing, and no output is left out.
func TestReadmeHasPlainTranscripts(t *testing.T) {
	visible := regexp.MustCompile(`(?s)<!--.*?-->`).ReplaceAllString(nodetest.MustReadFile(t, "../../../../README.md"), "")
	plumbing := regexp.MustCompile(`[<>|$]|\b(awk|sed)\b`)
	for _, s := range pagetest.ParsePage(visible) {
		if s.Command != "" && (plumbing.MatchString(s.Command) || strings.Contains(strings.Join(s.Want, "\n"), "...")) {
			t.Errorf("README.md shows %q with the output %q", s.Command, s.Want)
		}
	}
}

// A reader who follows docs/TUTORIAL.md literally sees the output that it shows. make test stops
// before Python.
func TestTutorial(t *testing.T) {
	t.Parallel()
	if steps, nodes := pagetest.RunDocument(t, "docs/TUTORIAL.md"); !t.Failed() && (steps < 20 || nodes != 6) {
		t.Errorf("%d steps and %d nodes: are the blocks not recognised?", steps, nodes)
	}
}

// TestLaterPage runs a job in a worker of each language, and a spec of two months of renewals.
func TestLaterPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/LATER.md", 15)
}

// TestMoneyPage repeats, declines, holds, refunds and undoes payments.
func TestMoneyPage(t *testing.T) {
	t.Parallel()
	runWithOneNode(t, "docs/MONEY.md", 15)
}
