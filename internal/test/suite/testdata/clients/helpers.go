// The Go driver of TestHelpers. helpers_test.go describes the workload and the records.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
)

var (
	name    = os.Getenv("NAME")
	ttl, _  = time.ParseDuration(os.Getenv("TTL") + "s")
	pace, _ = time.ParseDuration(os.Getenv("PACE") + "s")
	seed, _ = strconv.ParseUint(os.Getenv("SEED"), 10, 64)
	c       *client.Client
	running sync.WaitGroup

	startMirrors = func() {}
	startLive    = func() {}
	giveUp       func(error) error
	snooze       func(time.Duration) error

	snoozed = map[string]bool{} // only the worker of the driver's own queue uses it

	ctx, stop = context.WithCancel(context.Background())
)

func record(kind, subject string, n any, text ...any) {
	fmt.Printf("%.6f %s %s %d %q\n", unixSeconds(time.Now()), kind, subject, n, fmt.Sprint(text...))
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func loop(what string, step func(random *rand.Rand) error) {
	running.Go(func() {
		for random := rand.New(rand.NewPCG(seed, uint64(len(what)))); ctx.Err() == nil; sleep(ctx, pace) {
			switch err := step(random); {
			case err == nil, errors.Is(err, context.Canceled), errors.Is(err, client.ErrLocked), errors.Is(err, client.ErrLost):
			case strings.Contains(err.Error(), "belongs to cluster"):
				record("error", what, 0, err)
			case client.CodeOf(err) == client.CodeTimeout, client.CodeOf(err).String() == "stale", client.CodeOf(err).Repeatable():
				record("outage", what, 0, err)
			default:
				record("error", what, 0, err)
			}
		}
	})
}

func timed(what string, f func() error) {
	loop(what, func(*rand.Rand) error {
		began := time.Now()
		err := f()
		record("took", what, time.Since(began).Milliseconds())
		return err
	})
}

func holder(lease string, keep func(random *rand.Rand, waited time.Duration) time.Duration) {
	loop(lease, func(random *rand.Rand) error {
		began := time.Now()
		return c.Hold(ctx, "lock", lease, client.HoldOptions{TTL: ttl, Wait: 2 * time.Second}, func(held context.Context, token int64) error {
			record("enter", lease, token)
			if sleep(held, keep(random, time.Since(began))); context.Cause(held) == client.ErrLost {
				record("lost", lease, token)
			}
			record("leave", lease, token)
			return nil
		})
	})
}

func consume(random *rand.Rand) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var busy atomic.Bool
	pause := time.Duration(1 + random.Int64N(int64(time.Second)))
	running.Go(func() {
		for sleep(ctx, pause); busy.Load(); {
			time.Sleep(50 * time.Millisecond)
		}
		cancel()
	})
	return c.Consume(ctx, "queue", client.ConsumeOptions{TTL: ttl, Delay: 100 * time.Millisecond}, func(held context.Context, job client.Job) error {
		busy.Store(true)
		defer busy.Store(false)
		return process(held, job)
	})
}

func process(held context.Context, job client.Job) error {
	var value struct {
		N        any     `json:"n"`
		Seconds  float64 `json:"seconds"`
		Fails    bool    `json:"fails"`
		Due      float64 `json:"due"`
		Snooze   float64 `json:"snooze"`
		Hopeless bool    `json:"hopeless"`
	}
	if err := job.Scan(&value); err != nil {
		log.Fatal(err)
	}
	lease := fmt.Sprint("job-", value.N)
	if value.Due != 0 {
		record("due", lease, 0, value.Due)
	}
	record("enter", lease, job.Receipt, job.Tries)
	if sleep(held, time.Duration(value.Seconds*float64(time.Second))); context.Cause(held) == client.ErrLost {
		record("lost", lease, job.Receipt)
		return nil // the job must be delivered again nevertheless
	}
	if held.Err() != nil || value.Fails && job.Tries == 1 {
		record("fail", lease, job.Receipt)
		return errors.New("failed")
	}
	if value.Hopeless {
		record("give-up", lease, job.Receipt)
		return giveUp(errors.New("hopeless"))
	}
	if value.Snooze > 0 && !snoozed[lease] {
		snoozed[lease] = true
		record("snooze", lease, job.Receipt)
		return snooze(time.Duration(value.Snooze * float64(time.Second)))
	}
	record("finish", lease, job.Receipt)
	return nil
}

func events() {
	o := client.WatchOptions{Topic: "tick", OnStart: func(uint64, uint64) { record("ready", "-", 0) }, OnOutage: func(error) {}}
	for e, err := range c.Watch(ctx, o) {
		if err != nil && ctx.Err() == nil {
			record("error", "events", 0, err)
		} else if e.Kind == client.WatchEmitted {
			record("event", "tick", e.Event.Values[0])
		}
	}
}

func main() {
	target, err := client.ParseTarget(os.Getenv("SYNCSH_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	if c, err = client.Dial(ctx, client.Config{Addrs: target.Addrs, User: target.User, Secret: target.Secret}); err != nil {
		log.Fatal(err)
	}
	startMirrors()
	startLive()
	running.Go(events)
	holder("shared", func(random *rand.Rand, _ time.Duration) time.Duration {
		return time.Duration(random.IntN(200)) * time.Millisecond
	})
	holder("long-"+name, func(*rand.Rand, time.Duration) time.Duration { return time.Hour })
	holder("brief-"+name, func(_ *rand.Rand, waited time.Duration) time.Duration { return min(waited/time.Second, 1) * ttl })
	timed("call", func() error { _, err := c.Call(ctx, "counter", "inc"); return err })
	timed("migrating", func() error { c.Call(ctx, "rows", "add"); return nil })
	timed("wait", func() error {
		return c.Hold(ctx, "lock", "taken", client.HoldOptions{TTL: ttl, Wait: time.Second}, nil)
	})
	loop("consume", consume)
	startSteady()

	for _, err := os.Stat("stop"); err != nil; _, err = os.Stat("stop") {
		time.Sleep(100 * time.Millisecond)
	}
	stop()
	running.Wait()
	c.Close()
	for by := time.Now().Add(ttl); runtime.NumGoroutine() > 1 && time.Now().Before(by); {
		time.Sleep(10 * time.Millisecond)
	}
	stacks := make([]byte, 4096)
	record("left", "-", runtime.NumGoroutine()-1, string(stacks[:runtime.Stack(stacks, true)]))
	os.Stdin.Read(stacks) // wait until the test has counted the connections
}
