package command

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ActingSince is the first machine version in which a command can act for a user, and in
// which SetUser accepts the permission to do so, or permissions without keys.
const ActingSince = 4

// ActingBytesMax limits the name that a request acts for.
const ActingBytesMax = 256

// CheckActing rejects a name that nobody can act for. Unicode guarantees that the set of
// control characters never changes, so all replicas agree on the result.
func CheckActing(name string) error {
	switch {
	case name == "":
		return errors.New("the name to act for is empty")
	case len(name) > ActingBytesMax:
		return fmt.Errorf("the name to act for is %d bytes long, but the limit is %d", len(name), ActingBytesMax)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("can't act for %q: expected UTF-8 without control characters", name)
	}
	return nil
}
