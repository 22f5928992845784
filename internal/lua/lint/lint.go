// Package lint finds likely mistakes in scripts before they run. It is used by "syncsh
// check", by the leader's dry run of a deploy, and by editors. It tracks names, self,
// objects, and the variables that are derived from them and never reassigned. It accepts
// any code that it cannot track.
//
// Correctness does not depend on this package. Replicas never run it, so improving it
// cannot change the state. Everything forbidden in replicated code also fails at load or
// run time.
package lint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/textfile"
	"github.com/syncsh/syncsh/luafsm"
)

// Check reports likely mistakes in scripts that are deployed together. If the scripts use
// an object that they do not define, Check calls known to ask whether the cluster already
// has it. The known function may be nil.
func Check(scripts []command.Script, known func(object string) bool) (out []luafsm.Finding) {
	if known == nil {
		known = noObject
	}
	found := findErrors(scripts, known, true, scriptCache{})
	isUnknown := func(f luafsm.Finding) bool { return strings.HasPrefix(f.Text, "unknown name ") }
	if slices.ContainsFunc(found, isUnknown) { // it may be in a helper or a method of another form that only clients run
		confirmed := map[luafsm.Finding]bool{}
		for _, f := range findErrors(scripts, known, false, scriptCache{}) {
			confirmed[withoutText(f)] = true
		}
		found = slices.DeleteFunc(found, func(f luafsm.Finding) bool { return isUnknown(f) && !confirmed[withoutText(f)] })
	}
	return limited(found, findingsMax)
}

// acceptedErrors returns what Check would report if all methods and helpers were defined in the usual form, and
// no built-in name were made local.
func acceptedErrors(scripts []command.Script, cache scriptCache) []luafsm.Finding {
	mayBeObject := func(name string) bool { return missing(name) == "" }
	found := findErrors(scripts, mayBeObject, false, cache)
	if len(found) == 0 {
		return nil
	}
	rejected := map[luafsm.Finding]bool{}
	for _, f := range findErrors(scripts, mayBeObject, true, scriptCache{}) {
		rejected[withoutText(f)] = true
	}
	return limited(slices.DeleteFunc(found, func(f luafsm.Finding) bool { return rejected[withoutText(f)] }), findingsMax)
}

func withoutText(f luafsm.Finding) luafsm.Finding {
	f.Text = ""
	return f
}

func findErrors(scripts []command.Script, known func(object string) bool, usualFormOnly bool, cache scriptCache) (out []luafsm.Finding) {
	var all []*checker
	objects, fields := map[string]*checked{}, map[string]bool{}
	for _, s := range scripts {
		src, f := parse(s, cache)
		if f != nil {
			out = append(out, *f)
			continue
		}
		c := newChecker(src, objects, known)
		c.fields, c.usualFormOnly = fields, usualFormOnly
		c.collect()
		all = append(all, c)
	}
	for _, c := range all {
		if !usualFormOnly {
			c.followHelpers()
		}
		c.run()
		if usualFormOnly && len(c.findings) == 0 { // Check also has the errors that only the compiler finds
			if f := c.src.Compile(); f != nil {
				c.findings = append(c.findings, *f)
			}
		}
		out = append(out, c.findings...)
	}
	slices.SortStableFunc(out, func(a, b luafsm.Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Col, b.Col))
	})
	return slices.Compact(out)
}

