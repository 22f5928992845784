package command

import "fmt"

// Code says how a command or query ended. The names are stable: scripts and
// other programs compare them.
type Code uint8

const (
	CodeOK          Code = 0
	CodeScript      Code = 1  // the method raised an error
	CodeBudget      Code = 2  // a limit was hit
	CodeNotFound    Code = 3  // no such object or method
	CodeBadArgument Code = 4  // arguments, script or command are not acceptable
	CodeOverloaded  Code = 5  // a bounded queue is full, or the disk
	CodeNoLeader    Code = 6  // no leader could be asked
	CodeTimeout     Code = 7  // no answer in time
	CodeDenied      Code = 8  // not allowed
	CodeDiverged    Code = 9  // the asked replica is out of service
	CodeClosed      Code = 10 // the node is stopping
	CodeSession     Code = 11 // the session has expired or never was
	CodeHappened    Code = 12 // the call happened before; its result was too large to be kept
	CodeForgotten   Code = 13 // what came of this call of a session is no longer known
	CodeMismatch    Code = 14 // the session has used this sequence number for a different request

	// CodeStale is raised by a client's mirror that is not known to be current. No node sends it.
	CodeStale Code = 255
)

// Outcome is what a caller knows of the effects of its call.
type Outcome uint8

const (
	Unknown  Outcome = iota // it may have happened, or may still
	Nothing                 // the call changed nothing; of a session: this try
	Happened                // once
)

// Retry says whether the same call may end otherwise if it is tried again.
type Retry uint8

const (
	Never     Retry = iota
	Anywhere        // later: other nodes would ask the same leader
	Elsewhere       // at another node
)

// codes is what each code means for a caller. After an outcome that is unknown
// only what may happen twice, or is of a session, can be tried again.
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
	CodeSession:     {"session", Nothing, Never}, // but in a new session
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

// Outcome is what is known of the effects of a call that ended so.
func (c Code) Outcome() Outcome {
	if int(c) < len(codes) {
		return codes[c].outcome
	}
	return Unknown // of a later version
}

// Retry says whether a further try may help.
func (c Code) Retry() Retry {
	if int(c) < len(codes) {
		return codes[c].retry
	}
	return Never
}

// Repeatable tells whether every call may be tried again after the code: this try did
// nothing, and another may do more.
func (c Code) Repeatable() bool { return c.Outcome() == Nothing && c.Retry() != Never }

// Settles tells whether the answer to a further try says what came of the call, whatever
// an earlier try did that got no answer. The right to call, or the session, may have ended
// after that one.
func (c Code) Settles() bool { return c.Retry() == Never && c != CodeDenied && c != CodeSession }

// Unsettled is the result of a call of which an earlier try got no answer, when the last
// one ended with a code that doesn't settle it.
func Unsettled(last string) Result {
	return Result{Code: CodeTimeout, Message: "an earlier attempt got no response, and the last one failed with: " + last + "; outcome unknown"}
}

// ParseCode finds the code of an error by its name.
func ParseCode(name string) (Code, bool) {
	for c := CodeScript; int(c) < len(codes); c++ {
		if codes[c].name == name {
			return c, true
		}
	}
	return CodeOK, false
}
