package lint

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/luafsm"
)

// dependentsMax limits the scripts that Dependents names.
const dependentsMax = 10

// Dependents returns a note that names the scripts which use a module or another script's object,
// if a deploy changes its code. No search can show that they keep working.
func Dependents(t *luafsm.Trial) (notes []string) {
	affected := loadsChanged(t)
	isKept := func(object string) bool {
		_, was := t.Before.Methods(object)
		return !affected[was]
	}
	var users []string
	for _, s := range t.After.Scripts() {
		used := slices.DeleteFunc(slices.Sorted(maps.Keys(foreignObjects(t.Before, s))), isKept)
		if len(used) > 0 {
			globals := Globals(s) // the name may appear only in a comment, or as a field
			used = slices.DeleteFunc(used, func(object string) bool { return !slices.Contains(globals, object) })
		}
		for _, module := range t.Before.Modules(s.Name) {
			if affected[module] && !slices.Contains(used, module) && slices.Contains(t.After.Modules(s.Name), module) {
				used = append(used, module)
			}
		}
		if len(used) == 0 {
			continue
		}
		if len(users) == dependentsMax {
			users = append(users, "and more")
			break
		}
		users = append(users, fmt.Sprintf("%s (uses %s)", s.Name, strings.Join(used, ", ")))
	}
	if len(users) == 0 {
		return nil
	}
	return []string{"not run: the methods of " + strings.Join(users, ", ") + "; their source was only searched, so try them with 'syncsh test' or 'syncsh rehearse'"}
}

// loadsChanged returns the names of the changed scripts, and of those that have loaded one,
// directly or indirectly.
func loadsChanged(t *luafsm.Trial) map[string]bool {
	affected, users := map[string]bool{}, map[string][]string{}
	var todo []string
	for _, s := range t.After.Scripts() {
		if !slices.Contains(t.Before.Scripts(), s) {
			todo = append(todo, s.Name)
		}
		for _, module := range t.After.Modules(s.Name) {
			users[module] = append(users[module], s.Name)
		}
	}
	for ; len(todo) > 0; todo = todo[1:] {
		if !affected[todo[0]] {
			affected[todo[0]] = true
			todo = append(todo, users[todo[0]]...)
		}
	}
	return affected
}
