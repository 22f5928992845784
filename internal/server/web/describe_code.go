package web

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// A code is a set of scripts and what has been derived from them. All logins that see exactly
// these scripts share it, so it reveals nothing that their permissions hide.
type code struct {
	scripts    []command.Script // sorted by name
	signatures *signature.Signatures
	bytes      atomic.Int64 // its memory, which grows with the classes

	mu      sync.Mutex
	classes map[string][]*class // by name; nearly always one

	// Guarded by descriptions.mu:
	views   int   // the cached views that use it
	charged int64 // the part of bytes that the holder knows of
}

// A class holds the methods that a prototype and its instances share. It is immutable.
type class struct {
	name       string // of the prototype
	script     string // defines the methods
	methods    []command.Method
	signatures []signature.Signature // of each method
	lanes      []string              // of each method; see job.lane
	code       *code
}

// codes finds the codes that are still in memory, in the cache or in an open request.
type codes struct {
	mu   sync.Mutex // held while scripts are parsed, so that the logins don't all parse them after a deploy
	used []weak.Pointer[code]
}

// share returns the code of the scripts.
func (cs *codes) share(scripts []command.Script) *code {
	scripts = slices.Clone(scripts)
	slices.SortFunc(scripts, func(a, b command.Script) int { return cmp.Compare(a.Name, b.Name) })
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.used = slices.DeleteFunc(cs.used, func(p weak.Pointer[code]) bool { return p.Value() == nil })
	for _, p := range cs.used {
		if c := p.Value(); c != nil && slices.Equal(c.scripts, scripts) {
			return c
		}
	}
	c := &code{scripts: scripts, signatures: signature.Read(&command.Description{Scripts: scripts}), classes: map[string][]*class{}}
	c.bytes.Store(sizeOf(c))
	cs.used = append(cs.used, weak.Make(c))
	return c
}

// classBytes is the memory of a class and its entry in code.classes, without its methods.
const classBytes = 280

// classOf returns the class of an object that c's scripts define, or of an instance of one.
func (c *code) classOf(o command.Object) *class {
	name, script := o.Name, o.Script
	switch {
	case len(o.Methods) == 0: // all instances of a removed prototype look like prototypes
		name, script = "", ""
	case o.Prototype != "": // its own script may only declare it
		name, script = o.Prototype, cmp.Or(c.signatures.Script(o.Prototype), o.Script)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, known := range c.classes[name] {
		if (o.Prototype != "" || known.script == script) && slices.EqualFunc(known.methods, o.Methods, sameMethod) {
			return known
		}
	}
	added := &class{name: name, script: script, methods: o.Methods, code: c}
	for _, m := range o.Methods {
		added.signatures = append(added.signatures, c.signatures.In(script, m))
		added.lanes = append(added.lanes, name+":"+m.Name)
	}
	c.classes[name] = append(c.classes[name], added)
	c.bytes.Add(classBytes + sizeOf(added.methods) + sizeOf(added.signatures) + sizeOf(added.lanes))
	return added
}

func sameMethod(a, b command.Method) bool {
	sameDefinition := a.Name == b.Name && a.Kind == b.Kind && a.Line == b.Line
	return sameDefinition && a.Doc == b.Doc && slices.Equal(a.Params, b.Params)
}
