package shell

import (
	"context"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Request sends a linearizable request for the running task, and lets other tasks run until the
// response arrives. It must be called from a function that Lua invoked.
func (s *Session) Request(l *lua.LState, op wire.Op, payload []byte) (command.Result, error) {
	return s.request(l, op, wire.Linearizable, payload)
}

// Deployer returns a deploy.Deployer that uses Request. Client code sees the new objects and
// methods as soon as a deploy returns.
func (s *Session) Deployer(l *lua.LState) deploy.Deployer { return taskDeployer{s, l} }

type taskDeployer struct {
	session *Session
	thread  *lua.LState
}

func (d taskDeployer) Describe(context.Context) (command.Description, error) {
	err := d.session.refresh(d.thread)
	return *d.session.Description(), err
}

func (d taskDeployer) Deploy(_ context.Context, scripts []command.Script) (report []string, index uint64, err error) {
	if err := d.session.afterChanges(); err != nil { // asynchronous calls were meant for the old code
		return nil, 0, err
	}
	result, err := d.session.Request(d.thread, wire.OpDeploy, command.AppendDeploy(nil, 0, 0, scripts))
	if err != nil {
		return nil, 0, err
	}
	if report, err = command.ReadReport(result); err != nil {
		return nil, 0, err
	}
	return report, result.Index, d.session.refresh(d.thread)
}
