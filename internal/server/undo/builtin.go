package undo

import (
	"regexp"
	"slices"

	"github.com/syncsh/syncsh/scripts"
)

// neverRewritten lists the built-in objects whose state stands for what clients hold: jobs, receipts,
// fencing tokens and the keys of payments. Another state would hand those out a second time.
var neverRewritten = []string{"barrier", "election", "lease", "ledger", "lock", "pqueue", "queue", "registry", "rwlock", "scheduler", "semaphore"}

var methodDefinition = regexp.MustCompile(`(?m)^function \w+\.(?:replicated|query):(\w+)`)

// builtIn returns the name of the built-in object whose methods an object has, or "".
//
// The source may be that of another release, or an edited copy, and an application may have a "ledger"
// of its own. So an object counts as built in if it has the name and three quarters of the methods.
func (r *Replay) builtIn(object string) string {
	outline := r.real.Outline()
	name := outline.Prototype(object)
	script, found := scripts.Get(name + ".lua")
	if !found {
		return ""
	}
	methods, _ := outline.Methods(object)
	defined, shared := methodDefinition.FindAllStringSubmatch(script.Source, -1), 0
	for _, match := range defined {
		if _, ok := methods[match[1]]; ok {
			shared++
		}
	}
	if 4*shared < 3*len(defined) {
		return ""
	}
	return name
}

func (r *Replay) mayRewrite(object string) bool {
	return !slices.Contains(neverRewritten, r.builtIn(object))
}
