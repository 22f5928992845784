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

// Error codes.
const (
	CodeOK          Code = command.CodeOK
	CodeScript      Code = command.CodeScript      // the method raised an error
	CodeBudget      Code = command.CodeBudget      // a resource limit was exceeded
	CodeNotFound    Code = command.CodeNotFound    // no such object or method
	CodeBadArgument Code = command.CodeBadArgument // invalid arguments, script or command
	CodeOverloaded  Code = command.CodeOverloaded  // a bounded queue is full; nothing happened
	CodeNoLeader    Code = command.CodeNoLeader    // there is no leader, or all nodes are unreachable; nothing happened
	CodeTimeout     Code = command.CodeTimeout     // outcome unknown
	CodeDenied      Code = command.CodeDenied      // permission denied
	CodeDiverged    Code = command.CodeDiverged    // the replica is out of service; nothing happened
	CodeClosed      Code = command.CodeClosed      // the node or the client is closed; nothing happened
	CodeSession     Code = command.CodeSession     // the client's sessions keep expiring; nothing happened
	CodeHappened    Code = command.CodeHappened    // the call ran, but its response was lost and its result was too large to keep
	CodeForgotten   Code = command.CodeForgotten   // the call's result was discarded after the caller acknowledged it; only for callers that assign sequence numbers
	CodeMismatch    Code = command.CodeMismatch    // the caller assigned this sequence number to a different call; nothing happened
	CodeStale       Code = command.CodeStale       // a mirror or live query may be out of date; it recovers automatically
)

// CodeOf returns the Code of the *Error in err's chain. It returns CodeOK if err is nil,
// and CodeBadArgument for any other error.
func CodeOf(err error) Code {
	if err == nil {
		return CodeOK
	}
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return CodeBadArgument
}

// withCause attaches context.Canceled or context.DeadlineExceeded to the error of an
// interrupted operation. The caller sets expired if the operation timed out.
func withCause(ctx context.Context, err error, expired bool) error {
	e, ok := err.(*Error)
	if !ok || e.Code.Retry() == command.Never || (ctx.Err() == nil && !expired) {
		return err
	}
	caused := *e // copy, because several requests may share one error
	caused.Cause = cmp.Or(ctx.Err(), context.DeadlineExceeded)
	if errors.Is(e, ErrOtherCluster) {
		caused.Cause = errors.Join(caused.Cause, ErrOtherCluster)
	}
	return &caused
}

func errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func badArgument(format string, args ...any) *Error {
	return errorf(CodeBadArgument, format, args...)
}

func unreadable(err error) *Error { return badArgument("malformed response from the node: %v", err) }

// cause returns the text of a network error without the name of the system call, and
// without the address, which callers print themselves.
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
