// Package progress lets the command line hear how far a deploy has come, without an option in the public client.
package progress

import (
	"context"
	"fmt"
	"io"
	"time"
)

// progressEvery is the interval between progress lines.
const progressEvery = time.Second

type progressKey struct{}

type progress struct {
	out     io.Writer
	printed time.Time
}

// With returns a context for one deploy, which then writes to out how far its indexes have been built.
func With(ctx context.Context, out io.Writer) context.Context {
	return context.WithValue(ctx, progressKey{}, &progress{out: out})
}

// Report writes a line, if ctx comes from With and the last line is not too recent.
func Report(ctx context.Context, line string) {
	if p, ok := ctx.Value(progressKey{}).(*progress); ok && time.Since(p.printed) >= progressEvery {
		fmt.Fprintln(p.out, line)
		p.printed = time.Now()
	}
}
