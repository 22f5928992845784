package node

import (
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

// A replay takes several responses, which end at a number of events, of bytes, and of other topics'
// events. The subscriber gets each event once and in order, and then the new ones.
func TestReplayCrossesPageLimits(t *testing.T) {
	_, cl := startTallyNode(t, Config{})
	const script = `local L = object "loud"
function L:init() self.n = {a = 0, b = 0} end
function L.replicated:say(topic, count, size)
  for _ = 1, count do self.n[topic] = self.n[topic] + 1 emit(topic, self.n[topic], ("x"):rep(size)) end
end`
	if _, _, err := cl.Deploy(t.Context(), []command.Script{{Name: "loud.lua", Source: script}}); err != nil {
		t.Fatal(err)
	}
	say := func(topic string, calls, count, size int) {
		for range calls {
			if _, err := cl.Call(t.Context(), "loud", "say", topic, count, size); err != nil {
				t.Fatal(err)
			}
		}
	}
	say("a", 3, 500, 0)
	say("b", 42, 500, 0)
	say("a", 10, 1, 60_000)
	const retained = 3*500 + 10

	w := watchAt(t, cl, client.WatchOptions{Topic: "a", Resume: true})
	for want := int64(1); want <= retained+1; want++ {
		if got := w.next().Event.Values[0]; got != want {
			t.Fatalf("got event %v, want %d", got, want)
		}
		if want == retained {
			say("a", 1, 1, 0)
		}
	}
}
