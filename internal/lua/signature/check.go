package signature

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// A Fault is an error in an annotation.
type Fault struct {
	Script    string
	Line, Col int // one-based position in the script
	Text      string
}

func (f *Fault) Error() string { return fmt.Sprintf("%s:%d:%d: %s", f.Script, f.Line, f.Col, f.Text) }

// A Method is a function in a script. Despite the name, it may be a helper.
type Method struct {
	Name   string
	Script string
	Line   int                // of the word "function"; 0 if unknown
	Params []string           // without self
	Kind   command.MethodKind // 0 if clients can't call the function
	Strict bool               // it belongs to a strict object
}

// Check reports annotations that are malformed, misspelt or misplaced, use an undeclared
// type, or name a parameter that their function lacks. The scripts must define the functions.
func Check(scripts []command.Script, functions []Method) []Fault {
	c := &checker{resolver: newResolver(readProject(scripts))}
	overridden := newOverrides(c)
	byScript := map[string][]Method{}
	for _, f := range functions {
		byScript[f.Script] = append(byScript[f.Script], f)
	}
	isStrict := func(f Method) bool { return f.Strict }
	anyStrict := slices.ContainsFunc(functions, isStrict)
	exposed := c.exposedTypes(functions)
	for i, s := range c.scripts {
		from := len(c.faults)
		c.spare = max(from+faultsPerScriptMin-faultsMax, 0)
		own, private := byScript[s.name], map[string]bool{}
		hasMethods, strict := slices.ContainsFunc(own, func(f Method) bool { return f.Kind != 0 }), slices.ContainsFunc(own, isStrict)
		for _, r := range s.runs {
			c.run(s, r, func(string) bool { return true })
		}
		for _, f := range own {
			private[f.Name] = c.function(f).private || private[f.Name]
		}
		for _, r := range s.runs {
			c.hiddenFields(s, r, private, exposed)
			c.builtinNames(s, r)
			if strict || anyStrict && !hasMethods { // a module may declare a strict object's types
				c.tails(s, r)
				overridden.run(s, r)
			}
		}
		for _, at := range s.looseChoices {
			c.report(s, at, "this choice belongs to no type: it must follow its annotation without a blank line")
		}
		for _, at := range s.plainChoices {
			c.report(s, at, "this choice is ignored; start it with ---|, or with -- ---| to switch it off")
		}
		for _, at := range s.tableRows {
			c.report(s, at, "this choice is ignored, because a line that ends with | is read as a row of a table; remove the last |")
		}
		if strict {
			c.inlineTypes(s, scripts[i], own)
			c.paramsInBodies(s, own)
		}
		// Only loading a script shows for certain which functions are methods. That decides
		// for a strict object, so there is no need to guess.
		if hasMethods && !strict {
			c.strays(s, c.indexMethods(own), false)
		}
		slices.SortStableFunc(c.faults[from:], func(a, b Fault) int { return cmp.Or(a.Line-b.Line, a.Col-b.Col) })
	}
	return slices.CompactFunc(c.faults, func(a, b Fault) bool { return a.Script == b.Script && a.Line == b.Line && a.Col == b.Col })
}

// A checker finds the faults in annotations, both for Check and for strict objects.
type checker struct {
	*resolver
	strict bool // faults fail a deploy
	faults []Fault
	spare  int // faults that may be kept beyond faultsMax
	read   int // bytes of code and annotations examined for functions
}

// faultsMax limits the faults that a checker keeps.
const faultsMax = 1000

// faultsPerScriptMin is how many faults of each script Check keeps beyond that limit: enough to
// report the first, and that there are more.
const faultsPerScriptMin = 2

func (c *checker) report(s *script, at position, format string, args ...any) {
	if len(c.faults) < faultsMax+c.spare {
		text := fmt.Sprintf(format, args...)
		c.faults = append(c.faults, Fault{s.name, at.line, at.col, strings.ToValidUTF8(text[:min(len(text), 400)], "")})
	}
}

func (c *checker) reportFault(s *script, a *annotation) {
	c.report(s, position{a.fault.Line, a.fault.Col}, "@%s: %s", a.tag, a.fault.Text)
}

