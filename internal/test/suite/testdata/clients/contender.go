// This program is a contender of helpertable_test.go. Its argument selects the generated Go client,
// with which it is built, or the Lua shell.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell"
)

type contention struct {
	Connect, Object, Instance, Mode string
	Wait                            float64
}

var (
	input      = bufio.NewScanner(os.Stdin)
	errTimeout = errors.New("timeout")
)

func main() {
	for input.Scan() {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		err := contend(ctx, input.Bytes())
		stop()
		switch {
		case err == nil:
			fmt.Println("done")
		case errors.Is(err, errTimeout), errors.Is(err, client.ErrLocked):
			fmt.Println("timeout")
		case errors.Is(err, clierr.ErrInterrupted), errors.Is(err, context.Canceled), errors.Is(err, context.Cause(ctx)):
			fmt.Println("cancelled")
		default:
			fmt.Println(err)
		}
	}
}

func work() {
	fmt.Println("working")
	input.Scan()
}

func contend(ctx context.Context, line []byte) error {
	var how contention
	if err := json.Unmarshal(line, &how); err != nil {
		return err
	}
	target, err := client.ParseTarget(how.Connect)
	if err != nil {
		return err
	}
	c, err := client.Dial(ctx, client.Config{Addrs: target.Addrs, User: target.User, Secret: target.Secret, Timeout: time.Minute})
	if err != nil {
		return err
	}
	defer c.Close()
	if os.Args[1] == "lua" {
		return inLua(ctx, c, how)
	}
	return inGo(ctx, c, how)
}

func inGo(ctx context.Context, c *client.Client, how contention) error {
	wait := time.Duration(how.Wait * float64(time.Second))
	options := client.HoldOptions{TTL: time.Hour, Wait: wait}
	if how.Mode == "read" { // "write" is the default
		options.Mode = how.Mode
	}
	holding := func(context.Context, int64) error {
		work()
		return nil
	}
	switch how.Object {
	case "lock":
		return NewLock(c, how.Instance).Hold(ctx, "door", options, holding)
	case "semaphore":
		return NewSemaphore(c, how.Instance).Hold(ctx, "door", options, holding)
	case "rwlock":
		return NewRwlock(c, how.Instance).Hold(ctx, "door", options, holding)
	}
	consume := NewQueue(c, how.Instance).Consume
	if how.Object == "pqueue" {
		consume = NewPqueue(c, how.Instance).Consume
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait, errTimeout)
	defer cancel()
	stop := make(chan struct{})
	return consume(ctx, client.ConsumeOptions{TTL: time.Hour, Stop: stop}, func(context.Context, client.Job) error {
		work()
		close(stop)
		return nil
	})
}

func inLua(ctx context.Context, c *client.Client, how contention) error {
	var acquire string
	finish := "assert(got:release())"
	switch how.Object {
	case "lock", "semaphore":
		acquire = fmt.Sprintf(`hold("door", "p%d", 3600, nil, %v)`, os.Getpid(), how.Wait)
	case "rwlock":
		acquire = fmt.Sprintf(`hold("door", "p%d", %q, 3600, nil, %v)`, os.Getpid(), how.Mode, how.Wait)
	default:
		acquire = fmt.Sprintf("take(%v, 3600)", how.Wait)
		finish = "assert(got:ack())"
	}
	s := shell.New(shell.Config{Cluster: c, Timeout: time.Minute, Out: os.Stdout, Err: os.Stderr})
	defer s.Close()
	run, err := s.Prepare("contender", fmt.Sprintf("got = %s:%s return got ~= nil", how.Instance, acquire))
	if err != nil {
		return err
	}
	results, err := run(ctx)
	if err != nil {
		return err
	}
	if results[0] == lua.LFalse {
		return errTimeout
	}
	work()
	return s.Run(ctx, "contender", finish, nil)
}
