package shell

import (
	"context"
	"errors"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/dialect"
)

// An Actor is a Cluster, other than a client.Client, that can act for a user.
type Actor interface {
	// ActingAs is like client.Client.As.
	ActingAs(name string) Cluster
}

// actingAs returns a view of p whose requests act for name.
func (p *Process) actingAs(name string) (*Process, error) {
	if err := command.CheckActing(name); err != nil {
		return nil, err
	}
	switch c := p.cluster.(type) {
	case *client.Client:
		return &Process{process: p.process, cluster: c.As(name), acting: true}, nil
	case Actor:
		return &Process{process: p.process, cluster: c.ActingAs(name), acting: true}, nil
	}
	return nil, errors.New("acting for a user requires a running cluster")
}

// luaActingAs implements acting_as(name, f, ...). The timers, callbacks and watches that f
// starts inherit the task's process, so they go on acting for name, while other tasks don't.
func (s *Session) luaActingAs(l *lua.LState) int {
	name, f := l.CheckString(1), l.CheckFunction(2)
	t := s.sched.current
	view, err := t.proc.actingAs(name)
	if err != nil {
		l.ArgError(1, err.Error())
	}
	defer func(was *Process) { t.proc = was }(t.proc)
	t.proc = view
	return dialect.ReturnCall(l, f, Args(l, 3)...)
}

// A coroutineContext is the context of the task that last resumed a coroutine. It also holds the
// coroutine's creator, for which a Lua thread has no other place.
type coroutineContext struct {
	context.Context
	creator *Process
}

// Unwrap implements dialect.Wrapper.
func (c coroutineContext) Unwrap() context.Context { return c.Context }

// enterCoroutine prepares to resume thread, which acts for the user that it was created for.
// The caller must restore t.proc afterwards.
//
// In a spec, another client may resume it. Its requests are then that client's, which is
// an error if either acts for a user.
func (t *task) enterCoroutine(l, thread *lua.LState) {
	c, ok := thread.Context().(coroutineContext)
	switch {
	case !ok: // a task's own thread
		thread.SetContext(t.ctx)
		return
	case c.creator.process == t.proc.process:
		t.proc = c.creator
	case c.creator.acting || t.proc.acting:
		l.RaiseError("can't resume another client's coroutine if either acts for a user")
	}
	thread.SetContext(coroutineContext{t.ctx, c.creator})
}

// Use sends the requests of later inputs to c, which must be a view of Config.Cluster or that
// cluster itself. Running timers and watches are unaffected.
func (s *Session) Use(ctx context.Context, c Cluster) error {
	return s.do(ctx, func(*task) error {
		s.main = &Process{process: s.main.process, cluster: c}
		return nil
	})
}
