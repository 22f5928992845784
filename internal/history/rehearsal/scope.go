package rehearsal

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A project's directory holds mostly scripts that are already deployed. This file keeps their own
// history from deciding the verdict on the edited ones.

// editedScripts returns the names of the given scripts that are not deployed, or get other rules, and of
// those that require them. after is the code once they are.
func editedScripts(given, deployed, after []command.Script) map[string]bool {
	edited := slices.DeleteFunc(slices.Clone(given), func(s command.Script) bool { return slices.Contains(deployed, s) })
	return withDependents(after, edited)
}

// inScope returns the given scripts without those that have nothing to do with an edited one. The
// others stay, because the edited scripts may work only with their present code. If no object's code is
// edited, the rehearsal is about them all.
func (p *Past) inScope(ctx context.Context, t *tally, given []command.Script) ([]command.Script, error) {
	editsObject := slices.ContainsFunc(t.Deployed.Objects, func(o command.Object) bool { return t.edited[o.Script] })
	if !editsObject || !slices.ContainsFunc(given, func(s command.Script) bool { return !t.edited[s.Name] }) {
		return given, nil
	}
	links := scriptLinks{}
	links.add(&t.Deployed, t.Deployed.Scripts)
	links.add(&t.Deployed, t.machine.Setup().Scripts())
	err := p.Entries(raft.Index(t.From), func(e raft.Entry) error {
		batch, _ := command.ReadBatch(e.Data, e.Span)
		for _, cmd := range batch.Commands() {
			if c, _ := command.Decode(cmd); c.Kind.Deploys() {
				links.add(&t.Deployed, c.Scripts)
			}
		}
		if uint64(e.Index) >= t.To {
			return history.ErrEnough
		}
		return ctx.Err()
	})
	related := links.reachable(t.edited)
	return slices.DeleteFunc(slices.Clone(given), func(s command.Script) bool { return !related[s.Name] }), err
}

// scriptLinks holds, for each script, those that it uses or that use it. Methods can't compute an
// object's name, so it appears in the source of every script that uses it.
type scriptLinks map[string]map[string]bool

func (l scriptLinks) add(d *command.Description, scripts []command.Script) {
	for _, s := range scripts {
		for _, r := range lint.Requires(s) {
			l.link(s.Name, r.Module+".lua")
		}
		for word := range luacode.Words(s.Source) {
			if o, ok := d.Object(word); ok {
				l.link(s.Name, definitionOf(d, word).Script)
				l.link(s.Name, cmp.Or(o.Script, s.Name)) // the one that declares an instance
			}
		}
	}
}

func (l scriptLinks) link(a, b string) {
	for _, name := range []string{a, b} {
		if l[name] == nil {
			l[name] = map[string]bool{}
		}
	}
	l[a][b] = true
	l[b][a] = true
}

// reachable returns the given scripts, and those that are linked to them directly or indirectly.
func (l scriptLinks) reachable(from map[string]bool) map[string]bool {
	found := maps.Clone(from)
	for queue := slices.Collect(maps.Keys(from)); len(queue) > 0; queue = queue[1:] {
		for name := range l[queue[0]] {
			if !found[name] {
				found[name] = true
				queue = append(queue, name)
			}
		}
	}
	return found
}

// definitionOf returns the object that defines the named object's methods.
func definitionOf(d *command.Description, name string) command.Object {
	o, _ := d.Object(name)
	definition, _ := d.Object(cmp.Or(o.Prototype, name))
	return definition
}

// callsEdited reports whether c calls a method of an edited script.
func (t *tally) callsEdited(c command.Command) bool {
	return c.Kind == command.Call && t.edited[definitionOf(&t.Deployed, t.definition(c.Object)).Script]
}

// irrelevant reports whether a command's new outcome says nothing about the edited scripts.
func (t *tally) irrelevant(c command.Command, now, was luafsm.Outcome) bool {
	if t.Migrates || t.machine.Fits() {
		return len(t.edited) > 0 && t.callsRemoved(c, now, was) && !t.callsEdited(c)
	}
	// Some object has been created or migrated since. Other commands count only if they differ, and
	// no deploy since can be the reason.
	if t.callsEdited(c) {
		return false
	}
	if kind, _ := differ(now.Result, was.Result); len(t.edited) == 0 || (kind == "" && now.State == was.State) {
		return true
	}
	return slices.ContainsFunc(was.Setup.Scripts(), func(then command.Script) bool {
		differs := func(s command.Script) bool { return s.Name == then.Name && s != then }
		return !t.edited[then.Name] && slices.ContainsFunc(t.outdated.replaced, differs)
	})
}

// callsRemoved reports whether c fails now because it calls a method that no longer exists.
func (t *tally) callsRemoved(c command.Command, now, was luafsm.Outcome) bool {
	if c.Kind != command.Call || decode(now.Result).Code != command.CodeNotFound || decode(was.Result).Code == command.CodeNotFound {
		return false
	}
	o := definitionOf(&t.Deployed, t.definition(c.Object))
	return o.Script != "" && !slices.ContainsFunc(o.Methods, func(m command.Method) bool { return m.Name == c.Method })
}
