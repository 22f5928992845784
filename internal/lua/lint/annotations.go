package lint

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Annotations reports problems in the scripts' annotations, which editors and typed clients
// use. Only a strict object's annotations can fail a deploy.
func Annotations(scripts []command.Script) []luafsm.Finding {
	return annotations(definitions(scripts, scriptCache{}))
}

func annotations(all []defined, scripts []command.Script) (out []luafsm.Finding) {
	var methods []signature.Method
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
// That is no mistake, since help and editors show the types, but nothing enforces them.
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
	return notes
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

// decorators reports such comments, unless the code does what they say.
func decorators(scripts []command.Script, cache scriptCache) (out []luafsm.Finding) {
	for _, s := range scripts {
		for i, line := range strings.Split(strings.TrimPrefix(s.Source, "\ufeff"), "\n") {
			m := decorator.FindStringSubmatch(line)
			if m == nil || m[3] == "1" || cache.walked(s) == nil {
				continue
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
	for _, o := range c.objects {
		if o.has(tag) {
			return ""
		}
	}
	if tag == "version" && len(c.objects) == 0 { // a module may state its own version
		return ""
	}
	return `object("name", {` + tag + " = " + value + "})"
}
