package dryrun

import (
	"context"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// Needed reports whether a deploy should get a dry run although nobody has asked for one. That is so if it begins the
// stepwise migration of an object with a schema: only the last step finds a forgotten row, when the old code is gone.
//
// It runs the top level of the scripts on this host, since calls would wait for another trial on the leader.
func Needed(ctx context.Context, c deploy.Describer, scripts []command.Script) bool {
	if !mention(scripts, "stepwise") || !mention(scripts, "schema") {
		return false
	}
	deployed, err := c.Describe(ctx)
	if err != nil { // the dry run doesn't need a description
		return true
	}
	declared, _ := luafsm.Declarations(withModules(scripts, &deployed)) // the deploy reports a script that doesn't load
	return slices.ContainsFunc(declared, func(d luafsm.Declaration) bool {
		o, exists := deployed.Object(d.Object)
		return exists && d.Stepwise && d.Schema != "" && d.Version > o.Version
	})
}

func mention(scripts []command.Script, word string) bool {
	return slices.ContainsFunc(scripts, func(s command.Script) bool { return strings.Contains(s.Source, word) })
}

// withModules adds the deployed modules that the scripts require, and don't replace.
func withModules(scripts []command.Script, deployed *command.Description) (all []command.Script) {
	find := func(name string) (command.Script, bool) {
		if s, replaced := deploy.Deployed(&command.Description{Scripts: scripts}, name); replaced {
			return s, true
		}
		return deploy.Deployed(deployed, name)
	}
	for _, s := range scripts {
		all = deploy.WithRequired(all, s, find)
	}
	return all
}
