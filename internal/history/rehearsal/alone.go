package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/raft"
)

// The more scripts a rehearsal has, the fewer calls they can all run on the original state. So if it
// has not run every call there, each edited script is rehearsed alone as well. What that finds counts,
// unless the other scripts are shown to prevent it: the script may depend on their present code.

// An indexSet is a set of log indexes, with a bit for each.
type indexSet map[uint64]uint64

func (s indexSet) add(index uint64)      { s[index/64] |= 1 << (index % 64) }
func (s indexSet) has(index uint64) bool { return s[index/64]&(1<<(index%64)) != 0 }

// rehearseAlone adds to t what the rehearsals of its edited scripts find, one script at a time.
func (p *Past) rehearseAlone(ctx context.Context, t *tally) error {
	if t.Untried == 0 && !t.Migrates {
		return nil
	}
	deployed := unaffected(t.outdated.final, t.rules)
	edited := slices.DeleteFunc(slices.Clone(t.all), func(s command.Script) bool { return slices.Contains(deployed, s) })
	separate := slices.DeleteFunc(slices.Clone(edited), t.ranAlone)
	defer func() { p.pass = Pass{} }()
	for i, script := range separate {
		p.pass = Pass{Script: script.Name, Number: i + 1, Scripts: len(separate)}
		scripts := lint.WithModules(t.all, script)
		scope := period{Interval: p.Interval(t.From, t.To), rules: t.rulesWith(scripts)}
		if !t.Migrates {
			scope.only = t.untried
		}
		alone, err := p.rehearse(ctx, scripts, scope)
		if _, rejected := errors.AsType[*command.Error](err); rejected { // it can be deployed only with the others
			continue
		}
		if err == nil {
			err = p.adoptDifferences(ctx, t, alone, lint.WithModules(t.all, edited...))
		}
		if err != nil {
			return err
		}
		t.adoptLosses(alone)
	}
	return nil
}

// ranAlone reports whether t has run nothing but a script and its modules.
func (t *tally) ranAlone(script command.Script) bool {
	scripts := lint.WithModules(t.all, script)
	return !slices.ContainsFunc(t.outdated.replaced, func(s command.Script) bool { return slices.Contains(t.all, s) && !slices.Contains(scripts, s) })
}

// A suspect is a difference that a script has alone, with what its latest calls do beside the other scripts.
type suspect struct {
	*Difference
	method     *Method
	reproduced bool // some call has it directly after a deploy of that script, so a deploy of all tells something
	confirmed  bool // some call has it with the other scripts too
	prevented  bool // some call does not have it with them
}

// adoptDifferences adds to t the differences that a script has alone, except those that the other scripts prevent.
func (p *Past) adoptDifferences(ctx context.Context, t, alone *tally, edited []command.Script) error {
	suspects := t.suspectsOf(alone)
	calls := sample{}
	byCall := map[raft.Index][]*suspect{}
	for _, s := range suspects {
		if s.Kind == OtherState || s.Kind == OtherEvents { // a single call after a deploy has nothing to be compared with
			continue
		}
		calls[s.method.Name+" "+string(s.Kind)+" "+s.Error] = s.latest
		for _, call := range s.latest {
			byCall[call.index] = append(byCall[call.index], s)
		}
	}
	err := p.eachSampled(ctx, calls.choose(t.machine.Size()), nil, func(call original) error {
		for _, s := range byCall[call.index] {
			if err := p.examine(ctx, t, alone, s, edited, call); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	needsOthers := slices.ContainsFunc(suspects, func(s *suspect) bool { return s.prevented })
	for _, s := range suspects {
		switch {
		case s.confirmed:
		case s.prevented:
			continue
		case !s.reproduced && (needsOthers || !t.untried.has(s.Index)): // it follows from earlier calls of the replay
			continue
		}
		t.adopt(s, alone)
	}
	return nil
}

// suspectsOf returns the differences of a script alone that t may have overlooked.
func (t *tally) suspectsOf(alone *tally) (suspects []*suspect) {
	for _, m := range alone.sortedMethods() {
		for _, d := range m.Differences {
			overlooked := t.untried.has(d.Index) || d.Kind == FailsNow
			known := t.methods[m.Name] != nil && t.methods[m.Name].difference(d.group) != nil
			if overlooked && !known && !m.OneOff() {
				suspects = append(suspects, &suspect{Difference: d, method: m, reproduced: !alone.Migrates})
			}
		}
	}
	return suspects
}

// examine runs one call of a suspect directly after a deploy of all the scripts. If that does not
// prevent the difference, it also tries just the edited ones, as the others may be too new for the call.
func (p *Past) examine(ctx context.Context, t, alone *tally, s *suspect, edited []command.Script, call original) error {
	if s.confirmed {
		return nil
	}
	run := func(deploys ...[]command.Script) (alike, prevented bool, err error) {
		now, err := p.runFirst(ctx, t, call, deploys...)
		if err != nil || now == nil {
			return false, false, err
		}
		kind, text := differ(now.Result, call.was)
		return kind == s.Kind && errorPattern(text) == s.group.pattern, kind == "" || (s.Kind == FailsNow && kind != FailsNow), nil
	}
	if alone.Migrates {
		alike, _, err := run(alone.outdated.replaced)
		if err != nil || !alike {
			return err
		}
		s.reproduced = true
	}
	// A new migrate need understand only the deployed version, so reach that first.
	alike, prevented, err := run(replacedBy(t.outdated.final.Scripts(), t.outdated.replaced), t.outdated.replaced)
	if err == nil && !alike && !prevented && len(edited) > len(alone.all) {
		alike, prevented, err = run(edited)
	}
	s.confirmed = alike
	s.prevented = s.prevented || prevented
	return err
}

// adopt adds a difference that a script has alone.
func (t *tally) adopt(s *suspect, alone *tally) {
	m := cmp.Or(t.methods[s.method.Name], &Method{Name: s.method.Name, definition: s.method.definition})
	t.methods[m.Name] = m
	if t.untried.has(s.Index) || m.Calls == 0 {
		m.Calls += s.Calls
		m.Was += s.method.Was / s.method.Calls * s.Calls
		m.Now += s.method.Now / s.method.Calls * s.Calls
		t.Untried -= min(s.Calls, t.Untried)
	}
	m.Most = max(m.Most, s.method.Most)
	m.succeeded = m.succeeded || s.method.succeeded
	s.scripts = alone.outdated.replaced
	m.Differences = append(m.Differences, s.Difference)
	if alone.Outdated.Until > t.Outdated.Until {
		t.Outdated = alone.Outdated
	}
}

// adoptLosses adds to t the data that a script's migration loses alone, where t's own replay began too
// late to witness it. It leaves out an object that the other scripts add values to or take them from.
func (t *tally) adoptLosses(alone *tally) {
	g := t.Migration
	if g == nil || alone.Migration == nil || t.Untried == 0 {
		return
	}
	for _, loss := range alone.Migration.Losses {
		if !loss.Witnessed || g.values[loss.Object] != loss.After {
			continue
		}
		if i := slices.IndexFunc(g.Losses, func(l Loss) bool { return l.Object == loss.Object }); i < 0 {
			g.Losses = append(g.Losses, loss)
		} else if !g.Losses[i].Witnessed {
			g.Losses[i] = loss
		}
		g.Converted = slices.DeleteFunc(g.Converted, func(name string) bool { return name == loss.Object })
	}
}
