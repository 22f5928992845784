package doctor

import (
	"context"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// scriptRules checks the rules that the deployed scripts follow, once a deploy could renew them.
func scriptRules(ctx context.Context, c *client.Client, s *client.Status) []Check {
	if s.Machine < luafsm.MachineVersion || s.Health != client.Healthy { // the query could time out, and doctor fails anyway
		return nil
	}
	rules, err := api.Rules(func(q []byte) (command.Result, error) { return c.Exec(ctx, wire.OpQuery, client.Linearizable, q) })
	if err != nil {
		return []Check{{"rules", "", Skip, "could not list the rules of the scripts: " + err.Error(), "run 'syncsh doctor' again"}}
	}
	return outdatedRules(rules)
}

// outdatedRules warns of each script that is less safe than it would be under the current rules.
func outdatedRules(rules []command.Rules) (checks []Check) {
	for _, r := range rules {
		var unenforced []string
		for _, p := range r.Prototypes {
			if p.Unenforced {
				unenforced = append(unenforced, p.Object)
			}
		}
		if len(unenforced) > 0 {
			seen := "it keeps the rules of an earlier release, so the annotations of " + strings.Join(unenforced, ", ") + " are not enforced"
			checks = append(checks, Check{"rules", r.Script, Warn, seen, "deploy it again, even unchanged; 'syncsh rehearse' shows which recent calls would then fail"})
		}
	}
	return checks
}
