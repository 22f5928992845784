package lint

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Annotations reports problems in the scripts' annotations, which editors and typed clients
// use. Only a strict object's annotations can fail a deploy.
func Annotations(scripts []command.Script) []luafsm.Finding {
	all, parsed := definitions(scripts, scriptCache{})
	return annotations(all, parsed, nil)
}

// annotations checks the annotations of the definitions, and of the added methods.
func annotations(all []defined, scripts []command.Script, added []signature.Method) (out []luafsm.Finding) {
	methods := slices.Clone(added)
	for _, d := range all {
		if d.object == nil && !d.colon {
			continue
		}
		m := signature.Method{Name: d.name, Script: d.src.Name}
		if d.fn != nil {
			m.Line, m.Params = d.fn.Line(), d.params()
		}
		if d.object != nil && !d.special() {
			m.Kind, m.Strict = d.kind, d.object.has("strict")
		}
		methods = append(methods, m)
	}
	for _, f := range signature.Check(scripts, methods) {
		out = append(out, luafsm.Finding{File: f.Script, Line: f.Line, Col: f.Col, Text: f.Text})
	}
	return limited(out, findingsMax)
}

// Unchecked returns a note for each strict object whose local methods annotate their parameters.
// That is no mistake, since help and editors show the types, but nothing enforces them. It also names the
// methods whose bodies are not checked.
func Unchecked(scripts []command.Script) []string {
	all, _ := definitions(scripts, scriptCache{})
	return uncheckedMethods(all)
}

func uncheckedMethods(all []defined) (notes []string) {
	methods := map[string][]string{}
	for _, d := range all {
		if d.object != nil && d.object.has("strict") && d.kind == command.Local && !d.special() && d.fn != nil && looksCheckable(d.src.Doc(d.fn.Line())) {
			methods[d.object.name] = append(methods[d.object.name], d.name)
		}
	}
	for _, object := range slices.Sorted(maps.Keys(methods)) {
		notes = append(notes, object+": strict does not check the arguments of local methods: "+strings.Join(methods[object], ", "))
	}
	return append(notes, uncheckedBodies(all)...)
}

// looksCheckable reports whether a method's comment annotates parameters that could be sent to a node.
// A method that takes a function is evidently meant for the client.
func looksCheckable(doc string) bool {
	return strings.Contains(doc, "@param") && !functionParam.MatchString(doc)
}

var functionParam = regexp.MustCompile(`@param\s+\S+\s+fun(ction)?\b`)

// decorator matches a comment that looks as if it set an option or a method's kind. In LuaLS,
// "@version 5.1" is about Lua's version.
var decorator = regexp.MustCompile(`^\s*--+\s*@(?:(strict|stepwise|replicated|query)(?:_sync)?\b|(version)[\s=(]+(\d+)\)?\s*$)`)

// decoratorsMax limits the decorators that are examined in one script, since each takes a search.
const decoratorsMax = 500

// decorators reports such comments, unless the code does what they say.
func decorators(scripts []command.Script, cache scriptCache) (out []luafsm.Finding) {
	for _, s := range scripts {
		examined := 0
		for i, line := range strings.Split(strings.TrimPrefix(s.Source, "\ufeff"), "\n") {
			m := decorator.FindStringSubmatch(line)
			if m == nil || m[3] == "1" || cache.walked(s) == nil {
				continue
			}
			if examined++; examined > decoratorsMax {
				out = append(out, luafsm.Finding{File: s.Name, Line: i + 1, Col: 1, Text: "comments like this one have no effect, and later ones are not checked"})
				break
			}
			tag := m[1] + m[2]
			if code := cache.walked(s).insteadOf(tag, cmp.Or(m[3], "true"), i+1); code != "" {
				out = append(out, luafsm.Finding{File: s.Name, Line: i + 1, Col: strings.IndexByte(line, '@') + 1, Text: "@" + tag + " has no effect; write " + code})
			}
		}
	}
	return limited(out, findingsMax)
}

// insteadOf returns the code that does what the decorator on a line says, or "" if the script has it.
func (c *checker) insteadOf(tag, value string, line int) string {
	if tag == "replicated" || tag == "query" {
		next := slices.IndexFunc(c.defined, func(d defined) bool { return d.value.Line() > line })
		if next < 0 {
			return ""
		}
		if d := c.defined[next]; d.object != nil && !d.special() && d.kind.String() != tag {
			return "function " + d.variable + "." + tag + ":" + d.name + "(...)"
		}
		return ""
	}
	o := c.objectAt(line)
	switch {
	case o == nil && tag == "version": // a module may state its own version
		return ""
	case o != nil && o.has(tag):
		if n, literal := o.options[tag].(*ast.NumberExpr); !literal || n.Value == value {
			return ""
		}
	}
	return `object("name", {` + tag + " = " + value + "})"
}

// objectAt returns the object that a comment on a line is about: the one whose definition or method
// comes next, or else the last. It returns nil if the script defines none.
func (c *checker) objectAt(line int) (found *checked) {
	byLine := map[int]*checked{}
	for _, name := range slices.Sorted(maps.Keys(c.objects)) {
		if o := c.objects[name]; o.prototype == "" {
			byLine[o.line] = o
		}
	}
	if next := slices.IndexFunc(c.defined, func(d defined) bool { return d.object != nil && d.value.Line() > line }); next >= 0 {
		byLine[c.defined[next].value.Line()] = c.defined[next].object
	}
	for _, at := range slices.Sorted(maps.Keys(byLine)) {
		if found = byLine[at]; at > line {
			break
		}
	}
	return found
}
