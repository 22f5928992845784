package rehearsal

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// Outdated counts the calls that ran under other conditions than those at the end of a rehearsal.
// Each call runs with the other scripts and the settings of its time, so that only the given scripts
// cause differences.
type Outdated struct {
	Calls uint64
	Until uint64 // the index of the last one
	// Changes names what has changed since, such as "bank.lua" or "setting nesting", in order. It
	// leaves out new scripts and raised limits.
	Changes []string
}

// An outdatedCounter fills in an Outdated.
type outdatedCounter struct {
	*Outdated
	final    luafsm.Setup
	replaced []command.Script // the calls ran with these instead of the scripts of their time

	setup   luafsm.Setup // of the last call
	changed bool         // setup differs from final
}

// add counts a call, if the setup that it ran under has changed since.
func (c *outdatedCounter) add(index uint64, then luafsm.Setup) {
	if then != c.setup {
		changes := c.changesSince(then)
		c.setup, c.changed = then, len(changes) > 0
		c.Changes = slices.Compact(slices.Sorted(slices.Values(append(changes, c.Changes...))))
	}
	if c.changed {
		c.Calls++
		c.Until = index
	}
}

func (c *outdatedCounter) changesSince(then luafsm.Setup) (changes []string) {
	current := unaffected(c.final, then.Rules())
	for _, script := range then.Scripts() {
		replaced := slices.ContainsFunc(c.replaced, func(s command.Script) bool { return s.Name == script.Name })
		if !replaced && !slices.Contains(current, script) {
			changes = append(changes, script.Name)
		}
	}
	for _, was := range then.Settings() {
		lowered := func(is command.SettingInfo) bool { // 0 means no limit
			return is.Name == was.Name && is.Value != 0 && is.Value < was.Value
		}
		if slices.ContainsFunc(c.final.Settings(), lowered) {
			changes = append(changes, "setting "+was.Name)
		}
	}
	if then.Version() != c.final.Version() {
		changes = append(changes, "machine version")
	}
	return changes
}
