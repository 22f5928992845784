package lint

import (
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

var strictComment = regexp.MustCompile(`^\s*--+\s*@strict\b`)

// strictComments reports "---@strict", which looks like the option strict but is only a comment.
// It skips the scripts that do set the option.
func strictComments(scripts []command.Script) (out []luafsm.Finding) {
	for _, s := range scripts {
		if !strings.Contains(s.Source, "@strict") || definesStrict(s) {
			continue
		}
		for i, line := range strings.Split(strings.TrimPrefix(s.Source, "\ufeff"), "\n") {
			if strictComment.MatchString(line) {
				out = append(out, luafsm.Finding{File: s.Name, Line: i + 1, Col: strings.IndexByte(line, '@') + 1,
					Text: `@strict has no effect; write object("name", {strict = true})`})
			}
		}
	}
	return limited(out, findingsMax)
}

func definesStrict(s command.Script) bool {
	if c := walked(s); c != nil {
		for _, o := range c.objects {
			if o.has("strict") {
				return true
			}
		}
	}
	return false
}
