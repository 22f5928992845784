package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	syntax "github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// brokenCallsMax limits the warnings about broken calls in one report.
const brokenCallsMax = 20

// BrokenCalls returns a warning for each call from one script to another that a deploy would
// break: its method or module function is missing, or can't be called from there. Check
// can't see these, because it is given only the scripts being deployed. Calls that were
// broken before are reported only if the deploy changes their script.
func BrokenCalls(t *luafsm.Trial) (warnings []string) {
	var modules []string // the names under which the changed scripts would be required
	for _, s := range t.After.Scripts() {
		if !slices.Contains(t.Before.Scripts(), s) {
			modules = append(modules, strings.TrimSuffix(s.Name, ".lua"))
		}
	}
	if len(modules) == 0 {
		return nil
	}
	for _, s := range t.After.Scripts() {
		changed := !slices.Contains(t.Before.Scripts(), s)
		found := brokenMethodCalls(t, s, changed)
		mentioned := slices.ContainsFunc(modules, func(name string) bool { return strings.Contains(s.Source, name) })
		if strings.Contains(s.Source, "require") && (changed || mentioned) {
			found = append(found, brokenModuleCalls(t, s, changed)...)
		}
		for _, f := range found {
			if len(warnings) == brokenCallsMax {
				return append(warnings, command.BrokenCall+"and more")
			}
			warnings = append(warnings, command.BrokenCall+f.String())
		}
	}
	return warnings
}

// methodsByObject holds the methods of the objects that a script takes from other scripts.
type methodsByObject map[string]map[string]command.MethodKind

// foreignObjects returns the objects of other scripts whose names appear in s. It does not
// parse s, because it examines every deployed script.
func foreignObjects(o luafsm.Outline, s command.Script) methodsByObject {
	objects := methodsByObject{}
	separates := func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	seen := map[string]bool{}
	for word := range strings.FieldsFuncSeq(s.Source, separates) {
		if seen[word] {
			continue
		}
		seen[word] = true
		if methods, script := o.Methods(word); methods != nil && script != s.Name {
			objects[word] = methods
		}
	}
	return objects
}

func brokenMethodCalls(t *luafsm.Trial, s command.Script, changed bool) []luafsm.Finding {
	var before methodsByObject
	if !changed {
		before = foreignObjects(t.Before, s)
	}
	after := foreignObjects(t.After, s)
	if len(after) == 0 || !changed && !mentionsLost(s, before, after) {
		return nil
	}
	src, f := luafsm.Parse(s)
	if f != nil {
		return nil
	}
	found := checkAmong(src, after)
	if len(found) == 0 {
		return nil
	}
	old := checkAmong(src, before)
	return slices.DeleteFunc(found, func(f luafsm.Finding) bool { return slices.Contains(old, f) })
}

// mentionsLost reports whether s contains the name of a method that is removed or changes its
// kind. This saves parsing the scripts that a deploy can't have broken.
func mentionsLost(s command.Script, before, after methodsByObject) bool {
	for object, methods := range before {
		for name, kind := range methods {
			if after[object][name] != kind && strings.Contains(s.Source, name) {
				return true
			}
		}
	}
	return false
}

// checkAmong checks a script as if the given objects were defined along with it.
func checkAmong(src *luafsm.Source, objects methodsByObject) []luafsm.Finding {
	c := &checker{src: src, objects: map[string]*checked{}, fields: map[string]bool{}, known: func(string) bool { return false }, assigned: map[int]bool{}}
	c.collect()
	for name, methods := range objects {
		if c.objects[name] == nil {
			c.objects[name] = &checked{name: name, methods: methods, fields: map[string]bool{}}
		}
	}
	c.run()
	return c.findings
}

// brokenModuleCalls finds calls such as money.format(...) to functions that a module lacks,
// where the script assigns the variable as in local money = require("money").
func brokenModuleCalls(t *luafsm.Trial, s command.Script, changed bool) (found []luafsm.Finding) {
	tokens := luacode.Tokens(strings.TrimPrefix(s.Source, "\ufeff"))
	is := func(i int, types ...int) bool {
		return i >= 0 && i < len(tokens) && slices.Contains(types, tokens[i].Type)
	}
	indexed := func(i int) bool { return is(i+1, '.', ':') }
	// Another variable of the same name may hide the module, unless the name appears only
	// once without being indexed.
	bare := map[string]int{}
	for i, token := range tokens {
		if token.Type == syntax.TIdent && !indexed(i) {
			bare[token.Str]++
		}
	}
	modules := map[string]string{} // by variable
	for i, variable := range tokens {
		if variable.Type != syntax.TIdent || is(i-1, '.', ':') {
			continue
		}
		if module := requiredAt(tokens[i+1:]); module != "" {
			modules[variable.Str] = module
		}
		module := modules[variable.Str]
		if module == "" || !indexed(i) || !is(i+2, syntax.TIdent) || !is(i+3, '(', '{', syntax.TString) {
			continue
		}
		field, script := tokens[i+2], module+".lua"
		removed, _ := t.Before.Exports(script, field.Str)
		if has, known := t.After.Exports(script, field.Str); known && !has && (removed || changed && bare[variable.Str] == 1) {
			found = append(found, luafsm.Finding{File: s.Name, Line: field.Pos.Line, Col: field.Pos.Column,
				Text: fmt.Sprintf("module %s has no function '%s'", module, field.Str)})
		}
	}
	return found
}

// requiredAt returns the module's name if the tokens begin with = require("name") or
// = require "name", and the result is not indexed or called.
func requiredAt(tokens []ast.Token) string {
	if len(tokens) < 3 || tokens[0].Type != '=' || tokens[1].Type != syntax.TIdent || tokens[1].Str != "require" {
		return ""
	}
	name, rest := tokens[2], tokens[3:]
	if name.Type == '(' && len(rest) >= 2 && rest[1].Type == ')' {
		name, rest = rest[0], rest[2:]
	}
	if name.Type != syntax.TString || len(rest) > 0 && slices.Contains([]int{'.', ':', '[', '(', '{', syntax.TString}, rest[0].Type) {
		return ""
	}
	return name.Str
}
