package shell

import (
	"errors"
	"fmt"
	"slices"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

const (
	// unawaitedMax limits how many failed calls are kept for the error report.
	unawaitedMax = 16
	// unawaitedDelay is the delay before warning that a failed call was not awaited.
	unawaitedDelay = 10 * time.Second
)

// unawaited tracks failed asynchronous calls that have no callback and have not been
// awaited. If any remain when a script ends, the script fails.
type unawaited struct {
	count  int
	first  []*handle
	warned bool // a warning is scheduled, or the last one still applies
}

// noteFailure reports the error of a call that nothing awaits, unless its callback receives it.
func (s *Session) noteFailure(h *handle, err error, callback *lua.LFunction) {
	switch {
	case callback == nil && s.conf.KeepGoing:
		s.uncaught(h.proc.ctx, h.name, err)
	case h.proc.ctx.Err() != nil:
	case s.conf.World != nil && Unavailable(err): // specs cause outages on purpose
	case callback == nil:
		s.noteUnawaited(h)
	case !callback.IsG && callback.Proto.IsVarArg == 0 && callback.Proto.NumParameters < 2:
		// Only a warning, because a working script may take a nil result for failure.
		s.Report(DefinitionOf(callback).Diagnostic(diag.LostError, "%s failed, and its callback has no second parameter for the error: %s", h.name, luatext.ErrorText(err, false)))
	}
}

func (s *Session) noteUnawaited(h *handle) {
	if s.Ignores(diag.UnawaitedCall, h.place) {
		return
	}
	u := &s.unawaited
	u.count, h.ignored = u.count+1, true
	if len(u.first) < unawaitedMax {
		u.first = append(u.first, h)
	}
	if u.warned || s.conf.World != nil {
		return
	}
	u.warned = true
	s.after(unawaitedDelay, func() {
		s.sched.post(func() {
			u.warned = u.count > 0
			s.ReportUnawaited()
		})
	})
}

// ReportUnawaited reports the asynchronous calls that have failed without anything to receive the
// error, if there are any. It must be called from a task.
func (s *Session) ReportUnawaited() {
	u := &s.unawaited
	var at dialect.Position
	if len(u.first) > 0 {
		at = u.first[0].place
	}
	if err := u.err(); err != nil {
		s.Report(at.Diagnostic(diag.UnawaitedCall, "%s", luatext.ErrorText(err, false)))
	}
}

// Unavailable reports whether a call failed only because the cluster was out of reach.
func Unavailable(err error) bool {
	failed, ok := errors.AsType[*command.Error](err)
	return ok && failed.Code.Retry() == command.Elsewhere
}

func (u *unawaited) remove(h *handle) {
	if h.ignored {
		u.count, h.ignored = u.count-1, false
		u.first = slices.DeleteFunc(u.first, func(x *handle) bool { return x == h })
	}
}

// err wraps the error of the first unawaited failed call, or returns nil if there is none.
func (u *unawaited) err() error {
	if u.count == 0 {
		return nil
	}
	text := tty.Count(u.count, "asynchronous call") + " failed with no await or callback to receive the error"
	if len(u.first) == 0 {
		return errors.New(text)
	}
	return fmt.Errorf("%s: %s: %w", text, u.first[0].name, u.first[0].err)
}
