package interrupt

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
)

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		if err := Await(ctx, func() error { return io.EOF }); err != io.EOF {
			t.Errorf("got %v, expected the work's error", err)
		}
		err := Await(ctx, func() error {
			cancel()
			<-t.Context().Done()
			return nil
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v during endless work, expected the context's error", err)
		}
	})
}
