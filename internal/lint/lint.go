// Package lint checks scripts before they run, for "syncsh check" and for the leader's dry run of a
// deploy. It tracks names, self, objects, and the variables that are derived from them and never
// reassigned. It accepts any code that it cannot track.
//
// Correctness does not depend on this package. Replicas never run it, so improving it
// cannot change the state. Everything forbidden in replicated code also fails at load or
// run time. Mistakes that are not specific to replicated code are left to lua-language-server.
//
// An error refuses a deploy, so it is reserved for a line that fails when it runs. Each message has an
// example in TestErrorsFailWithoutTheLinter. In case the linter is wrong, "-- syncsh: ignore" silences
// any error but those of the compiler.
package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// Check reports the errors in scripts that are deployed together. If the scripts use
// an object that they do not define, Check calls known to ask whether the cluster already
// has it. The known function may be nil.
func Check(scripts []command.Script, known func(object string) bool) []luafsm.Finding {
	if known == nil {
		known = noObject
	}
	return findErrors(scripts, newWorld(known), scriptCache{})
}

// CheckPart is like Check, for scripts that may use any objects, because the cluster's are not known.
func CheckPart(scripts []command.Script) []luafsm.Finding {
	w := newWorld(noObject)
	w.open = true
	return findErrors(scripts, w, scriptCache{})
}

// A world holds what the checks of scripts that are deployed together share.
type world struct {
	known   func(object string) bool // the cluster's objects
	objects map[string]*checked      // those that the scripts define
	fields  map[string]bool          // field names that any script assigns
	// shown has the index words that a script uses or declares as the name of a field.
	shown map[string]bool
	// open is set if any name may be an object, as when a script computes the names of its objects.
	open bool
	// lacks returns the machine version that a library's function needs, or 0 if the cluster has that function.
	lacks func(function string) int
}

func newWorld(known func(object string) bool) *world {
	lacksNothing := func(string) int { return 0 }
	return &world{known: known, objects: map[string]*checked{}, fields: map[string]bool{}, shown: map[string]bool{}, lacks: lacksNothing}
}

// checkAll checks the scripts. It returns a checker for each one that parses, and the errors of the others.
func checkAll(scripts []command.Script, w *world, cache scriptCache) (all []*checker, unparsed []luafsm.Finding) {
	for _, s := range scripts {
		src, f := parse(s, cache)
		if f != nil {
			unparsed = append(unparsed, *f)
			continue
		}
		c := newChecker(src, w)
		c.collect()
		c.showAnnotatedFields(s.Source)
		all = append(all, c)
	}
	for _, c := range all {
		c.run()
	}
	return all, unparsed
}

func findErrors(scripts []command.Script, w *world, cache scriptCache) []luafsm.Finding {
	var comments diag.Collector
	for _, s := range scripts {
		comments.Honour(s.Name, s.Source)
	}
	all, out := checkAll(scripts, w, cache)
	for _, c := range all {
		findings := slices.DeleteFunc(c.findings, func(f luafsm.Finding) bool { return comments.Covers(diagnostic(diag.InvalidScript, f)) })
		if len(findings) == 0 { // Check also has the errors that only the compiler finds
			if f := c.src.Compile(); f != nil {
				findings = append(findings, *f)
			}
		}
		out = append(out, findings...)
	}
	slices.SortStableFunc(out, func(a, b luafsm.Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Col, b.Col))
	})
	return limited(slices.Compact(out), findingsMax)
}

func parse(s command.Script, cache scriptCache) (*luafsm.Source, *luafsm.Finding) {
	if why := luafsm.BadScriptName(s.Name); why != "" {
		return nil, &luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: "the script name " + why + "; rename the file"}
	}
	if src := cache.source(s); src != nil {
		return src, nil
	}
	src, f := luafsm.Parse(s) // again, for the error
	if f != nil {
		f.Text += luacode.VersionHint(s.Source, f.Line, f.Col)
		nameCharacter(f, s.Source)
	}
	return src, f
}

// nameCharacter makes a syntax error at a non-ASCII character name that character. The scanner
// sees only its first byte, and luafsm's messages are replicated results that must not change.
func nameCharacter(f *luafsm.Finding, source string) {
	lines := strings.Split(strings.TrimPrefix(source, "\ufeff"), "\n")
	if f.Line > len(lines) || f.Col > len(lines[f.Line-1]) {
		return
	}
	if r, size := utf8.DecodeRuneInString(lines[f.Line-1][f.Col-1:]); size > 1 {
		f.Text = strings.Replace(f.Text, "'\ufffd'", fmt.Sprintf("%#U; only strings and comments may contain non-ASCII characters", r), 1)
	}
}

type checker struct {
	*world
	src      *luafsm.Source
	fn       *checkedFunc
	vars     []*local // in scope, innermost last
	declared int
	assigned map[int]bool    // numbers of the variables that are reassigned
	tested   map[string]bool // field names that the script tests, so they may be nil
	probed   map[string]bool // the same for globals, such as "jit" or "table.new"
	pending  []pending
	calls    []helperCall
	effects  []helperCall                     // calls to emit, after and cancel
	refs     map[*checkedFunc]map[*local]bool // the local functions that each function refers to
	methods  []*checkedFunc
	helpers  []*checkedFunc // local functions, ordered by where they end
	findings []luafsm.Finding
	warnings []diag.Diagnostic
	requires []Require
	reaching []reference // uses of globals, and of the members of objects
	imports  []reference // uses of the fields of modules; the object is the module's script
	defined  []defined
	seen     map[nameOnLine]int // occurrences of each identifier per line, for finding columns
	dry      bool               // first pass: only collect definitions
	applied  ast.Expr           // the callee of the innermost call
	needed   ast.Expr           // the innermost expression whose use fails if it is nil
	looked   map[string]bool    // unavailable names that the script has tested for, keyed by their hint
	// blockMethods has the methods that the innermost block has defined so far.
	blockMethods map[methodOf]bool
	reader       *fieldReader // nil except within readFields
}

func newChecker(src *luafsm.Source, w *world) *checker {
	return &checker{
		world: w, src: src,
		tested: map[string]bool{}, probed: map[string]bool{}, assigned: map[int]bool{}, seen: map[nameOnLine]int{},
	}
}

func anyObject(string) bool { return true }
func noObject(string) bool  { return false }

func (c *checker) collect() {
	c.dry = true
	c.walk()
	c.dry = false
}

func (c *checker) walk() {
	c.fn = &checkedFunc{chunk: true}
	c.vars = nil
	c.declared = 0
	c.looked = map[string]bool{}
	clear(c.seen) // keeps its size, which every walk needs
	c.methods = nil
	c.helpers = nil
	c.refs = map[*checkedFunc]map[*local]bool{}
	c.block(c.src.Chunk)
}

func (c *checker) run() {
	c.walk()
	used := c.methodUse()
	c.checkHelpers(used)
	c.settle(used)
}

type nameOnLine struct {
	name string
	line int
}

// note counts an occurrence of an identifier, so that report can find its column.
func (c *checker) note(name string, line int) { c.seen[nameOnLine{name, line}]++ }