func (c *checker) reportTag(s *script, a *annotation) {
	advice := ""
	if tag := meant(a.tag); tag != "" {
		advice = "; did you mean @" + tag + "?"
	}
	c.report(s, a.position, "@%.64s: unknown annotation%s", a.tag, advice)
}

// foreignClassTags are what other documentation tools use for the fields and parents of a class, and
// to constrain a field.
var foreignClassTags = []string{
	"attr", "attribute", "augments", "extends", "fld", "implements", "inherits", "ivar", "member", "prop", "property", "tfield",
	"default", "format", "max", "maxItems", "maxLength", "maximum", "min", "minItems", "minLength", "minimum", "pattern", "range", "required",
}

func declares(tag string) bool { return tag == "class" || tag == "alias" || tag == "field" }

// run checks the annotations in a run that have, or resemble, a wanted tag.
func (c *checker) run(s *script, r *run, wanted func(tag string) bool) {
	parameters := r.typeParameters()
	hasClass := slices.ContainsFunc(r.annotations, func(a annotation) bool { return a.tag == "class" })
	for _, a := range r.all() {
		switch {
		case a.miss: // ordinary comments may use other tools' tags, except in a class
			if hasClass && declares(a.tag) {
				c.reportFault(s, &a)
			}
		case !slices.Contains(tags, a.tag):
			// A strict object has always been allowed the tags of other tools, so they get only a warning.
			isForeign := hasClass && !c.strict && wanted("field") && slices.Contains(foreignClassTags, a.tag)
			if tag := meant(a.tag); tag != "" && wanted(tag) || isForeign {
				c.reportTag(s, &a)
			}
		case wanted(a.tag):
			c.annotation(s, &a, parameters)
		}
	}
}

// annotation checks the syntax of an annotation and the names in it.
func (c *checker) annotation(s *script, a *annotation, parameters map[string]Type) {
	if a.fault != nil {
		c.reportFault(s, a)
	}
	for _, u := range a.used {
		if _, ok := parameters[u.name]; ok {
			continue
		}
		switch declared := len(c.declared[u.name]) > 0; {
		case c.strict && !declared:
			c.report(s, u.position, "@%s: unknown type '%s'; declare it in this script or in a module that it requires", a.tag, u.name)
		case !declared:
			c.report(s, u.position, "unknown type '%s'", u.name)
		case !c.strict && c.lookups <= lookupsMax && c.home(c.scopeOf(s), u.name) == nil:
			c.report(s, u.position, "type '%s' has different meanings in %s; declare it in this script or in a module that it requires", u.name, c.declarers(u.name))
		}
	}
}

// claims is what the annotations above a function say about its calls.
type claims struct {
	private bool
	params  []*annotation // by parameter; nil if it is not annotated
	run     *run          // the run that holds params
}

// function checks the comments between a function and the code before it.
func (c *checker) function(f Method) claims {
	s, found := c.byName[f.Script], claims{params: make([]*annotation, len(f.Params))}
	if s == nil || f.Line == 0 {
		return found
	}
	var overload *annotation
	enforced := c.strict && f.Kind != command.Local
	for _, r := range s.groups[f.Line] {
		parameters := r.typeParameters()
		for _, a := range r.all() {
			c.read += 8 + len(a.text) + len(f.Params)
			isParam := a.tag == "param" || a.tag == "vararg"
			switch {
			case hides(meant(a.tag)):
				found.private = c.private(s, r, &a, f) || found.private
			case c.strict && !enforced:
			case a.miss:
				if f.Kind != 0 && (isParam || a.tag == "return" && !c.strict) {
					c.reportFault(s, &a)
				}
			case !slices.Contains(tags, a.tag):
				if enforced && (r.attached(&a) || meant(a.tag) != "") {
					c.reportTag(s, &a)
				}
			case !r.attached(&a):
				if f.Kind != 0 && (isParam || a.tag == "return" && !c.strict) {
					c.reportDetached(s, &a)
				}
			case enforced && a.tag == "type":
				c.report(s, a.position, "@type: a strict object can't check it; write ---@param for each parameter")
			case a.tag == "overload":
				overload = &a
			default:
				if c.strict {
					c.annotation(s, &a, parameters)
				}
				if isParam && a.fault == nil {
					c.param(s, &a, f, found.params)
					found.run = r
				}
			}
		}
	}
	if enforced && overload != nil && slices.Contains(found.params, nil) {
		c.report(s, overload.position, "@overload: a strict object can't check it; write ---@param for each parameter")
	}
	for _, a := range found.params {
		c.secondParam(s, a, f, found.params)
	}
	return found
}

