package lint

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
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
