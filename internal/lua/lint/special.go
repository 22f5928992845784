package lint

import (
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Cursors reports each migrate that expects to run in steps but won't. It is not part of
// Warnings, because a deploy that runs such a migrate says so in its own report.
func Cursors(scripts []command.Script) (out []luafsm.Finding) {
	all, _ := definitions(scripts, scriptCache{})
	for _, d := range all {
		if d.object == nil || !d.special() || d.name != "migrate" || d.fn == nil || d.object.has("stepwise") {
			continue
		}
		if params := d.params(); len(params) > 1 && params[1] != "..." {
			out = append(out, d.finding("migrate has the parameter '%s', but runs only once, without a cursor; add stepwise = true to the options of %s", params[1], d.object.name))
		}
	}
	return limited(out, findingsMax)
}

// callsSpecial reports whether a member's name can only mean init or migrate.
func (c *checker) callsSpecial(name string) bool {
	return (name == "init" || name == "migrate") && !c.fields[name]
}

func notCallable(special string) string {
	return special + " can't be called: only the cluster runs it; move the code to a local function that both use"
}

// Migrating returns the objects that have a migrate method. It leaves out those whose method is
// never defined, according to the warnings of Unresolved.
func Migrating(scripts []command.Script, warnings []luafsm.Finding) (objects []string) {
	all, _ := definitions(scripts, scriptCache{})
	for _, d := range all {
		if d.object != nil && d.special() && d.name == "migrate" && !slices.Contains(warnings, d.neverDefined()) && !slices.Contains(objects, d.object.name) {
			objects = append(objects, d.object.name)
		}
	}
	return objects
}

// specialMethods reports methods that were probably meant to be init or migrate, and an init
// or migrate that replaces an earlier one.
func specialMethods(all []defined) (out []luafsm.Finding) {
	has := map[*checked][]string{}
	for _, d := range all {
		if d.special() {
			if slices.Contains(has[d.object], d.name) {
				out = append(out, d.finding("%s:%s is defined twice; only the last definition runs", d.object.name, d.name))
			}
			has[d.object] = append(has[d.object], d.name)
		}
	}
	for _, d := range all {
		switch special := resemblesSpecial(d.name); {
		case d.object == nil, d.kind == command.QueryOnly, d.special():
		case special != "" && !slices.Contains(has[d.object], special):
			out = append(out, d.finding("%s:%s is a %s method, which a deploy never runs; did you mean %s?", d.object.name, d.name, d.kind, special))
		}
	}
	return limited(out, findingsMax)
}

// replacedSpecials reports an object's init or migrate that a module or a helper defines again. It leaves
// out those that specialMethods finds in the text.
func replacedSpecials(scripts []command.Script, all []defined, loaded luafsm.Outline) (out []luafsm.Finding) {
	written := map[callee]int{}
	for _, d := range all {
		if d.special() {
			written[callee{object: d.object.name, name: d.name}]++
		}
	}
	for _, s := range scripts {
		for _, object := range loaded.Defined(s.Name) {
			for _, name := range []string{"init", "migrate"} {
				if script, line := loaded.Replaced(object, name); script != "" && written[callee{object: object, name: name}] < 2 {
					text := object + ":" + name + " is defined again later, so this definition never runs"
					out = append(out, luafsm.Finding{File: script, Line: line, Col: 1, Text: text})
				}
			}
		}
	}
	return limited(out, findingsMax)
}

// unusedDefinitions reports a migrate that can't run, and parameters that never get their argument.
func unusedDefinitions(all []defined) (out []luafsm.Finding) {
	for _, d := range all {
		if d.fn == nil {
			continue
		}
		if d.object == nil {
			names := d.fn.ParList.Names
			for i, name := range names {
				if name != "_" && slices.Contains(names[:i], name) {
					out = append(out, d.finding("%s has two parameters named '%s', so the first can't be used", d.name, name))
				}
			}
			continue
		}
		params := d.params()
		for i, name := range params {
			switch {
			case name == "self" && d.colon:
				out = append(out, d.finding("%s:%s: the colon already declares self, so the parameter self receives an argument instead of the object", d.object.name, d.name))
			case name != "_" && slices.Contains(params[:i], name):
				out = append(out, d.finding("%s:%s has two parameters named '%s', so the first can't be used", d.object.name, d.name, name))
			}
		}
		switch {
		case d.name == "async":
			out = append(out, d.finding("%s", hiddenByAsync("method")))
		case !d.special():
		case d.name == "init" && len(params) > 0 && params[0] != "self":
			out = append(out, d.finding("%s:init never gets arguments, so '%s' is always nil", d.object.name, params[0]))
		case d.name == "migrate" && d.object.atFirstVersion():
			out = append(out, d.finding("%s:migrate never runs, because the version is 1; raise it, as in {version = 2}", d.object.name))
		case d.name == "migrate" && len(params) > 0 && strings.Contains(strings.ToLower(params[0]), "cursor"):
			out = append(out, d.finding("%s:migrate: the first argument is the old version, not the cursor; write migrate(from, %s)", d.object.name, params[0]))
		case d.name == "migrate" && len(params) > 2 && params[2] != "..." && d.object.has("stepwise"): // otherwise see Cursors
			out = append(out, d.finding("%s:migrate gets only the old version and one cursor, so '%s' is always nil; the cursor may be a table", d.object.name, params[2]))
		case d.name == "migrate" && len(params) == 2 && d.object.has("stepwise") && len(d.fn.Stmts) > 0 && d.body != nil && !d.body.results.some:
			out = append(out, d.finding("%s:migrate takes a cursor, but never returns one, so it ends after one step", d.object.name))
		}
	}
	return limited(out, findingsMax)
}

// hiddenByAsync returns the warning about a field or method that is named async.
func hiddenByAsync(what string) string {
	return "client Lua and local methods can't use a " + what + " named async, because that name gives them the object's asynchronous methods; rename it"
}

// atFirstVersion reports whether o's version is certainly 1.
func (o *checked) atFirstVersion() bool {
	n, literal := o.options["version"].(*ast.NumberExpr)
	return literal && n.Value == "1" || o.options["version"] == nil
}

// resemblesSpecial returns "init" or "migrate" if a method's name is a misspelling or a
// likely guess of it, and otherwise "".
func resemblesSpecial(name string) string {
	bare := strings.TrimPrefix(strings.Trim(strings.ToLower(name), "_"), "on_")
	switch {
	case name == "init", name == "migrate", bare == "unit":
		return ""
	case signature.Resembles(bare, "init"), signature.Resembles(bare, "initialize"), bare == "constructor":
		return "init"
	case signature.Resembles(bare, "migrate"), signature.Resembles(bare, "migration"):
		return "migrate"
	}
	return ""
}
