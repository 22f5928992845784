package vm

import (
	"errors"

	"github.com/syncsh/syncsh/internal/command"
)

// A Failure is an error that ends a call, with its error code.
type Failure struct {
	Code command.Code
	Text string
}

// Fail returns a Failure.
func Fail(code command.Code, text string) *Failure { return &Failure{Code: code, Text: text} }

func (f *Failure) Error() string { return f.Text }

// These errors are fatal: pcall cannot catch them.
var (
	ErrInstructions = Fail(command.CodeBudget, "instruction limit reached")
	ErrStringBytes  = Fail(command.CodeBudget, "string too long")
	ErrCallBytes    = Fail(command.CodeBudget, "memory limit of a call reached")
	ErrStack        = Fail(command.CodeBudget, "stack overflow")
	ErrUpvalues     = Fail(command.CodeBudget, "too many variables are shared with functions")
	ErrInternal     = Fail(command.CodeScript, "internal error of the interpreter")
)

// Interruption returns the failure of a query whose Yield or Lend has returned err.
func Interruption(err error) *Failure {
	if e, ok := errors.AsType[*command.Error](err); ok {
		return Fail(e.Code, e.Message)
	}
	return Fail(command.CodeTimeout, err.Error())
}
