// Package clierr defines the errors that the commands and the shell have in common.
package clierr

import (
	"errors"
	"fmt"
)

// ErrInterrupted is returned when running code is cancelled, for example by Ctrl-C.
var ErrInterrupted = errors.New("interrupted")

// UsageError is returned for an invalid command or invalid arguments.
type UsageError struct{ Text string }

func (e *UsageError) Error() string { return e.Text }

// Usagef returns a UsageError with a formatted text.
func Usagef(format string, args ...any) error {
	return &UsageError{Text: fmt.Sprintf(format, args...)}
}

// ExitError is returned when client code called exit, or a signal ends the command.
type ExitError struct{ Code int }

func (e *ExitError) Error() string { return fmt.Sprintf("exit %d", e.Code) }