func (c *checker) reportDetached(s *script, a *annotation) {
	c.report(s, position{a.line, 1}, "@%s applies to nothing: it must be directly above the line with the method's 'function'", a.tag)
}

// private checks an annotation that asks to hide a function, and reports whether it does.
func (c *checker) private(s *script, r *run, a *annotation, f Method) bool {
	switch {
	case f.Kind == 0:
	case !hides(a.tag):
		c.reportTag(s, a)
	case f.Kind == command.Local:
		c.report(s, a.position, "@%s has no effect on a local method, which runs on the client; make %s a local function", a.tag, f.Name)
	case !f.Strict:
		c.report(s, a.position, "@%s has no effect: clients can call %s unless its object has {strict = true}", a.tag, f.Name)
	case a.tag != "private":
		c.report(s, a.position, "@%s has no effect: write ---@private to hide %s from clients", a.tag, f.Name)
	case a.miss:
		c.reportFault(s, a)
	case !r.attached(a):
		c.reportDetached(s, a)
	default:
		return true
	}
	return false
}

// param assigns a @param annotation to its parameter.
func (c *checker) param(s *script, a *annotation, f Method, params []*annotation) {
	name := a.fields[0].Name
	switch i := slices.Index(f.Params, name); {
	case i < 0 && name == "self":
		if !c.strict && slices.Contains([]Kind{Boolean, Number, Integer, String}, a.fields[0].Type.Kind) {
			c.report(s, a.nameAt, "@%s: self is the object, so this type is not checked; name a parameter", a.tag)
		}
	case i < 0 && c.strict:
		c.report(s, a.nameAt, "@%s: the method has no parameter '%s'", a.tag, name)
	case i < 0:
		c.report(s, a.nameAt, "the method has no parameter '%s'", name)
	case params[i] != nil:
		c.report(s, a.nameAt, "@%s: parameter '%s' is annotated twice", a.tag, name)
	default:
		params[i] = a
	}
}

// secondParam reports "@param x integer, y integer", where y is only part of a remark.
func (c *checker) secondParam(s *script, a *annotation, f Method, params []*annotation) {
	if a == nil {
		return
	}
	rest, ok := strings.CutPrefix(a.fields[0].Doc, ",")
	name := firstWord(trimSpace(rest))
	if !ok && !c.strict && len(a.tails) > 0 { // without the comma it is a guess, which must not fail a deploy
		name, ok = declaredParam(rest)
	}
	if i := slices.Index(f.Params, name); ok && i >= 0 && params[i] == nil {
		c.report(s, a.position, "@%s: parameter '%s' needs a ---@param line of its own", a.tag, f.Params[i])
	}
}

// declaredParam returns the name in a remark that reads like the rest of a @param line, as
// "y integer" and "..." do.
func declaredParam(remark string) (name string, ok bool) {
	parts := strings.Fields(remark)
	if len(parts) != 2 {
		return remark, remark == "..."
	}
	return strings.TrimSuffix(parts[0], "?"), looksLikeType(firstWord(parts[1]))
}

// functionName matches "function a.name(" and "name = function".
var functionName = regexp.MustCompile(`\bfunction\s+(?:[\w.]+[.:])?(\w+)\s*\(|(\w+)\s*=\s*function\b`)

// names reports whether a line of code gives a function a name.
func (c *checker) names(script string, line int, name string) bool {
	code := c.byName[script].codeAt(line)
	c.read += 8 * len(code) // a pattern is slower than the parser
	return slices.ContainsFunc(functionName.FindAllStringSubmatch(code, -1), func(m []string) bool { return m[1] == name || m[2] == name })
}

// declaresFunction matches the code that LuaLS reads as the declaration of a function.
var declaresFunction = regexp.MustCompile(`^(local\s+)?([\w.]+\s*=\s*)?function\b`)

// assignsField matches the code that LuaLS reads as the declaration of a field.
var assignsField = regexp.MustCompile(`^[\w.]+\s*=`)

