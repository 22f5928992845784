package luafsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// One machine gets many commands in each entry, and the other one at a time.
func TestEventsDoNotDependOnBatching(t *testing.T) {
	const source = emitting + `function T.replicated:refused() emit("lost") self.f = print end
function T.replicated:later() after(0, "say", 2) end`
	call := func(method string, values ...any) []byte {
		return command.AppendCall(nil, 0, 0, "t", method, args(values...))
	}
	choices := [][]byte{
		call("say", 1), call("say", 1), call("say", 40), call("say", 3, true), call("refused"), call("big", 20_000), call("later"),
		command.AppendTick(nil),
		command.AppendExec(nil, `t:say(2)`, args()),
		command.AppendExec(nil, `t:say(2) t.f = print`, args()),
		command.AppendSetting(nil, 0, 0, "events", 5),
		command.AppendSetting(nil, 0, 0, "events", 100),
	}
	retained := func(r *rig) string {
		v := r.m.Publish()
		defer v.Release()
		return formatEvents(v.EventsAfter(0, 1000))
	}
	batched, single := newRig(t), newRig(t)
	batched.mustDeploy("t.lua", source)
	single.mustDeploy("t.lua", source)
	random := rand.New(rand.NewPCG(1, 0))
	for round := range 60 {
		var commands [][]byte
		for range 1 + random.IntN(12) {
			commands = append(commands, choices[random.IntN(len(choices))])
		}
		for i, res := range batched.apply(commands...) {
			batched.expect("a result", show(res), single.cmd(commands[i]))
		}
		batched.expect(fmt.Sprint("the events of round ", round), retained(batched), retained(single))
		batched.expect("the digest", batched.m.Digest().String(), single.m.Digest().String())
	}
}

func TestRefusedCommitDropsOnlyItsOwnEvents(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", emitting+`function T.replicated:refused() emit("lost") self.f = print end`)
	say := command.AppendCall(nil, 0, 0, "t", "say", args(1))
	r.apply(say, command.AppendCall(nil, 0, 0, "t", "refused", args()), say)
	v := r.m.Publish()
	defer v.Release()
	r.expect("the events", formatEvents(v.EventsAfter(0, 9)), "true; 1@2 t.x(1); 2@4 t.x(1)")
}
