package dialect

import (
	"context"
	"errors"
)

// ErrInstructions is returned when code exceeds its budget.
var ErrInstructions = errors.New("instruction limit exceeded; check for an infinite loop")

// metered is a context that counts instructions. It relies on the interpreter calling Done
// before each instruction.
type metered struct {
	context.Context
	left *int
}

// WithBudget returns a context for a Lua state that may run as many instructions as are left.
func WithBudget(ctx context.Context, left *int) context.Context { return metered{ctx, left} }

// A Wrapper is a context that adds something to one that may have a budget.
type Wrapper interface{ Unwrap() context.Context }

// bytesPerStep is the number of string bytes that are charged as one instruction.
const bytesPerStep = 16

// spend deducts n instructions and reports whether the budget is exceeded.
func (c metered) spend(n int) bool {
	*c.left = max(*c.left-n, -1) // clamp at -1, so that one large charge cannot overdraw the budget further
	return *c.left < 0
}

// spent is the closed channel that Done returns once the budget is exceeded.
var spent = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (c metered) Done() <-chan struct{} {
	if *c.left--; *c.left < 0 {
		return spent
	}
	return c.Context.Done()
}

func (c metered) Err() error {
	if *c.left < 0 {
		return ErrInstructions
	}
	return c.Context.Err()
}
