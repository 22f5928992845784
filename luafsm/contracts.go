package luafsm

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature/machine3"
)

// readContracts attaches contracts to the methods of strict objects, with a budget of
// chunkSteps per script.
func (p *program) readContracts(c *code) error {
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
		err := p.x.portion(chunkSteps, remedyLoad, func() error { return p.readScript(c, script, strict[script], others[script]) })
		if f, exhausted := err.(*failure); exhausted {
			return &failure{f.code, script + ": " + f.text + " while reading annotations"}
		} else if err != nil {
			return &failure{command.CodeBadArgument, err.Error()}
		}
	}
	return nil
}

// readScript reads the contracts of one script's strict objects. The script also holds the
// functions of the methods in others, which are in no particular order.
func (p *program) readScript(c *code, script string, defs []*definition, others []*method) error {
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
	return p.readLeniently(sources, script, methods, others)
}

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
