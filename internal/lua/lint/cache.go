package lint

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A scriptCache lets the checks of one report share the work on each script. All calls wait while
// the leader lints a deploy, and parsing takes most of that time. Its users must not modify what
// it returns.
type scriptCache map[command.Script]*cachedScript

type cachedScript struct {
	src    *luafsm.Source // nil if the script does not parse, which Check reports
	walked *checker       // nil until it is needed
}

// source returns the parsed script, or nil if it does not parse.
func (cache scriptCache) source(s command.Script) *luafsm.Source {
	if cache[s] == nil {
		cache[s] = &cachedScript{}
		if src, f := luafsm.Parse(s); f == nil {
			cache[s].src = src
		}
	}
	return cache[s].src
}

// walked returns a checker that has made both passes over s, or nil if s does not parse.
func (cache scriptCache) walked(s command.Script) *checker {
	if src := cache.source(s); src != nil && cache[s].walked == nil {
		c := newChecker(src, map[string]*checked{}, noObject)
		c.collect()
		c.walk()
		cache[s].walked = c
	}
	return cache[s].walked
}

// walked is like scriptCache.walked, for a script that is needed only once.
func walked(s command.Script) *checker { return scriptCache{}.walked(s) }

// of returns the checker of the script that defines an object after the deploy, or nil.
func (cache scriptCache) of(t *luafsm.Trial, object string) *checker {
	_, script := t.After.Methods(object)
	if at := slices.IndexFunc(t.After.Scripts(), named(script)); at >= 0 {
		return cache.walked(t.After.Scripts()[at])
	}
	return nil
}

// isModule is like IsModule.
func (cache scriptCache) isModule(s command.Script) bool {
	src := cache.source(s)
	return src != nil && returnsValue(src.Chunk)
}
