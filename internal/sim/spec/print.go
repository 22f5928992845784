package spec

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell"
)

// Lines prints the results of one file: a single line if no test failed, and otherwise the
// failures. Skips, warnings and the errors of timers are always shown.
func (c *Config) Lines(tests []Result) {
	n, file := count(tests), tests[0]
	if n.Failed == 0 && n.Passed > 0 && !c.Verbose {
		fmt.Fprintf(c.Out, "ok    %s: %s%s%s\n", file.File, tty.Count(n.Passed, "test"), n.skipped(), builtIn(file))
	}
	warned := map[string]bool{}
	for _, t := range tests {
		switch {
		case !t.Passed:
			c.failure(t)
		case t.Skipped != "":
			fmt.Fprintf(c.Out, "skip  %s: %s: %s\n", t.File, t.Test, t.Skipped)
		case c.Verbose:
			fmt.Fprintf(c.Out, "ok    %s: %s (%.3f s of virtual time at most)\n", t.File, t.Test, t.Seconds)
			c.printed(t)
		}
		if t.Passed && t.Skipped == "" && t.SkippedSeeds > 0 {
			fmt.Fprintf(c.Out, "      %s: %d of %d seeds skipped\n", t.Test, t.SkippedSeeds, t.SkippedSeeds+t.Seeds)
		}
		if t.Timer != "" && !strings.Contains(t.Output, t.Timer) {
			fmt.Fprintf(c.Out, "      %s: %s\n", t.Test, t.Timer)
		}
		for _, text := range t.Warnings {
			if !warned[text] { // every test runs the spec's top level
				warned[text] = true
				fmt.Fprintf(c.Out, "warn  %s\n", text)
			}
		}
	}
	if len(file.BuiltIn) > 0 && c.Verbose {
		fmt.Fprintf(c.Out, "      %s%s\n", file.File, builtIn(file))
	}
}

func builtIn(t Result) string {
	if len(t.BuiltIn) == 0 {
		return ""
	}
	return " (with built-in " + strings.Join(t.BuiltIn, ", ") + ")"
}

func (n Counts) skipped() string {
	if n.Skipped == 0 {
		return ""
	}
	return fmt.Sprintf(", %d skipped", n.Skipped)
}

// oneLine joins the lines of a message, in which a list may be indented below its heading.
var oneLine = strings.NewReplacer(":\n  ", ": ", "\n  ", "; ", "\n", "; ")

func (c *Config) failure(t Result) {
	fmt.Fprintf(c.Out, "FAIL  %s: %s (seed %d): %s\n", t.Place, t.Test, *t.Seed, oneLine.Replace(t.Message))
	if t.Code != "" {
		fmt.Fprintf(c.Out, "      | %s\n", t.Code)
	}
	for frame := range strings.Lines(t.Traceback) {
		fmt.Fprintf(c.Out, "      %s\n", strings.TrimRight(frame, "\n"))
	}
	if len(t.BuiltIn) > 0 {
		fmt.Fprintf(c.Out, "      the project has no script for %s, so the built-in one was used\n", strings.Join(t.BuiltIn, ", "))
	}
	if advice := shell.Advice(t.Message, t.Code); advice != "" {
		fmt.Fprintf(c.Out, "      %s\n", advice)
	}
	for _, line := range t.story {
		fmt.Fprintf(c.Out, "      %s\n", line)
	}
	c.printed(t)
	fmt.Fprintf(c.Out, "      replay: %s\n", t.Replay)
}

// printed prints a test's output, including that of replicated code.
func (c *Config) printed(t Result) {
	if t.Output != "" {
		fmt.Fprintf(c.Out, "      output:\n")
		for line := range strings.Lines(t.Output) {
			fmt.Fprintf(c.Out, "        %s\n", strings.TrimRight(line, "\n"))
		}
	}
}

// Summary prints what was left out, and the totals.
func (c *Config) Summary(r *Report) {
	for _, d := range r.Diagnostics {
		fmt.Fprintf(c.Out, "warn  %s\n", d.Message())
	}
	with := fmt.Sprintf("seeds 0 to %d", c.Seeds)
	if c.One {
		with = fmt.Sprintf("seed %d", c.Seed)
	}
	n := r.Counts
	if n.Failed > 0 {
		fmt.Fprintf(c.Out, "%d of %s failed%s, %s\n", n.Failed, tty.Count(len(r.Tests), "test"), n.skipped(), with)
		return
	}
	if r.Problem != "" {
		fmt.Fprintf(c.Out, "FAIL  %s\n", r.Problem)
		return
	}
	fmt.Fprintf(c.Out, "%s passed%s, %s\n", tty.Count(n.Passed, "test"), n.skipped(), with)
	if c.Verbose {
		fmt.Fprintf(c.Out, "injected faults: %v\n", r.Faults)
	}
}
