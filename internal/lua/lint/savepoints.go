package lint

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
)

// changedPcalls reports the protected calls of the scripts for which a deploy makes them savepoints. Code that reverts a
// failed function's writes by hand would then do that twice. If the deployed source had none, they are new code.
func changedPcalls(t *luafsm.Trial, cache scriptCache) (found []diag.Diagnostic) {
	for _, s := range t.After.Scripts() {
		before, gains := t.GainsSavepoints(s.Name)
		if !gains || len(replicatedPcalls(cache.source(before))) == 0 {
			continue
		}
		src := cache.source(s)
		for _, r := range replicatedPcalls(src) {
			d := diag.New(diag.ChangedPcall, "from this deploy on, %s takes back the writes, timers and events of a function that fails; "+
				"delete code that reverts them by hand, and move those that must survive out of the function", r.object)
			found = append(found, r.place(d, src))
		}
	}
	return found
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
