package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const (
	usesTextModule = `local text = require("syncsh.text")
local Names = object "names"
function Names.replicated:key(s) return text.fold(s) end`
	ownTextModule = `return {fold = function(s) return "own " .. s end}`
)

func TestTextModuleFolds(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("names.lua", usesTextModule)
	r.expect("a method", show(r.call("names", "key", "Straße")), "strasse")
	r.expect("a chunk", r.exec(`return require("syncsh.text").fold("ΟΔΟΣ")`), "οδοσ")
}

// A deployed script named syncsh.text takes the place of the built-in module, before and after that exists.
func TestOwnTextModuleKeepsItsMeaning(t *testing.T) {
	for _, version := range []int{13, MachineVersion} {
		r := newRigV1(t)
		r.mustApply(command.AppendUpgrade(nil, version))
		r.deployAll("names.lua", usesTextModule, "syncsh.text.lua", ownTextModule)
		r.apply(command.AppendUpgrade(nil, MachineVersion))
		if r.m.Version() != MachineVersion {
			t.Errorf("the machine has stayed at version %d", r.m.Version())
		}
		r.expect("after the upgrade", show(r.call("names", "key", "A")), "own A")
		r.m = restored(t, r.m)
		r.expect("after a restart", show(r.call("names", "key", "A")), "own A")
	}
}
