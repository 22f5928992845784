package luafsm

import (
	"bytes"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A machine and its clone give the results and states of one that was restored, whatever the other does.
func TestCloneRunsLikeRestoredMachine(t *testing.T) {
	for _, version := range []int{6, MachineVersion} {
		original := mixedTimersRig(t, version)
		clone, err := original.m.Clone(Options{}, func() error { return nil })
		must(err)
		pairs := [][2]*rig{
			{original, {t: t, m: restored(t, original.m), clock: original.clock}},
			{{t: t, m: clone, clock: original.clock}, {t: t, m: restored(t, original.m), clock: original.clock}},
		}
		for i, commands := range [][][]byte{
			{command.AppendTimers(nil, command.DiscardTimers, 0), command.AppendExec(nil, "crowd.flags.on = nil", args())},
			{command.AppendTimers(nil, command.RetryTimers, 0), command.AppendExec(nil, "return crowd.flags.on", args())},
		} {
			shared, apart := pairs[i][0], pairs[i][1]
			for _, cmd := range commands {
				shared.expect("the result", show(shared.apply(cmd)[0]), show(apart.apply(cmd)[0]))
			}
		}
		for i, pair := range pairs {
			var shared, apart bytes.Buffer
			must(pair[0].m.Publish().Dump(&shared), pair[1].m.Publish().Dump(&apart))
			if !bytes.Equal(shared.Bytes(), apart.Bytes()) || pair[0].m.meter.used() != pair[1].m.meter.used() {
				t.Errorf("version %d: machine %d differs from the restored one", version, i)
			}
		}
	}
}
