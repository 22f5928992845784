package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// event is one line of "go test -json"; see "go doc test2json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// A report prints the events of a run as go test would, and counts what ran.
type report struct {
	out     io.Writer
	verbose bool

	running map[string]*packageRun
	passed  int
	failed  []string
	causes  map[string][]string              // the last messages of each test that failed
	skipped map[skipKind]map[string][]string // test names, by kind and message
	record  []string                         // a line for each test that has ended

	failedPackages map[string]*packageRun
}

// packageRun is the state of the tests of one package.
type packageRun struct {
	output    map[string][]string // lines of each unfinished test, and under "" those of the package
	partial   string              // an incomplete line; a benchmark prints its name before it runs
	parents   map[string]bool     // tests that have subtests
	passed    int                 // tests without subtests
	hasFailed map[string]bool     // for each test that has ended
	unsound   bool                // it has panicked, or reported a data race
	failed    bool                // a test has failed
	noMatch   bool                // -run matched no test in full
}

type skipKind int

const (
	ownTarget skipKind = iota
	otherReason
	missingTool
)

var skipHeadings = [...]string{
	ownTarget:   "skipped, because another target runs them:",
	otherReason: "skipped for other reasons:",
	missingTool: "skipped, because a tool is missing:",
}

var (
	namesTarget = regexp.MustCompile(`(^|: |by )make [a-z]`)
	namesTool   = regexp.MustCompile(`install|^needs |executable file not found`)

	logPrefix       = regexp.MustCompile(`^\s+\S+\.go:\d+: `)
	progressLine    = regexp.MustCompile(`^=== (RUN|PAUSE|CONT|NAME) `)
	benchmarkResult = regexp.MustCompile(`^Benchmark\S*\s+\d+\s`)
)

func classify(message string) skipKind {
	switch {
	case namesTarget.MatchString(message):
		return ownTarget
	case namesTool.MatchString(message):
		return missingTool
	}
	return otherReason
}

func newReport(out io.Writer, verbose bool) *report {
	return &report{
		out:            out,
		verbose:        verbose,
		running:        map[string]*packageRun{},
		causes:         map[string][]string{},
		skipped:        map[skipKind]map[string][]string{},
		failedPackages: map[string]*packageRun{},
	}
}

