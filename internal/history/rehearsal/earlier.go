package rehearsal

import (
	"context"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// The period of a rehearsal may include an earlier migration of the objects that the scripts migrate.
// The calls before it are valuable, because the replay can check only the data that it wrote itself. But
// they were made for a version that the deploy won't meet. This file decides whether they count.

// An earlier tracks the part of a replay in which a migrated object has an older version than at the end.
type earlier struct {
	current bool       // the replay is in that part
	until   raft.Index // its last index so far, or 0
	skipTo  raft.Index // the new scripts run no call up to this index
}

// follows reports whether m has an older version of a migrated object than the deploy will meet. s may
// be nil.
func (s *migrated) follows(m *luafsm.Machine) bool {
	if s == nil {
		return false
	}
	v := m.Publish()
	defer v.Release()
	return slices.ContainsFunc(luafsm.Migrated(v, s.before), func(name string) bool { return s.raised[name] })
}

// replacedBy returns those of the deployed scripts that the given ones replace.
func replacedBy(deployed, scripts []command.Script) []command.Script {
	return slices.DeleteFunc(slices.Clone(deployed), func(old command.Script) bool {
		return !slices.ContainsFunc(scripts, func(s command.Script) bool { return s.Name == old.Name })
	})
}

// misled reports whether the calls from before an earlier migration may explain what a rehearsal has
// found. It replays the period with the deployed scripts, which should reproduce what happened.
//
// A failure is not given up lightly: it stands unless calls fail in that replay too, or its state
// differs in a field that the migration changes.
func (p *Past) misled(ctx context.Context, t *tally, scripts []command.Script, final *migrated) (_ bool, err error) {
	defer recoverShortage(&err)
	differs, fails := t.findings()
	if t.earlier.until == 0 || !differs {
		return false, nil
	}
	p.beginPass("load the first state")
	m, err := p.At(ctx, t.From)
	if err != nil {
		return false, err
	}
	p.beginPass("check older calls")
	p.Expect(t.To - t.From)
	control := newTally(&Rehearsal{From: t.From, To: t.To, Migrates: true, Deployed: t.Deployed}, m, t.outdated.final, t.outdated.final.Rules())
	control.declared = t.declared
	replayed, err := p.beside(ctx, control, replacedBy(final.deployed, scripts), final)
	if err != nil || replayed.machine == nil {
		return true, err
	}
	if alsoDiffers, alsoFails := control.findings(); alsoFails || (alsoDiffers && !fails) || control.Untried > t.Untried {
		return true, nil
	}
	reference := replayed.machine.Publish()
	defer reference.Release()
	objects := affectedObjects(final.before, final.after)
	sheet := newSheet(objects, final.prototypeOf, final.scripts)
	sheet.walk(final.before, objects, atBefore)
	sheet.walk(final.after, objects, atAfter)
	sheet.walk(reference, objects, atReplayed)
	return slices.ContainsFunc(sheet.columns, func(c *column) bool {
		matters := !fails || !c.before.equal(c.after)
		return matters && !c.before.equal(c.replayed)
	}), nil
}

// findings reports whether a replay differs from what happened, and whether that fails the rehearsal.
func (t *tally) findings() (differs, fails bool) {
	fails = len(t.Pending.Failures) > 0
	if g := t.Migration; g != nil {
		differs = len(g.Differences) > 0
		fails = fails || slices.ContainsFunc(g.Losses, func(l Loss) bool { return l.Witnessed })
	}
	for _, m := range t.methods {
		if !m.OneOff() {
			differs = differs || len(m.Differences) > 0
			fails = fails || m.Failures() > 0
		}
	}
	return differs || fails, fails
}

// confirmLosses takes the evidence for g's losses from a replay that included the earlier calls. Even
// if those calls write other values today, they show that the new methods keep the rows.
func (g *Migration) confirmLosses(whole *Migration) {
	for i, loss := range g.Losses {
		if slices.ContainsFunc(whole.Losses, func(l Loss) bool { return l.Witnessed && l.Object == loss.Object }) {
			g.Losses[i].Witnessed = true
		}
	}
}