func parse(s command.Script, cache scriptCache) (*luafsm.Source, *luafsm.Finding) {
	if why := luafsm.BadScriptName(s.Name); why != "" {
		return nil, &luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: "the script name " + why + "; rename the file"}
	}
	if _, err := textfile.Clean([]byte(s.Source)); err != nil {
		return nil, &luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: err.Error()}
	}
	if src := cache.source(s); src != nil {
		return src, nil
	}
	src, f := luafsm.Parse(s) // again, for the error
	if f != nil {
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

// A pending finding is reported only if its function runs in the state machine.
type pending struct {
	fn *checkedFunc
	f  luafsm.Finding
	// These flags select where the finding applies:
	//
	//   - loading: the finding does not apply in functions that run only at load time.
	//   - client: it also applies in client code.
	//   - runs: it applies only in the top-level chunk and in functions that a method uses.
	loading, client, runs bool

	unknown string // the name that the finding calls unknown, if any
}

type checker struct {
	src        *luafsm.Source
	objects    map[string]*checked
	known      func(object string) bool
	fn         *checkedFunc
	vars       []*local // in scope, innermost last
	declared   int
	assigned   map[int]bool    // numbers of the variables that are reassigned
	replaced   map[int]bool    // those of them that get more than a default
	fields     map[string]bool // field names that any script assigns
	globals    map[string]bool // global names that this script assigns
	taken      []reference     // the methods that are taken from a definition, as in Stock.query.left
	sets       fieldSets
	cleared    map[string]bool // the keys that are set to nil in any table, except by migrate
	pending    []pending
	calls      []helperCall
	effects    []helperCall                     // calls to emit, after and cancel
	changes    []helperCall                     // assignments to an object's state outside any method
	timers     []reference                      // the methods that other methods pass to after
	refs       map[*checkedFunc]map[*local]bool // the local functions that each function refers to
	methods    []*checkedFunc
	helpers    []*checkedFunc // local functions, ordered by where they end
	findings   []luafsm.Finding
	ignored    []luafsm.Finding           // the warnings for Arguments
	lostValues []luafsm.Finding           // those of them that LostChanges reports too
	callees    map[callee]defined         // for Arguments: the methods of all the scripts
	notLists   func(object string) string // for Arguments; see NotAList
	signatures *signature.Lazy            // of callees
	made       []madeCall                 // for Arguments: the calls of those methods
	asyncCalls []asyncCall                // for Arguments
	forwards   []forward
	topReads   []topAccess
	topWrites  []topAccess
	requires   []Require
	reaching   []reference // uses of globals, and of the members of objects
	untracked  []reference // method calls on values that may be any object
	defined    []defined
	library    map[*ast.FuncCallExpr]string // the built-in function that each call seems to call
	owners     map[ast.Expr]string          // the object whose methods an expression has
	bodies     map[ast.Expr]*checkedFunc    // the function that a function expression or a helper's name denotes
	forClients []pending                    // a module's uses of client-only globals
	lacking    []pending                    // calls of functions that client code lacks
	seen       map[nameOnLine]int           // occurrences of each identifier per line, for finding columns
	dry        bool                         // first pass: only collect definitions
	applied    ast.Expr                     // the callee of the innermost call
	accessed   *ast.AttrGetExpr             // the innermost field access
	looked     map[string]bool              // unavailable names that the script has tested for, keyed by their hint

	// asMethod has the method that each function becomes, in whatever form.
	asMethod map[*ast.FunctionExpr]defined
	// usualFormOnly limits that to "function X.kind:m()". It is set for Check, which has always
	// accepted the bodies of other methods.
	usualFormOnly bool

	assignedHelpers assignedHelpers
	helperUses      map[*ast.FunctionExpr]helperUse // nil without followHelpers
	functionFields  map[string]bool                 // see mayHoldFunction
	moduleSets      map[string]bool                 // the fields that the script may set in the table that it returns

	tightCommas map[int]bool // by line; see hasTightComma

	isRemote func(object, method string) bool // nil except in LostChanges
}

func newChecker(src *luafsm.Source, objects map[string]*checked, known func(object string) bool) *checker {
	return &checker{
		src: src, objects: objects, known: known,
		fields: map[string]bool{}, assigned: map[int]bool{}, seen: map[nameOnLine]int{}, asMethod: map[*ast.FunctionExpr]defined{},
	}
}

func anyObject(string) bool { return true }
func noObject(string) bool  { return false }

func (c *checker) collect() {
	c.replaced, c.sets = map[int]bool{}, fieldSets{}
	c.cleared, c.functionFields, c.moduleSets = map[string]bool{}, map[string]bool{}, map[string]bool{}
	c.library, c.owners, c.globals = map[*ast.FuncCallExpr]string{}, map[ast.Expr]string{}, map[string]bool{}
	c.assignedHelpers = assignedHelpers{values: map[helperPlace][]ast.Expr{}, places: map[ast.Expr]helperPlace{}, targets: map[ast.Expr]bool{}}
	c.dry = true
	c.walk()
	c.dry = false
	maps.DeleteFunc(c.library, func(e *ast.FuncCallExpr, _ string) bool { return c.fields[e.Method] }) // the script has such a method
}

func (c *checker) walk() {
	c.fn = &checkedFunc{chunk: true}
	c.vars, c.declared, c.looked = nil, 0, map[string]bool{}
	clear(c.seen) // keeps its size, which every walk needs
	c.methods, c.helpers, c.refs = nil, nil, map[*checkedFunc]map[*local]bool{}
	c.bodies, c.forClients = map[ast.Expr]*checkedFunc{}, nil
	c.assignedHelpers.named = map[helperPlace]*local{}
	c.block(c.src.Chunk)
}

func (c *checker) run() {
	c.walk()
	used := c.methodUse()
	c.checkHelpers(used)
	client, chunk := c.clientOnly(), c.chunkOnly()
	for _, p := range c.pending {
		if (!client[p.fn] || p.client) && !(p.loading && p.fn.runsAtLoad(chunk)) && !(p.runs && !p.fn.chunk && used[p.fn] == nil) {
			c.findings = append(c.findings, p.f)
		}
	}
}

// report adds a finding at the last occurrence of name that note recorded on the line.
func (c *checker) report(name string, line int, format string, args ...any) {
	if !c.dry {
		f := c.spot(name, line)
		f.Text = fmt.Sprintf(format, args...)
		if c.fn.inHelper() {
			f.Text += " (" + c.fn.within().title() + " uses this function)"
		}
		c.pending = append(c.pending, pending{fn: c.fn, f: f})
	}
}

// reportAtClients is like report, for a finding that also applies to client code.
func (c *checker) reportAtClients(name string, line int, format string, args ...any) {
	c.report(name, line, format, args...)
	if !c.dry {
		c.pending[len(c.pending)-1].client = true
	}
}

type nameOnLine struct {
	name string
	line int
}

// note counts an occurrence of an identifier, so that report can find its column.
func (c *checker) note(name string, line int) { c.seen[nameOnLine{name, line}]++ }
