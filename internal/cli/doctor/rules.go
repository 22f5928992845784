package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// scriptRules checks the rules that the deployed scripts follow, once a deploy could renew them.
func scriptRules(ctx context.Context, c *client.Client, s *client.Status) []Check {
	if s.Machine < luafsm.MachineVersion || !answersQueries(s) {
		return nil
	}
	query := func(q []byte) (command.Result, error) { return c.Exec(ctx, wire.OpQuery, client.Linearizable, q) }
	rules, err := api.Rules(query)
	catalog := new(api.Catalog)
	if slices.ContainsFunc(rules, lacksSavepoints) { // the sources may be large
		catalog, err = api.ReadCatalog(query)
	}
	if err != nil {
		return []Check{{"rules", "", Skip, "could not list the rules of the scripts: " + err.Error(), "run 'syncsh doctor' again"}}
	}
	return outdatedRules(rules, catalog.Scripts)
}

// savepointsVersion is the first machine version under whose rules pcall is a savepoint.
const savepointsVersion = 15

func lacksSavepoints(r command.Rules) bool { return r.Version < savepointsVersion }

// outdatedRules warns of each script that is less safe than it would be under the current rules.
func outdatedRules(rules []command.Rules, sources []command.Script) (checks []Check) {
	for _, r := range rules {
		var effects []string
		for _, p := range r.Prototypes {
			if p.Unenforced {
				effects = append(effects, "the annotations of "+p.Object+" are not enforced")
			}
		}
		hasPcall := func(s command.Script) bool { return s.Name == r.Script && lint.HasReplicatedPcall(s) }
		if lacksSavepoints(r) && slices.ContainsFunc(sources, hasPcall) {
			effects = append(effects, "pcall keeps the writes of a function that fails")
		}
		if len(effects) > 0 {
			checks = append(checks, Check{"rules", r.Script, Warn, "it keeps the rules of an earlier release: " + strings.Join(effects, "; "),
				"deploy it again, even unchanged; 'syncsh rehearse' shows how recent calls would then differ"})
		}
	}
	return checks
}
