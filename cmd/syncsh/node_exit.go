package main

import (
	"errors"

	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/luafsm"
)

// exitError returns the error with which the command ends after its node has failed with cause.
// reported is that error as it is worded for the user.
func (f *nodeFlags) exitError(cause, reported error) error {
	if startup.RefusesData(cause) && f.badDataExitCode != 0 {
		return &codedError{reported, int(f.badDataExitCode)}
	}
	return reported
}

// stopError returns the error with which the command ends after its running node has stopped by itself.
func (f *nodeFlags) stopError(cause error) error {
	switch {
	case errors.Is(cause, node.ErrRefused):
		return startup.Error(cause)
	case errors.Is(cause, luafsm.ErrVersion):
		return f.exitError(cause, startup.DataError(cause))
	}
	// What was corrupt may be a snapshot from the leader. If it is the node's own data, the next start refuses it.
	return startup.DataError(cause)
}
