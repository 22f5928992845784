// This program executes the commands that scenarios_test.go sends, one JSON array per line.
// It is built together with the output of "syncsh generate go".
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

var (
	ctx     = context.Background()
	cluster *client.Client
	next    func() (client.WatchEvent, error, bool)
)

func main() {
	in := json.NewDecoder(os.Stdin)
	for line := []any{}; in.Decode(&line) == nil; {
		result, err := execute(line[0].(string), line[1:])
		text, _ := json.Marshal(result)
		switch code := client.CodeOf(err); {
		case err == nil:
			fmt.Printf("%s\n", text)
		case errors.Is(err, client.ErrLocked):
			fmt.Println("error locked false")
		case errors.Is(err, client.ErrLost):
			fmt.Println("error lock_lost null")
		case code.Outcome() == command.Unknown:
			fmt.Println("error", code, "null")
		default:
			fmt.Println("error", code, "false")
		}
	}
}

func execute(name string, args []any) (result any, err error) {
	text := func(i int) string { return args[i].(string) }
	number := func(i int) int { return int(args[i].(float64)) }
	duration := func(i int) time.Duration { return time.Duration(args[i].(float64) * 1e9) }
	switch name {
	case "connect":
		return nil, connect(text(0), duration(1))
	case "call":
		values, err := cluster.Call(ctx, text(0), text(1), args[2:]...)
		return append(values, nil)[0], err
	case "create":
		return nil, cluster.Create(ctx, text(0), text(1))
	case "drop":
		return nil, cluster.Drop(ctx, text(0))
	case "watch":
		next, _ = iter.Pull2(cluster.Watch(ctx, client.WatchOptions{Object: text(0), Path: slices.Clone(args[1:])}))
	case "next":
		e, err, _ := next()
		if len(e.Changes) > 0 {
			return e.Changes[0].Value, err
		}
		return e.Value, err
	case "burst":
		var calls sync.WaitGroup
		errs := make([]error, number(0))
		for i := range errs {
			calls.Go(func() {
				_, errs[i] = NewKv(cluster, "kv").Set(ctx, fmt.Sprint("burst", i), strings.Repeat("x", number(1)))
			})
		}
		calls.Wait()
		return len(errs), errors.Join(errs...)
	case "roundtrip":
		return roundTrip(NewKv(cluster, text(0)), rand.New(rand.NewPCG(uint64(number(1)), 0)), number(2))
	case "hold":
		o := client.HoldOptions{TTL: duration(1), Wait: duration(2)}
		if o.Wait == 0 {
			o.Wait = client.NoWait
		}
		return nil, NewLock(cluster, "lock").Hold(ctx, text(0), o, func(ctx context.Context, token int64) error {
			fmt.Println(token)
			select {
			case <-ctx.Done():
				fmt.Println("interrupted")
			case <-time.After(duration(3)):
			}
			return ctx.Err()
		})
	case "postpone":
		return postpone(NewQueue(cluster, text(0)), duration(1))
	case "expire":
		kv := NewKv(cluster, "kv")
		if _, err := kv.Expire(ctx, text(0), duration(1)); err != nil {
			return nil, err
		}
		left, _, err := kv.Ttl(ctx, text(0))
		return left.Seconds(), err
	case "consume":
		return consume(NewQueue(cluster, text(0)), number(1), duration(2), duration(3))
	}
	return nil, nil
}

func connect(text string, timeout time.Duration) error {
	target, err := client.ParseTarget(text)
	if err != nil {
		return err
	}
	cluster, err = client.Dial(ctx, client.Config{Addrs: target.Addrs, Timeout: timeout, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if !slices.Contains(target.Addrs, addr) { // the node's own address would bypass the relays
			return nil, errors.New("unreachable")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}})
	return err
}

func consume(queue Queue, n int, ttl, slow time.Duration) (seen []string, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	err = queue.Consume(ctx, client.ConsumeOptions{TTL: ttl, Delay: 10 * time.Millisecond}, func(_ context.Context, job client.Job) error {
		if seen = append(seen, fmt.Sprint(job.Value, ":", job.Tries)); len(seen) == n {
			stop()
		}
		if job.Value == "slow" {
			time.Sleep(slow)
		}
		if job.Value == "bad" && job.Tries == 1 {
			return errors.New("bad")
		}
		return nil
	})
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return seen, err
}

// postpone replaces a job with a delayed one. It returns what find, list and cancel then say of it.
func postpone(queue Queue, delay time.Duration) ([]any, error) {
	options := &QueueAddOptions{Key: new("k")}
	if _, err := queue.Add(ctx, "first", options); err != nil {
		return nil, err
	}
	options.Replace = new(true)
	options.Delay = &delay
	if _, err := queue.Add(ctx, "second", options); err != nil {
		return nil, err
	}
	found, err := queue.Find(ctx, "k")
	if err != nil {
		return nil, err
	}
	listed, err := queue.List(ctx, "delayed", nil, nil)
	if err != nil {
		return nil, err
	}
	cancelled, err := queue.Cancel(ctx, "k")
	if err != nil {
		return nil, err
	}
	return []any{found.State, listed[0].Key, cancelled.Value}, nil
}

func roundTrip(kv Kv, rng *rand.Rand, n int) (string, error) {
	for range n {
		lossy := false
		v := value(rng, &lossy, 0)
		if _, err := kv.Set(ctx, "v", v); err != nil {
			if !lossy {
				return fmt.Sprintf("%#v was rejected: %v", v, err), nil
			}
			continue
		}
		if got, err := kv.Get(ctx, "v", nil); err != nil || !reflect.DeepEqual(got, v) {
			return fmt.Sprintf("%#v came back as %#v", v, got), err
		}
	}
	return "equal", nil
}

// value returns a random value of a type that results can have. It sets *lossy if the value
// cannot survive a round trip unchanged.
func value(rng *rand.Rand, lossy *bool, depth int) any {
	n, kind := rng.IntN(4), rng.IntN(6)
	if depth > 0 && rng.IntN(20) == 0 {
		*lossy = true
		return []any{[]any{1, nil}, int64(1<<53 + 1), func() {}, 1i}[n]
	}
	if depth == 3 || depth > 0 && kind < 2 {
		return []any{n == 0, rng.Int64N(1<<53) << rng.IntN(10), rng.Float64(), math.Inf(-1), 1e300, "", "é\x00\xff"}[rng.IntN(7)]
	}
	list, named, keyed := []any{}, map[string]any{}, map[any]any{}
	for i := range n {
		v := value(rng, lossy, depth+1)
		list, named[fmt.Sprint(i)] = append(list, v), v
		keyed[[]any{int64(i + 1), []any{int64(1001), "1001", false}[i]}[kind%2]] = v
	}
	if kind > 3 && n > 0 {
		return keyed
	}
	return []any{list, named}[kind%2]
}
