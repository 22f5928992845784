package upgrade

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A step is a row of "When you upgrade" in the changelog's section "Unreleased". It has either an excuse, or use and follow.
type step struct {
	feature string // how the row begins
	advice  string // the part of the row that follow relies on

	// setUp, if there is one, runs once under the last release.
	setUp func(*oldApplication)
	// use does what the application did before anybody read the step. It runs under both releases.
	use func(*oldApplication) outcome
	// symptom is in the outcome of use only after the upgrade.
	symptom string
	// follow takes the step, and checks that the feature works. For a step marked "first", it runs under both releases.
	follow func(*oldApplication)

	excuse string // why the application can't use the feature, and which test follows the advice instead
}

var steps = slices.Concat(timerSteps, migrationSteps, ledgerSteps, undoSteps, timeSteps, backupSteps, importSteps, clientSteps, trialSteps, convertSteps, consoleSteps)

// An outcome is what a user sees of a command or a node.
type outcome struct {
	text   string
	failed bool // the command has failed, or the node has refused to work or raised an alarm about it
}

// warning matches a command's warning. That of an import has only its code.
var warning = regexp.MustCompile(`(?m)warning:|\[[a-z-]+\]$`)

func (o outcome) isLoud() bool { return o.failed || warning.MatchString(o.text) }

// A row is a line of a table in the changelog.
type row string

func (r row) isFirst() bool  { return strings.Contains(string(r), "**first**") }
func (r row) isSilent() bool { return strings.Contains(string(r), "**silent**") }

func (r row) belongsTo(s step) bool { return strings.HasPrefix(string(r), "| "+s.feature) }

// changelogRows returns the steps for the next release.
func changelogRows(t *testing.T) (rows []row) {
	_, unreleased, _ := strings.Cut(nodetest.MustReadFile(t, nodetest.Root+"/CHANGELOG.md"), "\n## Unreleased\n")
	unreleased, _, _ = strings.Cut(unreleased, "\n## ")
	_, section, _ := strings.Cut(unreleased, "\n### When you upgrade\n")
	section, _, _ = strings.Cut(section, "\n### ")
	for line := range strings.SplitSeq(section, "\n") {
		if strings.HasPrefix(line, "| ") && line != "| if you use | then |" {
			rows = append(rows, row(line))
		}
	}
	return rows
}

// eachStep calls f for every step that has no excuse.
func eachStep(t *testing.T, f func(step, row)) {
	rows := changelogRows(t)
	for _, s := range steps {
		i := slices.IndexFunc(rows, func(r row) bool { return r.belongsTo(s) })
		if i < 0 {
			t.Fatalf("the changelog has no step for %q", s.feature)
		}
		if s.excuse == "" {
			t.Log("step:", s.feature)
			f(s, rows[i])
		}
	}
}

// The tests of the application follow each step of the changelog, or say why they can't.
func TestChangelogStepsAreFollowed(t *testing.T) {
	rows := changelogRows(t)
	for _, r := range rows {
		matching := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return !r.belongsTo(s) })
		if len(matching) != 1 {
			t.Errorf("the files steps_*_test.go have %d steps for this row, want one that follows it or has an excuse:\n%s", len(matching), r)
		} else if advice := matching[0].advice; !strings.Contains(string(r), advice) {
			t.Errorf("the tests follow the advice %q, which this row lacks:\n%s", advice, r)
		}
	}
	if len(steps) != len(rows) {
		t.Errorf("the tests have %d steps, and the changelog has %d", len(steps), len(rows))
	}
}

// An excuse names the tests that follow its advice, and those exist.
func TestExcusesNameTests(t *testing.T) {
	testName := regexp.MustCompile(`\bTest[A-Z]\w*`)
	for _, s := range steps {
		names := testName.FindAllString(s.excuse, -1)
		if s.excuse != "" && len(names) == 0 {
			t.Errorf("%s: the excuse names no test", s.feature)
		}
		for _, name := range names {
			search := exec.Command("git", "-C", nodetest.Root, "grep", "-qF", "func "+name+"(", "--", "*_test.go")
			if err := search.Run(); err != nil {
				t.Errorf("%s: can't find %s: %v", s.feature, name, err)
			}
		}
	}
}
