package lint

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
)

// changedPcalls reports the protected calls that an object may run under rules that its code wasn't written for. Code
// that reverts a failed function's writes by hand would do that twice, and other code not at all. Each risk is in the
// object's script, so that a comment in a shared module can't accept it for all users.
func changedPcalls(t *luafsm.Trial, cache scriptCache) (found []diag.Diagnostic) {
	known := map[command.Script][]reference{}
	pcalls := func(s command.Script) []reference {
		if _, ok := known[s]; !ok {
			known[s] = replicatedPcalls(cache.source(s))
		}
		return known[s]
	}
	for _, c := range t.ChangedPcalls(func(s command.Script) bool { return len(pcalls(s)) > 0 }) {
		for _, r := range pcalls(c.File) {
			if c.File.Name == c.Script {
				found = append(found, r.place(changedPcall(c, r.object), cache.source(c.File)))
			} else {
				found = append(found, changedPcall(c, fmt.Sprintf("the %s at %s:%d", r.object, c.File.Name, r.line)).At(c.Script, c.Line, 1))
			}
		}
	}
	return found
}

func changedPcall(c luafsm.PcallChange, pcall string) diag.Diagnostic {
	switch c.Kind {
	case luafsm.GainsSavepoints:
		return diag.New(diag.ChangedPcall, "for %s, from this deploy on, %s takes back the writes, timers and events of a function that fails; "+
			"delete code that reverts them by hand, and move those that must survive out of the function", c.Object, pcall)
	case luafsm.LosesSavepoints:
		return diag.New(diag.ChangedPcall, "for %s, from this deploy on, %s keeps the writes, timers and events of a function that fails, "+
			"as in an earlier release", c.Object, pcall)
	}
	return diag.New(diag.ChangedPcall, "a module of %s changes, but for that object %s still keeps the writes of a function that fails; "+
		"deploy %s too, unless the module is written for that", c.Object, pcall, c.Script)
}

// HasReplicatedPcall reports whether a script uses pcall or xpcall where a replicated call may run it.
func HasReplicatedPcall(s command.Script) bool {
	return len(replicatedPcalls(scriptCache{}.source(s))) > 0
}

// replicatedPcalls returns a script's uses of pcall and xpcall that may run in a replicated call. src may be nil.
func replicatedPcalls(src *luafsm.Source) (uses []reference) {
	if src == nil {
		return nil
	}
	c := checkAmong(src, nil)
	clientOnly := c.clientOnly()
	for _, r := range c.reaching {
		isProtected := (r.object == "pcall" || r.object == "xpcall") && r.member == ""
		whileLoading := r.fn.chunk && r.applied
		if isProtected && !whileLoading && r.fn.within().method != command.QueryOnly && !c.atClient(r.fn, nil, clientOnly) {
			uses = append(uses, r)
		}
	}
	return uses
}
