package model

import (
	"bytes"
	"fmt"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// liveQuery is a query whose result the state machine keeps up to date, together with the latest
// result that it has delivered.
type liveQuery struct {
	*luafsm.Subscription
	object, method string
	args           []byte
	result         command.Result
}

func (q *liveQuery) Result(result []byte) { q.result = decodeResult(result) }
func (q *liveQuery) Delayed([]byte)       {}
func (q *liveQuery) Evicted()             { panic("a live query was evicted without a limit") }

// checkLive starts live queries at random times. After each log entry, it runs each query again
// from scratch, and the two results must match. It skips a query whose object is unavailable
// because of a migration.
func checkLive(r *run) error {
	m, random := newMachine(), r.random()
	live := luafsm.NewLive(luafsm.NewQuerier())
	var queries []*liveQuery
	for _, e := range r.entries {
		apply(m, e.Entry, nil)
		if random.IntN(6) == 0 {
			path := [][]any{nil, {"rows"}, {"rows", 1.0}, {"junk", 1.0}, {"trail"}}[random.IntN(5)]
			q := &liveQuery{object: objects[random.IntN(len(objects))], method: []string{"look", "peek", "audit"}[random.IntN(3)], args: must(client.EncodeArgs(path...))}
			q.Subscription = live.Subscribe("", q.object, q.method, q.args, q)
			queries = append(queries, q)
		}
		live.Advance(m.LiveStep(true))
		for live.Run() {
		}
		live.Release()
		for _, q := range queries {
			want := query(m, command.AppendQuery(nil, q.object, q.method, q.args))
			switch got, at := q.result, live.RightAt(q.Subscription); {
			case (at == e.Index) == (want.Code == command.CodeOverloaded):
				return fmt.Errorf("index %d: the live query %s:%s%v is at index %d, and the query gives %s", e.Index, q.object, q.method, decode(q.args), at, want.Code)
			case at == e.Index && (got.Code != want.Code || got.Message != want.Message || !bytes.Equal(got.Values, want.Values)):
				return fmt.Errorf("index %d: the live query %s:%s%v has %v %s; want %v %s",
					e.Index, q.object, q.method, decode(q.args), decode(got.Values), got.Message, decode(want.Values), want.Message)
			}
		}
	}
	return nil
}
