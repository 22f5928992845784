package shell

import (
	"reflect"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// A liveResult lets the handle of a live query show the script's own writes.
//
// A watch sends only results that differ, so its silence does not tell whether it has seen a
// write. The first read after a write therefore runs the query. If that confirms the watch's
// result, later reads are local again. A result that differs is used only once, because the
// watch might skip it, and would then not report its replacement either.
type liveResult struct {
	query   []byte            // the encoded query
	watched client.WatchEvent // the watch's last result, with the last index at which it is known to be right
	readAt  uint64            // the index of the last read, which no later read may precede
	delayed bool              // the node has been unable to run the query since watched, so each read runs it
}

// delay handles the notification that a live query can't run for now, as during a stepwise
// migration. Only scheduler events may call it.
func (w *subscription) delay(why *client.Error) {
	switch {
	case w.ended:
	case w.live != nil:
		w.live.delayed = true
	default:
		w.s.output.errorf("watch of %s: %v; retrying\n", w.name, why)
	}
}

// resultCodes are the errors that count as a live query's result. Any other means that the
// query could not be run.
var resultCodes = []command.Code{command.CodeScript, command.CodeBudget, command.CodeNotFound, command.CodeBadArgument}

// currentResult returns the result of a live query, no older than the writes of the running
// task's process.
func (w *subscription) currentResult(l *lua.LState) client.WatchEvent {
	s, live := w.s, w.live
	if w.ended {
		return live.watched
	}
	s.must(l, s.afterChanges())
	t := s.sched.current
	needed := max(t.proc.written, live.readAt, 1)
	if live.watched.Index >= needed && !live.delayed {
		return live.watched
	}
	defer func(was *Process) { t.proc = was }(t.proc)
	t.proc = &Process{process: t.proc.process, cluster: w.proc.cluster}
	r, err := s.request(l, wire.OpQuery, wire.Linearizable, live.query)
	e := client.WatchEvent{Kind: client.WatchResult, Index: max(r.Index, needed)}
	if raised, ok := err.(*command.Error); ok && slices.Contains(resultCodes, raised.Code) {
		e.Err, e.Index = raised, max(e.Index, raised.Index)
	} else {
		s.must(l, err)
		e.Values, err = client.DecodeValues(r.Values)
		s.must(l, err)
	}
	live.readAt, w.index = max(live.readAt, e.Index), max(w.index, e.Index)
	switch {
	case live.watched.Index >= e.Index:
		return live.watched
	case live.watched.Kind == client.WatchResult && sameResult(live.watched, e):
		live.watched.Index = e.Index
	}
	return e
}

func sameResult(a, b client.WatchEvent) bool {
	if a.Err != nil && b.Err != nil {
		return a.Err.Message == b.Err.Message && string(a.Err.Value) == string(b.Err.Value)
	}
	return a.Err == b.Err && reflect.DeepEqual(a.Values, b.Values)
}

// value implements w.value.
func (w *subscription) value(l *lua.LState) lua.LValue {
	if w.live == nil {
		return w.news.read()
	}
	e := w.currentResult(l)
	w.warnOfProblem(e.Err)
	if e.Index == w.live.watched.Index && w.live.watched.Kind == client.WatchResult {
		return w.news.read() // already converted
	}
	return firstValue(e)
}

// warnOfProblem warns, in a spec, of an error that the query of a watch without a callback raises.
// The watch's value is then nil, which an assertion may well expect.
func (w *subscription) warnOfProblem(problem *command.Error) {
	if problem != nil && w.fn == nil && w.onError == nil && w.s.conf.Report != nil {
		w.s.Report(w.place.Diagnostic(diag.LostError, "watch of %s: %s; its value is nil; pass on_error if that is expected", w.name, luatext.Harmless(luatext.ErrorText(problem, false))))
	}
}

// currentProblem implements w.problem.
func (w *subscription) currentProblem(l *lua.LState) lua.LValue {
	problem := w.problem
	if w.live != nil {
		problem = w.currentResult(l).Err
	}
	if problem == nil {
		return lua.LNil
	}
	return w.s.errorObject(problem)
}

// firstValue returns the first value of a live query's result, or nil.
func firstValue(e client.WatchEvent) lua.LValue {
	if len(e.Values) == 0 {
		return lua.LNil
	}
	v, _ := luatext.FromGo(e.Values[0]) // nil on error
	return v
}

// explainMissing improves the error of a live query that was not found, by suggesting a name.
func (s *Session) explainMissing(l *lua.LState, o client.WatchOptions, err error) error {
	if o.Method == "" || !hasCode(err, command.CodeNotFound) || s.lookUp(l, o.Object) != nil {
		return err
	}
	if _, better := s.findMethod(o.Object, o.Method); hasCode(better, command.CodeNotFound) {
		return better
	}
	return err
}
