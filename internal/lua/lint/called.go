package lint

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// Called describes the deployed objects that the checked code may call.
type Called struct {
	Scripts    []command.Script  // those that define their methods
	modules    []command.Script  // those that Scripts require, which may declare their types
	prototypes map[string]string // by object
}

// calledMax limits the names that CalledByChunk looks up, since each may take a request.
const calledMax = 64

// CalledByChunk finds the objects that a chunk names. The describe function returns a description
// that includes an object and its script, if it exists, or else nil.
func CalledByChunk(source string, describe func(object string) *command.Description) (called Called) {
	names := slices.DeleteFunc(Globals(chunkScript(source)), luafsm.IsGlobal)
	for _, name := range names[:min(len(names), calledMax)] {
		d := describe(name)
		if d == nil {
			continue
		}
		o, _ := d.Object(name)
		if o.Prototype != "" {
			if d = describe(o.Prototype); d == nil {
				continue
			}
			o, _ = d.Object(o.Prototype)
		}
		called.add(name, o.Name, o.Script, d.Scripts)
	}
	return called
}

// calledByScripts finds the objects of o whose names appear in the scripts.
func calledByScripts(scripts []command.Script, o *luafsm.Outline) (called Called) {
	if o == nil {
		return called
	}
	for _, s := range scripts {
		for word := range luacode.Words(s.Source) {
			if prototype := o.Prototype(word); prototype != "" && called.prototypes[word] == "" {
				_, script := o.Methods(prototype)
				called.add(word, prototype, script, o.Scripts())
			}
		}
	}
	isGiven := func(s command.Script) bool { return slices.ContainsFunc(scripts, named(s.Name)) }
	called.Scripts = slices.DeleteFunc(called.Scripts, isGiven)
	called.modules = slices.DeleteFunc(withModules(called.Scripts, o.Scripts())[len(called.Scripts):], isGiven)
	return called
}

// add records an object whose methods are those of prototype, which may be the object itself.
func (c *Called) add(object, prototype, script string, deployed []command.Script) {
	at := slices.IndexFunc(deployed, named(script))
	if at < 0 {
		return
	}
	if c.prototypes == nil {
		c.prototypes = map[string]string{}
	}
	c.prototypes[object] = prototype
	if !slices.ContainsFunc(c.Scripts, named(script)) {
		c.Scripts = append(c.Scripts, deployed[at])
	}
}
