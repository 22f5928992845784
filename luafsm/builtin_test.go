package luafsm

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// Each built-in object in scripts/ has a transcript in testdata/library. A transcript consists of
// the following commands, each followed by its expected output:
//
//	> object:method(...)  Call a method.
//	# 5 seconds later     Advance the clock.
//	# events              List the events emitted since they were last listed.
//	# timers              Print the number of pending timers.
//
// A line that starts with "-- " is a comment. Each transcript runs on a new state machine, which is
// periodically snapshotted and restored. To write the actual output into the files, run
// "go test -run TestLibrary -update".

func TestLibrary(t *testing.T) {
	for _, s := range scripts.All() {
		name := strings.TrimSuffix(s.Name, ".lua")
		t.Run(name, func(t *testing.T) {
			file := filepath.Join("testdata", "library", name+".txt")
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := runTranscript(t, s, strings.Split(strings.TrimSuffix(string(b), "\n"), "\n"))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if got != string(b) {
				t.Errorf("%s: %s", file, firstDifference(got, string(b)))
			}
		})
	}
}

// linesPerRestore is the number of transcript lines between restores.
const linesPerRestore = 10

func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range w {
		if i >= len(g) || g[i] != w[i] {
			return fmt.Sprintf("line %d\n got %s\nwant %s", i+1, strings.Join(g[min(i, len(g)):min(i+3, len(g))], " | "), w[i])
		}
	}
	return fmt.Sprintf("%d lines more", len(g)-len(w))
}

// runTranscript deploys the script s and runs the commands in a transcript. It returns the
// transcript's text, with the actual output of each command in place of the expected output.
func runTranscript(t *testing.T, s command.Script, lines []string) string {
	d := &docRun{t: t, lines: lines}
	d.section()
	d.rig.mustDeploy(s.Name, s.Source)
	var out strings.Builder
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, "-- "):
			fmt.Fprintln(&out, line)
		case line == "# timers":
			fmt.Fprintf(&out, "%s\n%d\n", line, d.rig.timers())
		case isCommand(line):
			fmt.Fprintln(&out, line)
			for _, l := range d.command(i+1, line) {
				fmt.Fprintln(&out, l)
			}
			d.rig.tick()
			if i%linesPerRestore == 0 {
				d.rig.m = restored(t, d.rig.m)
			}
		}
	}
	for _, w := range d.failures {
		t.Error(w)
	}
	return out.String()
}

// tick fires all timers that are due. A leader fires timers by proposing command.Tick, so tick
// applies that command until no due timer is left.
func (r *rig) tick() {
	for {
		if due, ok := r.m.NextTimer(); !ok || due > r.clock {
			return
		}
		r.apply(command.AppendTick(nil))
	}
}

// timers returns the number of pending timers.
func (r *rig) timers() int { return r.m.store.Section(sectionTimers).Count(nil) / 2 }
