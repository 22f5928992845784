package rehearsal

import (
	"context"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/luafsm"
)

// A script may once have declared an instance that a later deploy has taken out, such as a tenant that
// has left. Its calls are in the history, and must not fail because the rehearsed script lacks it too.

// declarations maps the instances that scripts declare to the names of those scripts. It omits the
// instances that clients have created.
func declarations(d *command.Description) map[string]string {
	declared := map[string]string{}
	for _, s := range d.Scripts {
		words, _ := lint.WordsOf(s.Source) // a deployed script has no syntax error
		for name := range words.Instances {
			declared[name] = s.Name
		}
	}
	for _, o := range d.Objects { // a script may compute the names
		if o.Prototype != "" && o.Script != definitionOf(d, o.Name).Script {
			declared[o.Name] = o.Script
		}
	}
	return declared
}

// withRetired returns the scripts as they are to run on m. Each also declares the instances that its
// version in m has, and that were gone before the rehearsed deploy.
func (t *tally) withRetired(ctx context.Context, m *luafsm.Machine, scripts []command.Script) ([]command.Script, error) {
	mayHaveRetired := func(then command.Script) bool {
		if slices.Contains(t.outdated.final.Scripts(), then) {
			return false
		}
		words, _ := lint.WordsOf(then.Source)
		return len(words.Prototypes) > 0
	}
	if !slices.ContainsFunc(replacedBy(m.Setup().Scripts(), scripts), mayHaveRetired) {
		return scripts, nil
	}
	then, err := describe(ctx, m)
	if err != nil {
		return nil, err
	}
	declared := declarations(&then)
	lines := map[string][]byte{} // by script
	for _, o := range then.Objects {
		prototype, _ := t.Deployed.Object(o.Prototype)
		if script := declared[o.Name]; script != "" && t.declared[o.Name] == "" && prototype.Script != "" {
			lines[script] = fmt.Appendf(lines[script], "\nobject(%q, %q)", o.Name, o.Prototype)
		}
	}
	scripts = slices.Clone(scripts)
	for i, s := range scripts {
		if lines[s.Name] != nil && !lint.IsModule(s) { // nothing can follow a module's return
			scripts[i].Source += string(lines[s.Name])
		}
	}
	return scripts, nil
}
