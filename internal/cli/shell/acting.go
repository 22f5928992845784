package shell

import (
	"context"
	"errors"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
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
		return &Process{p.process, c.As(name)}, nil
	case Actor:
		return &Process{p.process, c.ActingAs(name)}, nil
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
	return returnCall(l, f, Args(l, 3)...)
}

// Use sends the requests of later inputs to c, which must be a view of Config.Cluster or that
// cluster itself. Running timers and watches are unaffected.
func (s *Session) Use(ctx context.Context, c Cluster) error {
	return s.do(ctx, func(*task) error {
		s.main = &Process{s.main.process, c}
		return nil
	})
}
