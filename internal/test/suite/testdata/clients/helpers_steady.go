// This file has the Go driver's work that must outlast every fault, and its interrupted calls.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/syncsh/syncsh/client"
)

func startSteady() {
	loop("worker", func(*rand.Rand) error {
		return c.Consume(ctx, "jobs_"+name, client.ConsumeOptions{TTL: ttl, Delay: 100 * time.Millisecond}, process)
	})
	loop("gate", func(*rand.Rand) error {
		return c.Hold(ctx, "lock", "gate-"+name, client.HoldOptions{TTL: ttl}, func(context.Context, int64) error {
			record("passed", "gate", 0)
			return nil
		})
	})
	loop("watch", watch)
	loop("query", query)
	counted("write", write)
	counted("add", add)
	counted("ping", ping)
	counted("cancelled", cancelledHold)
}

// counted is like loop, and numbers the steps from 1.
func counted(what string, step func(random *rand.Rand, n int64) error) {
	var n int64
	loop(what, func(random *rand.Rand) error {
		n++
		return step(random, n)
	})
}

// interrupted returns a context that times out soon, one that is cancelled soon, or an ordinary one.
func interrupted(random *rand.Rand) (context.Context, context.CancelFunc) {
	soon := time.Duration(random.Int64N(int64(100 * time.Millisecond)))
	kind := random.IntN(4)
	if kind == 0 {
		return context.WithTimeout(ctx, soon)
	}
	ctx, cancel := context.WithCancel(ctx)
	if kind == 1 {
		time.AfterFunc(soon, cancel)
	}
	return ctx, cancel
}

func watch(*rand.Rand) error {
	for e, err := range c.Watch(ctx, client.WatchOptions{Object: "probe", Path: []any{"pair", "up"}, OnOutage: func(error) {}}) {
		switch {
		case err != nil:
			return err
		case e.Kind == client.WatchValue:
			record("watch", "pair", e.Value)
		case e.Kind == client.WatchChanged:
			record("watch", "pair", e.Changes[0].Value)
		}
	}
	return nil
}

func query(*rand.Rand) error {
	began := time.Now()
	values, err := c.Query(ctx, "probe", "both")
	if err == nil {
		record("fresh", "query", values[0].(map[string]any)["up"], unixSeconds(began))
	}
	return err
}

func write(random *rand.Rand, n int64) error {
	ctx, cancel := interrupted(random)
	defer cancel()
	switch _, err := c.Call(ctx, "probe", "write", name, n); client.CodeOf(err) {
	case client.CodeOK:
		record("wrote", name, n)
	case client.CodeTimeout:
		record("unknown", name, n)
	default:
		record("refused", name, n, err)
	}
	return nil
}

func add(random *rand.Rand, i int64) error {
	if _, err := os.Stat("adding"); err != nil {
		return nil
	}
	n, began := fmt.Sprint(name, "-", i/3), unixSeconds(time.Now())
	due := began + random.Float64()*pace.Seconds()
	value := map[string]any{"n": n, "seconds": 0.1, "fails": i%7 == 0, "due": due}
	_, err := c.Call(ctx, "jobs_"+name, "add", value, map[string]any{"key": "job-" + n, "at": due, "replace": i%2 == 0})
	if err == nil {
		record("added", "job-"+n, 0, began)
	}
	return err
}

func ping(_ *rand.Rand, n int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := c.Watch(ctx, client.WatchOptions{Topic: "ping-" + name, OnOutage: func(error) {}})
	if _, err := c.Call(ctx, "probe", "ping", "ping-"+name, n); err != nil {
		return err
	}
	sleep(ctx, time.Second)
	for e, err := range events {
		if err != nil {
			return err
		}
		if e.Kind == client.WatchEmitted && e.Event.Values[0] == n {
			record("pinged", "-", n)
			break
		}
	}
	return nil
}

func cancelledHold(random *rand.Rand, n int64) error {
	ctx, cancel := interrupted(random)
	defer cancel()
	lock, began := fmt.Sprint("cancelled-", name, n), time.Now()
	c.Hold(ctx, "lock", lock, client.HoldOptions{TTL: time.Hour}, func(context.Context, int64) error { return nil })
	record("cancelled", lock, time.Since(began).Milliseconds())
	return nil
}