// unfinishedHead matches code that ends between the word "function" and the parameters.
var unfinishedHead = regexp.MustCompile(`\bfunction\b[\w\s.:]*$`)

// paramsLine returns the later line that has the parameters of a function whose head is split
// after the given line, or -1.
func (s *script) paramsLine(line int) int {
	if !unfinishedHead.MatchString(s.codeAt(line)) {
		return -1
	}
	for line++; line < len(s.code); line++ {
		if strings.Contains(s.code[line], "(") {
			return line
		}
	}
	return -1
}

// A methodIndex is what strays needs to know of the methods. One serves several scripts.
type methodIndex struct {
	lines map[string][]int // of the methods' functions, by script
	names map[string]bool  // of the methods that annotations could be meant for
	// indirect has those of the names that the line of the function lacks, as when it is wrapped.
	indirect map[string]bool
}

func (c *checker) indexMethods(functions []Method) methodIndex {
	index := methodIndex{map[string][]int{}, map[string]bool{}, map[string]bool{}}
	for _, f := range functions {
		if f.Kind != 0 {
			index.lines[f.Script] = append(index.lines[f.Script], f.Line)
		}
		if f.Kind != 0 && f.Kind != command.Local && (f.Strict || !c.strict) {
			if index.names[f.Name] = true; !c.names(f.Script, f.Line, f.Name) {
				index.indirect[f.Name] = true
			}
		}
	}
	return index
}

// strays reports the @param and @private annotations that seem to be meant for a method, but
// stand above something else. Helper functions may have annotations of their own, and a module may
// mark its own fields and functions as private.
func (c *checker) strays(s *script, index methodIndex, isModule bool) {
	methods, indirect := index.names, index.indirect
	claimed, heads := map[int]bool{}, map[int]bool{}
	for _, line := range index.lines[s.name] {
		claimed[line] = true
		s.addHead(heads, line)
	}
	for _, r := range s.runs {
		if r.target != 0 && claimed[r.target] || r != s.groups[r.target][0] {
			continue
		}
		code := s.codeAt(r.target)
		names, isHelper := words(code), declaresFunction.MatchString(code)
		namesMethod := slices.ContainsFunc(names, func(name string) bool { return indirect[name] || methods[name] && !isHelper })
		namesMethod = namesMethod || claimed[s.paramsLine(r.target)]
		hasParams := slices.Contains(names, "function") || slices.Contains(names, "for")
		c.reportStrays(s, r.target, func(tag string, miss bool) bool {
			if hides(tag) && isModule {
				isOwnField := assignsField.MatchString(code) && !strings.HasPrefix(code, "self.")
				return namesMethod || !isHelper && !isOwnField
			}
			if hides(tag) {
				return !isHelper || len(indirect) > 0
			}
			return namesMethod || !hasParams && (!miss || s.followsCodeNearMethod(r, heads, claimed))
		})
	}
}

// paramListLinesMax limits the lines that are searched for the end of a list of parameters.
const paramListLinesMax = 256

// addHead adds the lines of the list of parameters that starts on a line.
func (s *script) addHead(heads map[int]bool, first int) {
	for line := first; line > 0 && line < min(len(s.code), first+paramListLinesMax) && !heads[line]; line++ {
		heads[line] = true
		if strings.Contains(s.code[line], ")") {
			break
		}
	}
}

// followsCodeNearMethod reports whether a run ends with a near miss after code, on a line that is in
// heads or directly above one in methods.
func (s *script) followsCodeNearMethod(r *run, heads, methods map[int]bool) bool {
	afterCode := slices.ContainsFunc(r.misses, func(a annotation) bool { return a.line == r.target })
	return afterCode && (heads[r.target] || methods[r.target+1])
}

// reportStrays reports those @param and @private annotations above a line, including their
// near misses, for which wrong returns true.
func (c *checker) reportStrays(s *script, line int, wrong func(tag string, miss bool) bool) {
	for _, r := range s.groups[line] {
		for _, a := range r.all() {
			c.read += 8
			if tag := meant(a.tag); (hides(tag) || tag == "param" || tag == "vararg") && wrong(tag, a.miss) {
				c.reportDetached(s, &a)
			}
		}
	}
}
