package signature

import (
	"maps"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// A Cache holds parsed scripts, so that the scripts that require a module parse it only once. It changes
// neither a result nor Strict.Steps. A nil Cache holds nothing. It is not safe for concurrent use.
type Cache map[cacheKey]*script

type cacheKey struct {
	source command.Script
	edited bool // project.dropEditorParent changes this copy
}

// Forget removes a script.
func (c Cache) Forget(name string) {
	maps.DeleteFunc(c, func(key cacheKey, _ *script) bool { return key.source.Name == name })
}

// project is like readProject. Only if edited is set may the caller use dropEditorParent.
func (c Cache) project(sources []command.Script, edited bool) *project {
	p := &project{byName: map[string]*script{}, declared: map[string][]*declaration{}, names: make([][]string, len(sources))}
	for i, source := range sources {
		s := *c.script(cacheKey{source, edited && strings.Contains(source.Source, editorParent)})
		s.index = i
		p.scripts = append(p.scripts, &s)
		p.byName[s.name] = &s
		for _, r := range s.runs {
			p.declare(&s, r)
		}
	}
	return p
}

func (c Cache) script(key cacheKey) *script {
	s := c[key]
	if s == nil {
		s = readScript(key.source)
	}
	if c != nil {
		c[key] = s
	}
	return s
}

// withoutEditorParent returns a project whose classes lack the editorParent, unless it declares that name itself.
func (c Cache) withoutEditorParent(sources []command.Script) *project {
	p := c.project(sources, true)
	if len(p.declared[editorParent]) > 0 {
		return c.project(sources, false)
	}
	p.dropEditorParent()
	return p
}
