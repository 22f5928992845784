package lint

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// WithoutDependentInits returns a copy of valid scripts in which each init that may read another
// object is renamed, so that a deploy does not run it. All positions stay the same.
func WithoutDependentInits(scripts []command.Script) []command.Script {
	cache := scriptCache{}
	all, _ := checkAll(scripts, newWorld(noObject), cache)
	checkers := map[string]*checker{}
	for _, c := range all {
		checkers[c.src.Name] = c
	}
	changed := slices.Clone(scripts)
	for i, s := range scripts {
		var reachable []reference
		for _, module := range withModules([]command.Script{s}, scripts, cache) {
			reachable = append(reachable, checkers[module.Name].reaching...)
		}
		c := checkers[s.Name]
		for _, d := range c.defined {
			if d.object != nil && d.runsAs() == kindInit && c.initUsesOthers(d.object, reachable) {
				changed[i].Source = renameInit(changed[i].Source, d.value.Line())
			}
		}
	}
	return changed
}

// initUsesOthers reports whether the init of o may use another object. The checker doesn't follow
// calls of methods or of a module's functions, so it assumes that those reach all the given references.
func (c *checker) initUsesOthers(o *checked, reachable []reference) bool {
	isOther := func(r reference) bool { return c.objects[r.object] != nil && r.object != o.name }
	used := c.methodUse()
	var own []reference
	for _, r := range slices.Concat(c.reaching, c.imports) {
		if used[r.fn][kindInit] != "" {
			own = append(own, r)
		}
	}
	callsOut := func(r reference) bool { return r.call != nil || strings.HasSuffix(r.object, ".lua") }
	return slices.ContainsFunc(own, isOther) || (slices.ContainsFunc(own, callsOut) && slices.ContainsFunc(reachable, isOther))
}

// renameInit renames the init that is defined on a line, which makes it a local method.
func renameInit(source string, line int) string {
	lines := strings.SplitAfter(source, "\n")
	if line <= len(lines) {
		lines[line-1] = strings.NewReplacer(":init", ":_ini", ".init", "._ini").Replace(lines[line-1])
	}
	return strings.Join(lines, "")
}
