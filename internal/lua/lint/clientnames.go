package lint

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// This file checks the names in local methods, which run at clients.

// machineOnly lists the functions of replicated code that client code lacks, apart from the effects.
var machineOnly = map[string]bool{"caller": true, "copy": true, "index": true, "random": true}

// laterLua has advice for each function of Lua 5.2 and later that neither runtime has.
var laterLua = map[string]string{
	"rawlen":         "use #",
	"table.unpack":   "use unpack",
	"table.pack":     "write {...}",
	"table.move":     "use a loop",
	"math.type":      "all numbers are floats",
	"math.tointeger": "use math.floor",
	"string.pack":    "use string.char",
	"string.unpack":  "use string.byte",
}

// noteClientsLack records a call that fails if the current function runs at a client, unless the
// client defines the global name.
func (c *checker) noteClientsLack(name string, line int, text string) {
	if !c.dry {
		f := c.spot(name, line)
		f.Text = text
		c.lacking = append(c.lacking, pending{fn: c.fn, f: f, unknown: name})
	}
}

// unknownToClients reports the names in local methods that are neither objects nor built in at
// clients. Check accepts them, because a client may define globals of its own.
func unknownToClients(scripts []command.Script, loaded luafsm.Outline, cache scriptCache) (out []luafsm.Finding) {
	for _, s := range scripts {
		c := cache.walked(s)
		if c == nil {
			continue
		}
		client := c.clientOnly()
		for _, p := range c.lacking {
			if c.atClient(p.fn, nil, client) && !c.globals[p.unknown] {
				out = append(out, p.f)
			}
		}
		for _, p := range c.pending {
			if p.unknown == "" || !client[p.fn] || c.globals[p.unknown] || isClientGlobal(p.unknown) || slices.Contains(otherClientNames, p.unknown) {
				continue
			}
			if methods, _ := loaded.Methods(p.unknown); methods == nil {
				out = append(out, p.f)
			}
		}
	}
	return limited(out, findingsMax)
}

// otherClientNames lists what clients have beyond luastd.ClientUsages and the names of standard Lua.
var otherClientNames = []string{"_", "_GOPHER_LUA_VERSION", "arg", "args", "channel"}

// HiddenName returns a warning if a built-in name of client code can hide an object, or else "".
func HiddenName(object string) string {
	if !isClientGlobal(object) && !slices.Contains(otherClientNames, object) {
		return ""
	}
	return fmt.Sprintf("%s is a built-in name, which can hide the object in the REPL, client scripts and local methods; choose another name", object)
}
