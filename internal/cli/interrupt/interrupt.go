// Package interrupt lets Ctrl-C, SIGTERM and SIGHUP end a command in good order.
package interrupt

import "context"

// Await returns the result of work, or the context's error as soon as it has one. In that case work continues
// until the process exits. So it must leave nothing to clean up, and the caller must not use what it writes.
func Await(ctx context.Context, work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
