package web

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/watch"
)

// A result is not shared with another value, index, method or object, even if they compete for a slot.
func TestOnlyEqualResultsAreShared(t *testing.T) {
	result := func(index uint64, value int) *watch.Update {
		return &watch.Update{Index: index, Result: command.AppendOK(nil, index, encoded(value))}
	}
	var rs relayedResults
	var kept []*watch.Update
	share := func(object, method string, u, want *watch.Update) {
		t.Helper()
		kept = append(kept, u)
		if got := rs.share(object, method, u); got != want {
			t.Fatalf("%s:%s returned %x, and got the update %p with %x, want %p", object, method, u.Result, got, got.Result, want)
		}
	}
	for i := range 2 * relayedSlots {
		first := result(1, i)
		share("a", "get", first, first)
		share("a", "get", result(1, i), first)
		later := result(2, i)
		share("a", "get", later, later)
		ofOtherMethod := result(2, i)
		share("a", "list", ofOtherMethod, ofOtherMethod)
		ofOtherObject := result(2, i)
		share("b", "list", ofOtherObject, ofOtherObject)
	}
	runtime.KeepAlive(kept)
}

// A result that no relay has is garbage.
func TestSharedResultsHoldNoMemory(t *testing.T) {
	rs := new(relayedResults)
	shared := weak.Make(rs.share("a", "get", &watch.Update{Result: make([]byte, 1<<20)}))
	runtime.GC()
	if shared.Value() != nil {
		t.Error("the result is still in memory")
	}
	runtime.KeepAlive(rs)
}

// Relays get the very same text for equal results.
func TestRelaysEncodeAResultOnce(t *testing.T) {
	a := newAccount(new(Server), nil)
	var updates []*watch.Update
	var texts [][]byte
	for range 2 {
		st := newStream(a, new(options))
		st.live = new(liveQuery)
		u := &watch.Update{Index: 7, Result: command.AppendOK(nil, 7, encoded("red"))}
		text, err := st.result(u)
		if err != nil {
			t.Fatal(err)
		}
		updates, texts = append(updates, u), append(texts, text)
	}
	if &texts[0][0] != &texts[1][0] {
		t.Errorf("the result was encoded twice: %s", texts)
	}
	runtime.KeepAlive(updates)
}

// One call changes the results of several subscribers. Each gets the result for its own user, in the
// form that its method declares and its request selects.
func TestSubscribersGetTheirOwnResults(t *testing.T) {
	const script = `local M = object "mail"
function M:init() self.n = 0 end
function M.replicated:inc() self.n = self.n + 1 end
function M.query:mine() return select(2, caller()), self.n end
---@return string[], integer
function M.query:list() return {}, self.n end
---@return table<string, string>, integer
function M.query:map() return {}, self.n end
function M.query:odd() return {[7] = true}, self.n end`
	subscribers := []struct{ user, path, want string }{
		{"ann", "mine", `"ann"`},
		{"bob", "mine", `"bob"`},
		{"ann", "mine", `"ann"`},
		{"ann", "list", `[]`},
		{"ann", "map", `{}`},
		{"bob", "list", `[]`},
		{"ann", "odd", `{"7":true}`},
		{"bob", "odd?values=exact", `{"$map":[[7,true]]}`},
	}
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		s.deploySource("mail.lua", script)
		sh := s.openSharedStream(ctx)
		defer sh.body.Close()
		for i, sub := range subscribers {
			s.expect(204, "", sh.addItemRequest(i+1, "/v1/live/mail/"+sub.path), "", "Syncsh-As: "+sub.user)
		}
		for n := range 3 {
			for i, sub := range subscribers {
				sh.expectResult(i+1, fmt.Sprintf("[%s,%d]", sub.want, n))
			}
			s.expect(200, "/values", "POST /v1/call/mail/inc", "")
		}
	})
}
