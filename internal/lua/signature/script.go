package signature

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// A script holds the annotations of one source.
type script struct {
	name   string
	index  int      // in project.scripts
	code   []string // by line number, without comments
	runs   []*run
	groups map[int][]*run // by the line of code that they belong to
	// classAbove has the lines of code whose comments declare a class.
	classAbove map[int]bool
}

// A run is a sequence of comments on consecutive lines.
type run struct {
	annotations []annotation
	misses      []annotation
	// target is the line of code that the run ends on, or else the next one. It is 0 if no
	// code follows.
	target int
	// top is the first of the --- lines that lead up to target without interruption. Only
	// these lines describe a function to its clients.
	top int
}

func (r *run) attached(a *annotation) bool { return a.line >= r.top }

func (r *run) hasClass() bool {
	return slices.ContainsFunc(r.annotations, func(a annotation) bool { return a.tag == "class" })
}

// all returns the annotations and near misses, in order.
func (r *run) all() []annotation {
	list := slices.Concat(r.annotations, r.misses)
	slices.SortStableFunc(list, func(a, b annotation) int { return a.line - b.line })
	return list
}

// typeParameters returns the type parameters that the run's annotations declare, with their
// constraints.
func (r *run) typeParameters() map[string]Type {
	var declared map[string]Type
	for _, a := range r.annotations {
		for _, f := range a.generics {
			if declared == nil {
				declared = map[string]Type{}
			}
			declared[f.Name] = f.Type
		}
	}
	return declared
}

// A declaration is a @class with its fields, an @alias or an @enum.
type declaration struct {
	*annotation
	script  *script
	run     *run
	members []*annotation // @field
}

// A project is a set of scripts that are deployed together.
type project struct {
	scripts  []*script
	byName   map[string]*script
	declared map[string][]*declaration // in the order of scripts
	names    [][]string                // the names that each script declares
}

func readProject(sources []command.Script) *project { return Cache(nil).project(sources, false) }

func readScript(source command.Script) *script {
	code, comments := split(source.Source)
	s := &script{name: source.Name, code: code, groups: map[int][]*run{}, classAbove: map[int]bool{}}
	target := 0
	for len(comments) > 0 {
		n := 1
		for n < len(comments) && comments[n].line <= comments[n-1].line+1 && code[comments[n-1].line] == "" {
			n++
		}
		lines := comments[:n]
		comments = comments[n:]
		for target = max(target, lines[n-1].line); target < len(code) && code[target] == ""; {
			target++
		}
		r := &run{target: target % len(code), top: target}
		for _, c := range slices.Backward(lines) {
			if c.form == docForm && c.line == r.top-1 {
				r.top--
			}
		}
		r.annotations, _ = parseRun(lines)
		if r.hasClass() {
			s.classAbove[r.target] = true
		}
		for _, c := range lines {
			if a, ok := nearMiss(c); ok {
				r.misses = append(r.misses, a)
			}
		}
		if len(r.annotations)+len(r.misses) > 0 {
			s.runs, s.groups[r.target] = append(s.runs, r), append(s.groups[r.target], r)
		}
	}
	s.readEnums(source.Source)
	return s
}

// declare records the declarations in a run. Several projects may share the run, and all mark it alike.
func (p *project) declare(s *script, r *run) {
	var class *declaration // the class that a @field extends
	for i := range r.annotations {
		switch a := &r.annotations[i]; {
		case a.name != "":
			d := &declaration{annotation: a, script: s, run: r}
			p.declared[a.name], p.names[s.index] = append(p.declared[a.name], d), append(p.names[s.index], a.name)
			class = nil
			if a.tag == "class" {
				class = d
			}
		case a.tag != "field":
		case class != nil:
			class.members = append(class.members, a)
		case a.fault == nil:
			a.classless = true
			a.fault = &Fault{Line: a.line, Col: a.col, Text: "belongs to no class: it must follow ---@class without a blank line"}
		}
	}
}

// codeAt returns the code on a line, which need not exist.
func (s *script) codeAt(line int) string {
	if s == nil || line < 0 || line >= len(s.code) {
		return ""
	}
	return s.code[line]
}

// words returns the identifiers in a line of code, including those in strings.
func words(code string) []string {
	return strings.FieldsFunc(code, func(r rune) bool { return r >= 0x80 || !isNamePart(byte(r)) })
}

var literalCall = lazyregexp.New(`\b(require|object)\s*\(?\s*["']([^"']+)["']\s*(,\s*["'])?`)

// arguments returns the string literals that the script passes to a function, "require" or
// "object". It omits objects that take their methods from another.
func (s *script) arguments(function string) (list []string) {
	for _, code := range s.code {
		if !strings.Contains(code, function) {
			continue
		}
		for _, m := range literalCall.FindAllStringSubmatch(code, -1) {
			if m[1] == function && m[3] == "" {
				list = append(list, m[2])
			}
		}
	}
	return list
}
