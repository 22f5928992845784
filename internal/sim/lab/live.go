package lab

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// rerunEvery is how often a live query runs while nothing is applied, in case it calls now().
const rerunEvery = time.Second

// liveQuery is the state of a Watch of a query. Unlike a real node, the simulation does not
// record what a query reads: it reruns every query after every entry.
type liveQuery struct {
	running bool // a read is in flight
	due     bool // another read must follow this one
	ranAt   time.Duration
	index   raft.Index // index of the last result
	last    command.Result
}

// Work implements virtual.Host. It updates the watches if an entry was applied.
func (m *member) Work(works []replica.Work, done *replica.Done) int {
	n := m.Process.Work(works, done)
	if slices.ContainsFunc(works[:n], func(w replica.Work) bool { return w.Kind == replica.WorkApply }) {
		m.rerunQueries(0)
		for _, w := range m.watches {
			w.noteApplied()
		}
	}
	return n
}

// rerunQueries reruns the node's live queries that have not run for the given time.
func (m *member) rerunQueries(age time.Duration) {
	for _, w := range m.watches {
		if w.o.Method != "" && m.w.clock.Now-w.query.ranAt >= age {
			w.query.ranAt, w.query.due = m.w.clock.Now, true
			w.rerunIfDue()
		}
	}
}

func (w *Watch) rerunIfDue() {
	if q := &w.query; q.due && !q.running {
		q.due = false
		w.read()
	}
}

// A queryRun is one run of a live query. Its result is ignored once the watch has left the node.
type queryRun struct {
	w      *Watch
	number uint64
}

// User implements virtual.Sender.
func (r queryRun) User() access.User { return r.w.c.user }

// Reply implements replica.Replier. It receives only errors.
func (r queryRun) Reply(id uint64, result []byte) { r.w.Reply(id, result) }

// Read implements virtual.Reader. It sends the query's result, if that has changed.
func (r queryRun) Read(querier *luafsm.Querier, v *luafsm.Version) {
	w, q := r.w, &r.w.query
	if w.stopped || w.number != r.number {
		return
	}
	d := codec.NewDecoder(querier.Query(v, w.o.Query, nil))
	res, err := command.DecodeResult(&d)
	res.Index = uint64(v.Index())
	raised := res.Code == command.CodeScript || res.Code == command.CodeBudget
	migrating := res.Code == command.CodeOverloaded
	switch {
	case err != nil:
	case w.began && !v.HasSince(w.o.Object, q.index):
		err = &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf("the object %q was dropped", w.o.Object)}
	case !w.began && !raised && !migrating:
		err = res.Err()
	}
	if err != nil {
		w.arrive(Update{Index: res.Index, Err: err})
		w.Stop()
		return
	}
	if !migrating && (!w.began || !sameResult(res, q.last)) {
		w.arrive(Update{Index: res.Index, Began: !w.began, Result: &res})
		w.began = true
		q.last = res
		q.index = v.Index()
	}
	if !migrating {
		w.sent = v.Index()
	}
	q.running = false
	w.rerunIfDue()
}

func sameResult(a, b command.Result) bool {
	return a.Code == b.Code && a.Message == b.Message && bytes.Equal(a.Values, b.Values) && bytes.Equal(a.Value, b.Value)
}
