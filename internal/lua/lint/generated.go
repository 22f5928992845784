package lint

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// This file checks the objects that may get methods from a helper, a loop, an alias or an
// assignment. Check can't tell what methods they have, but a trial has loaded them.

// brokenOwnCalls finds the mistakes in s that concern such objects of its own. Those in failing are
// calls that work before the deploy. Those in doubtful are reported only if s has changed.
func brokenOwnCalls(t *luafsm.Trial, s command.Script, changed bool, cache scriptCache) (failing, doubtful []luafsm.Finding) {
	differs := func(object string) bool {
		was, _ := t.Before.Methods(object)
		is, _ := t.After.Methods(object)
		return !maps.Equal(was, is)
	}
	if !changed && !slices.ContainsFunc(t.After.Defined(s.Name), differs) {
		return nil, nil
	}
	src := cache.source(s)
	if src == nil {
		return nil, nil
	}
	found := findingsAsLoaded(src, t.After, t.After)
	if len(found) == 0 {
		return nil, nil
	}
	static, before := checkAmong(src, nil).everything(), findingsAsLoaded(src, t.Before, t.After)
	for _, f := range found {
		switch {
		case slices.Contains(static, f):
		case !slices.Contains(before, f):
			failing = append(failing, f)
		case changed:
			doubtful = append(doubtful, f)
		}
	}
	return failing, doubtful
}

// findingsAsLoaded checks a script with the methods that its objects have in o, or in fallback
// if o lacks them. It returns nil if the source alone shows all their methods.
func findingsAsLoaded(src *luafsm.Source, o, fallback luafsm.Outline) []luafsm.Finding {
	c := newChecker(src, map[string]*checked{}, noObject)
	c.collect()
	completed := false
	for name, object := range c.objects {
		methods, _ := o.Methods(name)
		if methods == nil {
			methods, _ = fallback.Methods(name)
		}
		if methods != nil && object.prototype == "" && !object.complete() {
			object.methods, object.held, object.other = methods, object.made, 0
			completed = true
		}
	}
	if !completed {
		return nil
	}
	c.run()
	return c.everything()
}

// everything returns c's findings and warnings.
func (c *checker) everything() []luafsm.Finding { return slices.Concat(c.findings, c.ignored) }

// publicDespiteAnnotation finds the methods that a module marks as private, but gives to an object
// of s that is not strict. It reports them if either script has changed.
func publicDespiteAnnotation(t *luafsm.Trial, s command.Script, changed bool) (found []luafsm.Finding) {
	modules := map[string]*luafsm.Source{} // nil for those that need no check
	for _, object := range t.After.Defined(s.Name) {
		if t.After.Prototype(object) != object {
			continue
		}
		methods, _ := t.After.Methods(object)
		for _, name := range slices.Sorted(maps.Keys(methods)) {
			script, line := t.After.Position(object, name)
			if script == s.Name || methods[name] == command.Local || t.After.Strict(object, name) {
				continue
			}
			src, known := modules[script]
			if at := slices.IndexFunc(t.After.Scripts(), named(script)); !known && at >= 0 {
				if module := t.After.Scripts()[at]; changed || !slices.Contains(t.Before.Scripts(), module) {
					src, _ = luafsm.Parse(module) // it has loaded
				}
				modules[script] = src
			}
			if src != nil && signature.IsPrivate(src.Doc(line)) {
				text := "@private has no effect on " + object + ":" + name + ", because the object is not strict"
				found = append(found, luafsm.Finding{File: script, Line: line, Col: 1, Text: text})
			}
		}
	}
	return found
}
