package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
)

// Exit codes; docs/MONITORING.md has them too.
const (
	exitOK          = 0
	exitFailed      = 1 // a script raised an error, or something was refused or found to be wrong
	exitUsage       = 2
	exitNoLeader    = 3 // no leader or no node reachable
	exitTimeout     = 4 // outcome unknown
	exitDenied      = 5
	exitInterrupted = 130 // what shells use for a process that Ctrl-C ended
)

// usage is the error of a command line that can't be carried out as written.
func usage(format string, args ...any) error {
	return &shell.UsageError{Text: fmt.Sprintf(format, args...)}
}

// failUnless is the end of a command that has printed what it found: exit code 1
// unless all is well.
func failUnless(well bool, err error) error {
	if err == nil && !well {
		return &shell.ExitError{Code: exitFailed}
	}
	return err
}

// exitCode is the process's exit code for an error.
func exitCode(err error) int {
	var exit *shell.ExitError
	var refused *shell.UsageError
	var badFile *deploy.ArgumentError
	var call *command.Error
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &exit):
		return exit.Code
	case errors.Is(err, shell.ErrInterrupted):
		return exitInterrupted
	case errors.As(err, &refused), errors.As(err, &badFile):
		return exitUsage
	case errors.As(err, &call):
		switch {
		case call.Code == command.CodeDenied:
			return exitDenied
		case call.Code.Outcome() == command.Unknown:
			return exitTimeout
		case call.Code.Retry() == command.Elsewhere:
			return exitNoLeader
		}
	case errors.Is(err, context.DeadlineExceeded):
		return exitTimeout
	}
	return exitFailed
}
