package secure

import (
	"errors"
	"fmt"
)

// Refusal is what a node answers to a dialer that has proven nothing: a number, whose
// text the other side knows.
type Refusal uint8

const (
	accepted    Refusal = iota
	NeedsLogin          // the dialer has spoken without TLS
	WrongKey            // no line of the key file is the cluster's
	WrongLogin          // unknown user or wrong secret
	Unavailable         // the node doesn't know the user, and nobody can be asked
	refusalEnd
)

var refusalTexts = [...]string{
	NeedsLogin:  "this cluster wants a login: run 'syncsh login'",
	WrongKey:    "has another key: compare --key-file",
	WrongLogin:  "unknown user or wrong secret",
	Unavailable: "can't check logins now: it hears no leader",
}

func (r Refusal) Error() string {
	if int(r) < len(refusalTexts) && r != accepted {
		return refusalTexts[r]
	}
	return fmt.Sprintf("refused for reason %d, which this version does not know", uint8(r))
}

// ErrNotProven is returned when the other side has no proof: it is no node of the
// cluster, or somebody sits between.
var ErrNotProven = errors.New("did not prove that it is of the cluster")

// ErrOpen is returned when the other side has no key and speaks in the clear.
var ErrOpen = fmt.Errorf("%w: it runs without a key", ErrNotProven)

// Credentials are what a dialing side proves: Keys, or else a user with a Secret.
type Credentials struct {
	Keys   Keys
	User   string
	Secret Secret
}

// None tells whether there is nothing to prove: the connection is one in the clear.
func (c *Credentials) None() bool { return len(c.Keys) == 0 && c.User == "" }
