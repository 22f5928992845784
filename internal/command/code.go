package command

import "fmt"

// Code classifies the result of a command or query. The names are stable, because scripts
// and other programs compare them.
type Code uint8

const (
	CodeOK          Code = 0
	CodeScript      Code = 1  // the method raised an error
	CodeBudget      Code = 2  // a resource limit was exceeded
	CodeNotFound    Code = 3  // no such object or method
	CodeBadArgument Code = 4  // invalid arguments, script or command
	CodeOverloaded  Code = 5  // a bounded queue or the disk is full
	CodeNoLeader    Code = 6  // no leader was reachable
	CodeTimeout     Code = 7  // no response before the timeout
	CodeDenied      Code = 8  // permission denied
	CodeDiverged    Code = 9  // the replica is out of service
	CodeClosed      Code = 10 // the node is stopping
	CodeSession     Code = 11 // the session has expired or never existed
	CodeHappened    Code = 12 // the call has already run, and its result was too large to keep
	CodeForgotten   Code = 13 // the result of this session call has been discarded
	CodeMismatch    Code = 14 // the session has used this sequence number for a different request

	// CodeStale is returned by a client's mirror that may be out of date. No node sends it.
	CodeStale Code = 255
)

// Outcome is what a caller knows about the effect of its call.
type Outcome uint8

const (
	Unknown  Outcome = iota // the call may have run, or may still run
	Nothing                 // the call had no effect, although an earlier attempt in its session may have had one
	Happened                // the call ran exactly once
)

// Retry says whether and where retrying a call may give a different result.
type Retry uint8

const (
	Never     Retry = iota
	Anywhere        // retry later; switching nodes won't help, because all of them use the same leader
	Elsewhere       // retry on another node
)

// codes defines what each code means for a caller. After an unknown outcome, only
// idempotent requests and session calls may be retried.
var codes = [...]struct {
	name    string
	outcome Outcome
	retry   Retry
}{
	CodeOK:          {"ok", Happened, Never},
	CodeScript:      {"script", Nothing, Never},
	CodeBudget:      {"budget", Nothing, Never},
	CodeNotFound:    {"not_found", Nothing, Never},
	CodeBadArgument: {"bad_argument", Nothing, Never},
	CodeOverloaded:  {"overloaded", Nothing, Anywhere},
	CodeNoLeader:    {"no_leader", Nothing, Elsewhere},
	CodeTimeout:     {"timeout", Unknown, Elsewhere},
	CodeDenied:      {"denied", Nothing, Never},
	CodeDiverged:    {"diverged", Nothing, Elsewhere},
	CodeClosed:      {"closed", Nothing, Elsewhere},
	CodeSession:     {"session", Nothing, Never}, // a retry in a new session may succeed
	CodeHappened:    {"happened", Happened, Never},
	CodeForgotten:   {"forgotten", Unknown, Never},
	CodeMismatch:    {"mismatch", Nothing, Never},
}

func (c Code) String() string {
	if int(c) < len(codes) {
		return codes[c].name
	}
	if c == CodeStale {
		return "stale"
	}
	return fmt.Sprintf("code_%d", uint8(c))
}

// Outcome returns what is known about the effect of a call that ended with c.
func (c Code) Outcome() Outcome {
	if int(c) < len(codes) {
		return codes[c].outcome
	}
	return Unknown // a code from a later release
}

// Retry returns whether and where a retry may succeed.
func (c Code) Retry() Retry {
	if int(c) < len(codes) {
		return codes[c].retry
	}
	return Never
}

// Repeatable reports whether the request had no effect and a retry may succeed.
func (c Code) Repeatable() bool { return c.Outcome() == Nothing && c.Retry() != Never }

// Settles reports whether c is the final outcome of a retried call, even if an earlier
// attempt got no response. CodeDenied and CodeSession are not final: the earlier attempt
// may have run before the permission was revoked or the session expired.
func (c Code) Settles() bool { return c.Retry() == Never && c != CodeDenied && c != CodeSession }

// Unsettled returns the result of a call whose outcome is unknown because an earlier
// attempt got no response. last is the error message of the final attempt.
func Unsettled(last string) Result {
	return Result{Code: CodeTimeout, Message: "an earlier attempt got no response, and the last one failed with: " + last + "; outcome unknown"}
}

// ParseCode returns the error code with the given name.
func ParseCode(name string) (Code, bool) {
	for c := CodeScript; int(c) < len(codes); c++ {
		if codes[c].name == name {
			return c, true
		}
	}
	return CodeOK, false
}
