package secure

import (
	"errors"
	"fmt"
)

// A Refusal is the code that a node sends to a dialer that fails to authenticate.
type Refusal uint8

const (
	accepted    Refusal = iota
	NeedsLogin          // the dialer did not use TLS; clients match on this code's text
	WrongKey            // none of the dialer's keys is a cluster key
	WrongLogin          // unknown user or wrong secret
	Unavailable         // the node doesn't know the user and can't reach a leader
	refusalEnd
)

var refusalTexts = [...]string{
	NeedsLogin:  "this cluster wants a login: run 'syncsh login'",
	WrongKey:    "has another key: compare --key-file",
	WrongLogin:  "unknown user or wrong secret",
	Unavailable: "can't verify credentials without a leader",
}

func (r Refusal) Error() string {
	if int(r) < len(refusalTexts) && r != accepted {
		return refusalTexts[r]
	}
	return fmt.Sprintf("refused with unknown reason code %d", uint8(r))
}

// ErrNotProven is returned when the peer fails to authenticate: it is not a node of this
// cluster, or the connection is being intercepted.
var ErrNotProven = errors.New("failed to authenticate as a cluster member")

// ErrOpen is returned when the peer has no key and responds in plaintext.
var ErrOpen = fmt.Errorf("%w: it runs without a key", ErrNotProven)

// Credentials authenticate a dialer: either Keys, or User and Secret.
type Credentials struct {
	Keys   Keys
	User   string
	Secret Secret
}

// None reports whether c is empty, in which case the connection is plaintext.
func (c *Credentials) None() bool { return len(c.Keys) == 0 && c.User == "" }
