package rehearsal

import (
	"context"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A rehearsed script follows the rules that its deploy will get, and not those of the calls' time. Otherwise
// calls from before an upgrade would pass, and fail after the deploy.

// rulesAfterDeploy returns the rules of the deployed scripts once the given ones are among them. end is the state at
// the end of the rehearsal. The given scripts get the rules of a deploy at the end of the log, which may be later, and
// has the returned machine version.
func (p *Past) rulesAfterDeploy(ctx context.Context, end *luafsm.Machine, scripts []command.Script) (rules luafsm.Rules, version int, err error) {
	present := end
	if _, committed := p.Last(); uint64(end.Index()) < committed {
		if present, err = p.At(ctx, committed); err != nil {
			return nil, 0, err
		}
	}
	rules = end.Setup().Rules()
	maps.Copy(rules, present.RulesOfDeploy(scripts))
	return rules, present.Version(), nil
}

// unaffected returns the scripts of a setup that keep their rules.
func unaffected(deployed luafsm.Setup, rules luafsm.Rules) []command.Script {
	before := deployed.Rules()
	return slices.DeleteFunc(slices.Clone(deployed.Scripts()), func(s command.Script) bool { return rules[s.Name] != before[s.Name] })
}

// rulesOf returns the part of some rules that concerns the given scripts.
func rulesOf(all luafsm.Rules, scripts []command.Script) luafsm.Rules {
	rules := luafsm.Rules{}
	for _, s := range scripts {
		if version, named := all[s.Name]; named {
			rules[s.Name] = version
		}
	}
	return rules
}

// rulesWith returns the rules for a rehearsal of some of t's scripts. The others keep those that they have.
func (t *tally) rulesWith(scripts []command.Script) luafsm.Rules {
	rules := t.outdated.final.Rules()
	maps.Copy(rules, rulesOf(t.rules, scripts))
	return rules
}
