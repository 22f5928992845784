package luafsm

import "testing"

// A delayedClient is a subscriber to a live query. It counts how often it is notified that the
// query is delayed, that is, can't run for now.
type delayedClient struct {
	liveClient
	delays int
}

func (c *delayedClient) Delayed([]byte) { c.delays++ }

// A live query can't run while its object is being migrated. Each subscriber must be notified of
// that delay as soon as it subscribes, even if the query already has other subscribers. The
// notification can't wait for the next log entry, because none may arrive if the migration has
// halted.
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
