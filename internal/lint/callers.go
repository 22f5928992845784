package lint

import (
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// brokenCalls finds the uses of one script by another that a deploy would break. Check can't see
// these, because it is given only the scripts being deployed. A use that was broken before is
// reported only if the deploy changes its script.
func brokenCalls(t *luafsm.Trial, cache scriptCache) (found []diag.Diagnostic) {
	changed := changedScripts(t)
	modules := func(s command.Script) []string { return t.After.Modules(s.Name) }
	affected := command.Requirers(t.After.Scripts(), modules, slices.AppendSeq(t.Renewed(), maps.Keys(changed))...)
	for _, s := range t.After.Scripts() {
		u := user{trial: t, changed: changed[s.Name], before: foreignObjects(t.Before, s), after: foreignObjects(t.After, s)}
		if !affected[s.Name] && !u.losesAnything(affected) {
			continue // this saves parsing the scripts that a deploy can't have broken
		}
		if u.src = cache.source(s); u.src != nil {
			found = append(found, u.brokenUses()...)
		}
	}
	return found
}

// A user is a deployed script, seen as a user of other scripts' objects and modules.
type user struct {
	trial         *luafsm.Trial
	src           *luafsm.Source
	changed       bool // the deploy changes the script itself
	before, after methodsByObject
}

// losesAnything reports whether the deploy restricts an object that the script names. It
// compares only the objects of the affected scripts.
func (u *user) losesAnything(affected map[string]bool) bool {
	before, after := u.trial.Before, u.trial.After
	for object, methods := range u.before {
		if before.Prototype(object) != after.Prototype(object) {
			return true
		}
		if _, script := before.Methods(object); !affected[script] {
			continue
		}
		for name, kind := range methods {
			accessChanged := u.after[object][name] != kind ||
				after.Private(object, name) != before.Private(object, name) ||
				after.Strict(object, name) != before.Strict(object, name)
			if accessChanged ||
				after.Required(object, name) > before.Required(object, name) ||
				!slices.Equal(after.Params(object, name), before.Params(object, name)) {
				return true
			}
		}
	}
	return false
}

func (u *user) brokenUses() (found []diag.Diagnostic) {
	if u.changed {
		u.before = nil
	}
	c := checkAmong(u.src, u.after)
	old := checkAmong(u.src, u.before).findings
	for _, f := range c.findings {
		if !slices.Contains(old, f) {
			found = append(found, diagnostic(diag.BrokenCall, f))
		}
	}
	clientOnly := c.clientOnly()
	for _, r := range c.reaching {
		if d, broken := u.brokenUse(r, c.atClient(r.fn, nil, clientOnly)); broken && !c.tested[r.member] {
			found = append(found, r.place(d, u.src))
		}
	}
	for _, r := range c.imports {
		if d, broken := u.brokenImport(r); broken && !slices.ContainsFunc(r.path(), func(field string) bool { return c.tested[field] }) {
			found = append(found, r.place(d, u.src))
		}
	}
	return append(found, u.disabledCalls(c)...)
}

// disabledCalls finds the uses, by methods, of a module's functions that the state machine refuses to run.
func (u *user) disabledCalls(c *checker) (found []diag.Diagnostic) {
	var used methodUse
	for _, r := range c.imports {
		reason := u.trial.After.Disabled(r.object, r.path())
		if reason == "" {
			continue
		}
		if used == nil {
			used = c.methodUse()
		}
		if used.inMachine(r.fn) {
			found = append(found, r.place(diag.New(diag.BrokenCall, "a call of %s fails: %s", r.member, reason), u.src))
		}
	}
	return found
}

// brokenUse checks a use of an object. atClient says that only clients run the code.
func (u *user) brokenUse(r reference, atClient bool) (d diag.Diagnostic, broken bool) {
	before, after := u.trial.Before, u.trial.After
	methods := u.after[r.object]
	switch {
	case r.prototype && before.Prototype(r.object) != "" && after.Prototype(r.object) == "":
		return diag.New(diag.MissingExport, "no script defines %s any more, so it can't have new instances", r.object), true
	case methods == nil || r.member == "":
		return d, false
	case methods[r.member] == 0: // it may be used as a value, as in pcall(stock.take, stock)
		return diag.New(diag.BrokenCall, "%s has no method '%s'", r.object, r.member), u.before[r.object][r.member] != 0
	case atClient && after.Private(r.object, r.member) && (u.changed || !before.Private(r.object, r.member)):
		return diag.New(diag.BrokenCall, "%s:%s is private, so this call fails: a local method runs on the client", r.object, r.member), true
	case r.call != nil:
		return u.wrongArguments(r, atClient)
	}
	return d, false
}

// wrongArguments checks the number of arguments in a call that the deploy does not otherwise break.
func (u *user) wrongArguments(r reference, atClient bool) (d diag.Diagnostic, wrong bool) {
	before, after := u.trial.Before, u.trial.After
	args, exact := countArguments(r.call)
	checks := func(o luafsm.Outline) bool { return atClient && o.Strict(r.object, r.member) }
	omits := func(o luafsm.Outline) bool { return exact && args < o.Required(r.object, r.member) }
	exceeds := func(o luafsm.Outline) bool {
		params := o.Params(r.object, r.member)
		return args > len(params) && !slices.Contains(params, "...")
	}
	rejects := checks(after) && exceeds(after)
	if rejects && (u.changed || !checks(before) || !exceeds(before)) {
		return diag.New(diag.WrongArguments, "%s is strict, and rejects argument #%d of %s", r.object, len(after.Params(r.object, r.member))+1, r.member), true
	}
	// Nothing checks a method's call as it runs, so its surplus argument would be lost without a sign.
	if params := after.Params(r.object, r.member); u.changed && after.Strict(r.object, r.member) && isSurplus(r.call, params) {
		return diag.New(diag.WrongArguments, "%s:%s takes (%s), so argument #%d is one too many", r.object, r.member, strings.Join(params, ", "), len(params)+1), true
	}
	if was, _ := before.Methods(r.object); was[r.member] == 0 || !omits(after) {
		return d, false
	}
	code := diag.WrongArguments
	switch {
	case omits(before): // it has worked without the argument, unless that is checked from now on
		wrong = checks(after) && !checks(before)
	case checks(after) || !u.trial.KeepsCode(r.object, r.member): // a new annotation alone breaks nothing
		wrong = true
		if !u.changed {
			code = diag.BrokenCall
		}
	}
	return diag.New(code, "%s:%s now requires argument #%d", r.object, r.member, after.Required(r.object, r.member)), wrong
}

// isSurplus reports whether a call has an argument for which there is no parameter. Neither nil nor `...` counts,
// and the last argument counts as one, whatever further results it has.
func isSurplus(call *ast.FuncCallExpr, params []string) bool {
	if len(call.Args) <= len(params) || slices.Contains(params, "...") {
		return false
	}
	return slices.ContainsFunc(call.Args[len(params):], func(argument ast.Expr) bool {
		switch argument.(type) {
		case *ast.NilExpr, *ast.Comma3Expr:
			return false
		}
		return true
	})
}

// brokenImport checks a use of a module's field.
func (u *user) brokenImport(r reference) (d diag.Diagnostic, broken bool) {
	path, module := r.path(), strings.TrimSuffix(r.object, ".lua")
	was, _ := u.trial.Before.Export(r.object, path)
	is, known := u.trial.After.Export(r.object, path)
	parent, _ := u.trial.After.Export(r.object, path[:len(path)-1])
	switch {
	case !known || is != lua.LTNil || was == lua.LTNil:
		return d, false
	case parent == lua.LTNil: // that is reported
		return d, false
	case was == lua.LTFunction:
		return diag.New(diag.BrokenCall, "module %s has no function '%s'", module, r.member), true
	}
	return diag.New(diag.MissingExport, "module %s has no field '%s'", module, r.member), true
}

// methodsByObject holds the methods of the objects that a script takes from other scripts.
type methodsByObject map[string]map[string]command.MethodKind

// foreignObjects returns the objects of other scripts, and the created instances, whose names appear
// in s. It does not parse s, because it examines every deployed script.
func foreignObjects(o luafsm.Outline, s command.Script) methodsByObject {
	objects := methodsByObject{}
	seen := map[string]bool{}
	for word := range luacode.Words(s.Source) {
		if seen[word] {
			continue
		}
		seen[word] = true
		if methods, script := o.Methods(word); methods != nil && (script != s.Name || o.Created(word)) {
			objects[word] = methods
		}
	}
	return objects
}

// checkAmong checks a script as if the given objects were defined along with it.
func checkAmong(src *luafsm.Source, objects methodsByObject) *checker {
	c := newChecker(src, newWorld(noObject))
	c.collect()
	for name, methods := range objects {
		if c.objects[name] == nil {
			c.objects[name] = &checked{name: name, methods: methods, fields: map[string]bool{}}
		}
	}
	c.run()
	return c
}
