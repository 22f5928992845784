package luafsm

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/lua/signature/machine3"
	lua "github.com/yuin/gopher-lua"
)

// readContracts attaches contracts to the methods of strict objects, with a budget of
// chunkSteps per script.
func (p *program) readContracts(c *code) error {
	c.readSince(p.x.store)
	strict := map[string][]*definition{}
	for _, name := range slices.Sorted(maps.Keys(p.defs)) {
		if d := p.defs[name]; d.strict {
			strict[d.script] = append(strict[d.script], d)
		}
	}
	if len(strict) == 0 {
		return nil
	}
	others := map[string][]*method{} // by script: its functions that are methods, but not of its own strict objects
	for _, d := range p.defs {
		for _, m := range d.order {
			if !d.strict || d.script != m.script {
				others[m.script] = append(others[m.script], m)
			}
		}
	}
	for _, script := range slices.Sorted(maps.Keys(strict)) {
		err := p.x.portion(chunkSteps, remedyLoad, func() error { return p.readScript(c, script, strict[script], others) })
		if f, exhausted := err.(*failure); exhausted {
			return &failure{f.code, script + ": " + f.text + " while reading annotations"}
		} else if err != nil {
			return &failure{command.CodeBadArgument, err.Error()}
		}
	}
	return nil
}

// readScript reads the contracts of one script's strict objects. Others has, by script, the
// methods whose functions are there although they don't belong to its strict objects. They are in no
// particular order.
func (p *program) readScript(c *code, script string, defs []*definition, others map[string][]*method) error {
	var methods []*method
	needed := map[string]bool{}
	p.modules.addRequired(needed, script)
	for _, d := range defs {
		for _, m := range d.order {
			methods = append(methods, m)
			p.modules.addRequired(needed, m.script)
		}
	}
	sources := slices.DeleteFunc(slices.Clone(c.scripts), func(s command.Script) bool { return !needed[s.Name] })
	for _, s := range sources {
		if err := p.x.Steps(len(s.Source) / annotationBytesPerStep); err != nil {
			return err
		}
	}
	if c.rules(script).has(quirkLenientAnnotations) {
		return p.readLeniently(sources, script, methods, others[script])
	}
	return p.readAnnotations(sources, script, methods, others)
}

func (p *program) readAnnotations(sources []command.Script, script string, methods []*method, others map[string][]*method) error {
	annotations, err := signature.ReadStrict(sources)
	if err != nil {
		return err
	}
	charged := 0
	charge := func() error {
		steps := annotations.Steps() - charged
		charged += steps
		return p.x.Steps(1 + steps)
	}
	var all []signature.Method
	wrappers := wrappers{L: p.x.L, annotations: annotations, charge: charge, seen: map[*lua.LFunction]bool{}}
	for _, m := range methods {
		method := signature.Method{Name: m.name, Script: m.script, Line: m.line, Kind: m.kind, Strict: true}
		if m.kind != kindLocal {
			method.Params = m.arguments()
		}
		read, err := annotations.Contract(method)
		if err == nil {
			err = charge()
		}
		if err == nil && m.kind != kindLocal {
			m.contract = &contract{read, annotations.Types}
			if !annotations.Names(m.script, m.line, m.name) {
				err = wrappers.unwrap(m.fn)
			}
		}
		if err != nil {
			return err
		}
		all = append(all, method)
	}
	adding := map[string]bool{} // the modules that have functions of the methods
	for _, m := range methods {
		if m.script != script {
			adding[m.script] = true
		}
	}
	modules := slices.Sorted(maps.Keys(adding))
	for _, holder := range append([]string{script}, modules...) {
		for _, m := range others[holder] {
			all = append(all, signature.Method{Name: m.name, Script: m.script, Line: m.line, Kind: m.kind})
		}
	}
	if err := annotations.Strays(script, modules, all, wrappers.wrapped); err != nil {
		return err
	}
	return charge()
}

// wrappers finds the functions that methods wrap, as in X.replicated.m = logged(f). The
// annotations of f would not apply to the method.
type wrappers struct {
	L           *lua.LState
	annotations *signature.Strict
	charge      func() error
	seen        map[*lua.LFunction]bool
	wrapped     []signature.Method
}

// unwrap adds the functions that wrapper knows by another name than their own, and those
// that they wrap in turn. A helper, in contrast, is called by the name that it was given.
func (w *wrappers) unwrap(wrapper *lua.LFunction) error {
	for todo := []*lua.LFunction{wrapper}; len(todo) > 0; todo = todo[1:] {
		for i := range todo[0].Upvalues {
			if err := w.charge(); err != nil {
				return err
			}
			name, v := w.L.GetUpvalue(todo[0], i+1)
			f, ok := v.(*lua.LFunction)
			if !ok || f.IsG || w.seen[f] || w.annotations.Names(f.Proto.SourceName, f.Proto.LineDefined, name) {
				continue
			}
			w.seen[f], todo = true, append(todo, f)
			w.wrapped = append(w.wrapped, signature.Method{Script: f.Proto.SourceName, Line: f.Proto.LineDefined})
		}
	}
	return nil
}

// readLeniently is readAnnotations under quirkLenientAnnotations.
func (p *program) readLeniently(sources []command.Script, script string, methods, others []*method) error {
	annotations, err := machine3.ReadStrict(sources)
	if err != nil {
		return err
	}
	for _, m := range methods {
		if m.kind == kindLocal {
			continue
		}
		read, bytes, err := annotations.Contract(m.script, m.line, m.arguments())
		if err == nil {
			err = p.x.Steps(bytes / annotationBytesPerStep)
		}
		if err != nil {
			return err
		}
		m.contract = &contract{read, annotations.Types}
	}
	lines := map[int]bool{} // on which the script defines methods
	for _, m := range slices.Concat(methods, others) {
		if m.script == script {
			lines[m.line] = true
		}
	}
	return annotations.Detached(script, lines)
}

// arguments returns the parameters that receive a client's arguments. The first declared
// parameter receives the object, whatever its name.
func (m *method) arguments() []string {
	if proto := m.fn.Proto; proto.NumParameters > 0 && proto.DbgLocals[0].Name != "self" {
		return m.params[1:]
	}
	return m.params
}