// read handles events until the end of the input. Lines that are not events are printed.
func (r *report) read(events io.Reader) error {
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		switch {
		case json.Unmarshal(line, &e) != nil:
			r.out.Write(line)
		case e.Package == "": // compiler output
			io.WriteString(r.out, e.Output)
		default:
			r.handle(e)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (r *report) handle(e event) {
	p := r.running[e.Package]
	if p == nil {
		p = &packageRun{output: map[string][]string{}, parents: map[string]bool{}, hasFailed: map[string]bool{}}
		r.running[e.Package] = p
	}
	switch e.Action {
	case "run":
		for name := path.Dir(e.Test); name != "." && name != "/"; name = path.Dir(name) {
			p.parents[name] = true
		}
	case "output":
		p.partial += e.Output
		if strings.HasSuffix(p.partial, "\n") {
			r.addLine(p, e.Test, p.partial)
			p.partial = ""
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(p, e)
		} else {
			r.endTest(p, e)
		}
	}
}

func (r *report) addLine(p *packageRun, test, line string) {
	if progressLine.MatchString(line) {
		return
	}
	if benchmarkResult.MatchString(line) {
		r.passed++
	}
	if test == "" && strings.Contains(line, "no tests to run") {
		p.noMatch = true
	}
	if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "WARNING: DATA RACE") {
		p.unsound = true
	}
	if r.verbose {
		io.WriteString(r.out, line)
	}
	p.output[test] = append(p.output[test], line)
}

func (r *report) endTest(p *packageRun, e event) {
	name := path.Base(e.Package) + "." + e.Test
	message := ""
	switch e.Action {
	case "pass":
		if !p.parents[e.Test] && !strings.HasPrefix(e.Test, "Benchmark") {
			p.passed++
		}
	case "fail":
		p.failed = true
		r.failed = append(r.failed, name)
		r.causes[name] = lastMessages(p.output[e.Test])
		r.print(p.output[e.Test])
	case "skip":
		message = skipMessage(p.output[e.Test])
		kind := classify(message)
		if r.skipped[kind] == nil {
			r.skipped[kind] = map[string][]string{}
		}
		r.skipped[kind][message] = append(r.skipped[kind][message], name)
	}
	p.hasFailed[e.Test] = p.hasFailed[e.Test] || e.Action == "fail" // with -count, a test ends several times
	r.record = append(r.record, fmt.Sprintf("%s\t%s\t%s\t%.2f\t%s", e.Action, e.Package, e.Test, e.Elapsed, message))
	delete(p.output, e.Test)
}

// skipMessage returns the first line of a test's last log entry, which t.Skip wrote.
func skipMessage(output []string) string {
	for _, line := range slices.Backward(output) {
		if prefix := logPrefix.FindString(line); prefix != "" {
			return strings.TrimSpace(line[len(prefix):])
		}
	}
	return "no reason given"
}

// lastMessages returns the first lines of a failed test's last log entries, which usually name the cause.
// It leaves out the logs of nodes, which follow the cause and would hide it at the end of a long run.
func lastMessages(output []string) (messages []string) {
	const messagesMax = 3
	for _, line := range output {
		prefix := logPrefix.FindString(line)
		if prefix != "" && !strings.HasPrefix(line[len(prefix):], "log of ") {
			messages = append(messages, strings.TrimSpace(line))
		}
	}
	return messages[max(len(messages)-messagesMax, 0):]
}

func (r *report) endPackage(p *packageRun, e event) {
	own := p.output[""]
	switch e.Action {
	case "pass":
		r.print(own[max(len(own)-1, 0):]) // the line that starts with "ok"
	case "fail":
		// After a panic or a timeout, the cause is in the output of a test that never ended.
		delete(p.output, "")
		for _, test := range slices.Sorted(maps.Keys(p.output)) {
			r.print(p.output[test])
		}
		r.print(own)
		r.failedPackages[e.Package] = p
		if !p.failed { // it didn't compile, or it crashed
			r.failed = append(r.failed, path.Base(e.Package))
		}
	}
	if !p.noMatch {
		r.passed += p.passed
	}
	delete(r.running, e.Package)
}

// print writes lines that were held back. In verbose mode they have been written already.
func (r *report) print(lines []string) {
	if !r.verbose {
		io.WriteString(r.out, strings.Join(lines, ""))
	}
}

func (r *report) listSkipped(kind skipKind) {
	tests := r.skipped[kind]
	if len(tests) > 0 {
		fmt.Fprintln(r.out, skipHeadings[kind])
	}
	for _, message := range slices.Sorted(maps.Keys(tests)) {
		fmt.Fprintf(r.out, "  %s (%s)\n", strings.Join(tests[message], ", "), message)
	}
}

func (r *report) listFailed() {
	if len(r.failed) > 0 {
		fmt.Fprintln(r.out, "failed:")
	}
	for _, name := range r.failed {
		fmt.Fprintf(r.out, "  %s\n", name)
		for _, message := range r.causes[name] {
			fmt.Fprintf(r.out, "    %.400s\n", message)
		}
	}
}

// finish prints the summary. It returns an error if the run checked too little to count as
// a success.
func (r *report) finish(toolsRequired bool) error {
	if r.passed == 0 { // the reasons explain why no test ran
		r.listSkipped(ownTarget)
	}
	r.listSkipped(otherReason)
	r.listSkipped(missingTool)
	r.listFailed()
	fmt.Fprintf(r.out, "%d passed, %d failed\n", r.passed, len(r.failed))
	switch {
	case toolsRequired && len(r.skipped[missingTool]) > 0:
		return errors.New("a tool is missing, and CI=true requires all of them")
	case r.passed == 0:
		return errors.New("no test ran")
	}
	return nil
}
