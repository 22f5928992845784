package access

import (
	"errors"
	"fmt"
)

// Errors from this package are part of replicated results, so log entries of machine
// version 3 and earlier must replay with the wording of their time.

// A rewordedError also holds the message that it had up to machine version 3.
type rewordedError struct{ text, old string }

func (e *rewordedError) Error() string { return e.text }

// reworded returns an error whose current and old message are formatted from the same
// arguments.
func reworded(format, oldFormat string, args ...any) error {
	return &rewordedError{fmt.Sprintf(format, args...), fmt.Sprintf(oldFormat, args...)}
}

// OldText returns the message that err had up to machine version 3.
func OldText(err error) string {
	if e, ok := errors.AsType[*rewordedError](err); ok {
		return e.old
	}
	return err.Error()
}

// OldDenied returns the message that Denied returned up to machine version 3.
func (r Rights) OldDenied(user string, n Need) string { return OldText(r.denial(user, n)) }
