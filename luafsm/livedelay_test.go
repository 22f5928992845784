package luafsm

import "testing"

// A delayedClient counts the delays that are reported to a subscription.
type delayedClient struct {
	liveClient
	delays int
}

func (c *delayedClient) Delayed([]byte) { c.delays++ }

// A live query can't run while its object is being migrated. Each subscriber must be told of that
// delay when it subscribes, even if it is not the query's first subscriber. The notice can't wait
// for the next log entry, because a halted migration writes none.
func TestEverySubscriberLearnsThatItsQueryIsDelayed(t *testing.T) {
	r, l := newLiveBox(t)
	r.deploy("box.lua", `local Box = object("box", {version = 2, stepwise = true})
function Box.query:sold() return self.total end
function Box:migrate(from, cursor) return (cursor or 0) + 1 end`)
	if !r.m.Migrating("box") {
		t.Fatal("the object is not migrating")
	}
	for i := range 2 {
		c := new(delayedClient)
		l.Subscribe("", "box", "sold", args(), c)
		r.catchUp(l)
		if c.delays != 1 || len(c.results) > 0 {
			t.Errorf("subscriber %d got %d delays and %d results, want 1 and 0", i+1, c.delays, len(c.results))
		}
	}
}
