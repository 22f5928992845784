package signature

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// A sparseProject holds the annotations of only those scripts that declare a name which another script uses or
// declares too. Any other script is private: the linker needs its annotations only while it links that script.
// Parsed annotations take many times the memory of their text, so a node can't hold them all at once.
type sparseProject struct {
	*project
	sources []command.Script
	private []bool // by script index
}

func readSparseProject(sources []command.Script) *sparseProject {
	p := &sparseProject{
		project: &project{byName: map[string]*script{}, declared: map[string][]*declaration{}, names: make([][]string, len(sources))},
		sources: sources,
		private: make([]bool, len(sources)),
	}
	firstIn := map[string]int{} // the first script that mentions each name
	shared := map[string]bool{}
	mention := func(name string, index int) {
		if first, known := firstIn[name]; !known {
			firstIn[name] = index
		} else if first != index {
			shared[name] = true
		}
	}
	for i, source := range sources {
		s := readScript(source)
		s.index = i
		p.scripts = append(p.scripts, s)
		p.byName[s.name] = s
		for _, r := range s.runs {
			for _, a := range r.annotations {
				if a.name != "" {
					mention(a.name, i)
					p.names[i] = append(p.names[i], a.name)
				}
				for _, u := range a.used {
					mention(u.name, i)
				}
			}
		}
		s.dropAnnotations()
	}
	for i, s := range p.scripts {
		p.private[i] = !slices.ContainsFunc(p.names[i], func(name string) bool { return shared[name] })
		if p.private[i] {
			p.unload(s)
		} else {
			p.load(s)
		}
	}
	return p
}

// with calls use while a script's annotations are in the project.
func (p *sparseProject) with(s *script, use func()) {
	if p.private[s.index] {
		for _, name := range p.names[s.index] {
			delete(p.declared, name)
		}
		p.load(s)
		defer p.unload(s)
	}
	use()
}

func (p *sparseProject) load(s *script) {
	s.runs = readScript(p.sources[s.index]).runs
	p.names[s.index] = nil
	for _, r := range s.runs {
		p.declare(s, r)
	}
}

// unload drops a private script's annotations. Its names stay declared, so that no variant gets one as its key.
func (p *sparseProject) unload(s *script) {
	s.dropAnnotations()
	for _, name := range p.names[s.index] {
		p.declared[name] = []*declaration{nil}
	}
}

func (s *script) dropAnnotations() {
	s.runs = nil
	s.groups = nil
	s.classAbove = nil
}
