package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestReplacedScriptsCountOnce(t *testing.T) {
	scripts := func(from, to int) (list []command.Script) {
		for i := from; i < to; i++ {
			list = append(list, command.Script{Name: fmt.Sprintf("s%04d.lua", i)})
		}
		return list
	}
	for _, c := range []struct {
		version, from, to int
		fits              bool
	}{
		{MachineVersion, 0, 600, true},
		{MachineVersion, 300, scriptsMax, true},
		{MachineVersion, 300, scriptsMax + 1, false},
		{2, 0, 600, false},
	} {
		m := &Machine{code: &code{scripts: scripts(0, 600)}, limits: &limits{version: c.version}}
		if err := m.checkScripts(scripts(c.from, c.to)); (err == nil) != c.fits {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
