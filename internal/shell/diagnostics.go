package shell

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/shell/dialect"
)

// DefinitionOf returns the first line of a Lua function.
func DefinitionOf(fn *lua.LFunction) dialect.Position {
	return dialect.Position{File: fn.Proto.SourceName, Line: fn.Proto.LineDefined}
}

// CallerOf returns the line that the innermost Lua function is running. It looks past Go
// functions, such as pcall.
func CallerOf(l *lua.LState) dialect.Position {
	const levelsMax = 8
	for level := 1; level < levelsMax; level++ {
		if at := (dialect.Host{LState: l}).Position(level); at.Line > 0 {
			return at
		}
	}
	return dialect.Position{}
}

// A reporter passes on each diagnostic about client code once, unless the user has silenced it.
type reporter struct {
	collector diag.Collector
	show      func(diag.Diagnostic)
	shown     int // how many of the collector's diagnostics have been shown
	// sources maps each file to its code, if that code may have an ignore comment. The code keeps
	// its original line numbers, even if it arrived in several inputs.
	sources map[string]string
}

func (r *reporter) add(list ...diag.Diagnostic) {
	r.collector.Add(list...)
	for _, d := range r.collector.List()[r.shown:] {
		r.shown++
		r.show(d)
	}
}

// honour applies the "syncsh: ignore" comments of code that starts at the given line of a file.
func (r *reporter) honour(file string, line int, code string) {
	source := r.sources[file]
	if line <= 1 {
		source = ""
	}
	if strings.Contains(code, "syncsh:") {
		source += strings.Repeat("\n", max(line-1-strings.Count(source, "\n"), 0)) + code + "\n"
	}
	if source != r.sources[file] {
		r.sources[file] = source
		r.collector.Honour(file, source)
		r.collector.AddUnknownCodes(file)
		r.add()
	}
}

// forget clears the record of shown diagnostics, so that they can be shown again.
func (r *reporter) forget() {
	if r.shown == 0 {
		return
	}
	r.collector, r.shown = diag.Collector{Policy: r.collector.Policy}, 0
	for file, source := range r.sources {
		r.collector.Honour(file, source)
	}
}

func (s *Session) newReporter() *reporter {
	r := &reporter{collector: diag.Collector{Policy: s.conf.Policy}, show: s.conf.Report, sources: map[string]string{}}
	if r.show == nil {
		r.show = func(d diag.Diagnostic) { s.output.errorf("%s: %s\n", d.Level, d.Message()) }
	}
	return r
}

// Review prepares for running client code that starts at the given line of a file. It reads the
// code's comments, and reports the escapes that Lua 5.1 lacks. It must be called from a task.
func (s *Session) Review(file string, line int, code string) {
	s.reporter.honour(file, line, code)
	for _, f := range lint.EscapesIn(code) {
		s.Report(dialect.Position{File: file, Line: max(line, 1) + f.Line - 1}.Diagnostic(diag.UnknownEscape, "%s", f.Text).AsWarning())
	}
}

// Report reports a diagnostic, unless it is silenced or has been reported. It must be called from
// a task, or after Close.
func (s *Session) Report(d diag.Diagnostic) { s.reporter.add(d) }

// Ignores reports whether Config.Policy or a comment silences a code at a position. It must be
// called from a task.
func (s *Session) Ignores(code diag.Code, at dialect.Position) bool {
	return s.reporter.collector.Silences(at.Diagnostic(code, ""))
}

// warn reports a diagnostic at the line that called the running Go function.
func (s *Session) warn(l *lua.LState, code diag.Code, format string, args ...any) {
	s.Report(CallerOf(l).Diagnostic(code, format, args...))
}
