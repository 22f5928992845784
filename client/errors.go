package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/syncsh/syncsh/internal/command"
)

// Codes of errors.
const (
	CodeOK          Code = command.CodeOK
	CodeScript      Code = command.CodeScript      // the method raised an error
	CodeBudget      Code = command.CodeBudget      // a limit was hit
	CodeNotFound    Code = command.CodeNotFound    // no such object or method
	CodeBadArgument Code = command.CodeBadArgument // arguments, script or command are not acceptable
	CodeOverloaded  Code = command.CodeOverloaded  // a bounded queue is full; nothing happened
	CodeNoLeader    Code = command.CodeNoLeader    // no leader could be asked, or no node; nothing happened
	CodeTimeout     Code = command.CodeTimeout     // outcome unknown
	CodeDenied      Code = command.CodeDenied      // not allowed
	CodeDiverged    Code = command.CodeDiverged    // the asked replica is out of service; nothing happened
	CodeClosed      Code = command.CodeClosed      // the node or the client is closed; nothing happened
	CodeSession     Code = command.CodeSession     // the cluster keeps ending the client's sessions; nothing happened
	CodeHappened    Code = command.CodeHappened    // the call happened, but its answer was lost and its result too large to be kept
	CodeForgotten   Code = command.CodeForgotten   // of a program that numbers its calls itself: it has acknowledged this one
	CodeMismatch    Code = command.CodeMismatch    // of such a program: it has used this number for a different call; nothing happened
	CodeStale       Code = command.CodeStale       // a Mirror is not known to be current; it recovers by itself
)

// CodeOf is the code of an error of this package, CodeOK for nil, and
// CodeBadArgument for any other error.
func CodeOf(err error) Code {
	if err == nil {
		return CodeOK
	}
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return CodeBadArgument
}

// withCause makes errors.Is find context.Canceled or context.DeadlineExceeded in the error of
// an operation that was cut short. expired says that it stopped because no time was left.
func withCause(ctx context.Context, err error, expired bool) error {
	e, ok := err.(*Error)
	if !ok || e.Code.Retry() == command.Never || ctx.Err() == nil && !expired {
		return err
	}
	caused := *e // requests may share an error
	caused.Cause = cmp.Or(ctx.Err(), context.DeadlineExceeded)
	return &caused
}

func errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func badArgument(format string, args ...any) *Error {
	return errorf(CodeBadArgument, format, args...)
}

func unreadable(err error) *Error { return badArgument("malformed response from the node: %v", err) }

// cause is what a person wants to know of a network error: without the address,
// which stands before it, and the name of the system call.
func cause(err error) string {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Message
	}
	if e := (*net.OpError)(nil); errors.As(err, &e) {
		err = e.Err
	}
	if e := (*os.SyscallError)(nil); errors.As(err, &e) {
		err = e.Err
	}
	if e := net.Error(nil); errors.As(err, &e) && e.Timeout() {
		return "timed out"
	}
	return err.Error()
}
