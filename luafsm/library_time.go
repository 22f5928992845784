package luafsm

import (
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/internal/vm"
)

// IgnoresZones implements luastd.ModuleHost. The rules are those of the file that is being loaded, or else of the
// innermost method's script. Asking is free, since the quirk must not change a charge.
func (h callHost) IgnoresZones() bool {
	x := h.exec()
	p := x.prog
	if x.Mode == vm.ModeLoad {
		p.code.readSince(x.Store) // a restore must load the file as its deploy did
		return p.code.rules(p.loading.Name).Has(quirk.ZoneIgnored)
	}
	search := methodSearch{x: x}
	x.Walk(&search)
	if search.found == nil && !x.inChunk() { // the method has made a tail call
		search.found = x.roots.named(x.object)
	}
	if search.found == nil {
		return x.limits.Has(quirk.ZoneIgnored)
	}
	return p.code.rules(p.class(search.found).script).Has(quirk.ZoneIgnored)
}

// A methodSearch looks for the receiver of the innermost method on the stack.
type methodSearch struct {
	x     *exec
	found *object
}

func (s *methodSearch) More() bool { return s.found == nil }

func (s *methodSearch) Note(a vm.Activation) {
	if s.found == nil {
		s.found = s.x.objectOf(a)
	}
}

// namesTimeModule reports whether one of a script's files may require syncsh.time. A method may do so at any time, so
// only the source can tell.
func (p *program) namesTimeModule(script string) bool {
	for file := range p.filesOf(script) {
		if source, _ := p.code.source(file); strings.Contains(source, `"`+luastd.TimeModule+`"`) || strings.Contains(source, `'`+luastd.TimeModule+`'`) {
			return true
		}
	}
	return false
}
