//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

// An offer is open-loop load: calls start at fixed rates, whether or not earlier ones have ended.
type offer struct {
	Addr      string  `json:"addr"`
	Loops     int     `json:"loops"`      // the argument of the slow method
	SlowRate  float64 `json:"slow_rate"`  // calls per second
	CheapRate float64 `json:"cheap_rate"` // calls per second
	Seconds   float64 `json:"seconds"`
	Timeout   float64 `json:"timeout"` // of each call, in seconds
}

// An outcome is what a caller learned about one call. Its times are seconds since the offer began.
type outcome struct {
	Sent     float64 `json:"sent"`
	Ended    float64 `json:"ended"`
	Happened *bool   `json:"happened"` // nil if it is unknown
}

func (o outcome) acknowledged() bool { return o.Happened != nil && *o.Happened }
func (o outcome) unknown() bool      { return o.Happened == nil }

type outcomes struct {
	Slow  []outcome `json:"slow"`
	Cheap []outcome `json:"cheap"`
}

// A generator makes an offer through one kind of client.
type generator func(offer) (outcomes, error)

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// run makes the offer's calls. The functions return whether their call happened, or nil.
func (o offer) run(slow, cheap func() *bool) (all outcomes) {
	var both sync.WaitGroup
	both.Go(func() { all.Slow = atRate(o.SlowRate, o.Seconds, slow) })
	both.Go(func() { all.Cheap = atRate(o.CheapRate, o.Seconds, cheap) })
	both.Wait()
	return all
}

// atRate starts calls on schedule for the given number of seconds, and waits for them to end.
func atRate(rate, length float64, call func() *bool) []outcome {
	all, started := make([]outcome, int(rate*length)+1), 0
	var calls sync.WaitGroup
	start := time.Now()
	elapsed := func() float64 { return time.Since(start).Seconds() }
	for ; started < len(all) && elapsed() < length; started++ {
		time.Sleep(seconds(float64(started)/rate - elapsed()))
		o := &all[started]
		calls.Go(func() {
			o.Sent = elapsed()
			o.Happened = call()
			o.Ended = elapsed()
		})
	}
	calls.Wait()
	return all[:started]
}

// offerNative uses one Go client, and gives the slow method a lane.
func (t *testbed) offerNative(o offer) (outcomes, error) {
	c, err := client.Dial(t.ctx, client.Config{Addrs: []string{o.Addr}, Timeout: seconds(o.Timeout)})
	if err != nil {
		return outcomes{}, err
	}
	defer c.Close()
	happened := func(_ []any, err error) *bool {
		if client.CodeOf(err).Outcome() == command.Unknown {
			return nil
		}
		return new(err == nil)
	}
	slow := c.Lane("slow")
	return o.run(
		func() *bool { return happened(slow.Call(t.ctx, "work", "slow", o.Loops)) },
		func() *bool { return happened(c.Call(t.ctx, "tally", "cheap")) },
	), nil
}

// offerHTTP sends each call as an HTTP/1.1 request without an idempotency key, and never retries.
func (t *testbed) offerHTTP(o offer) (outcomes, error) {
	c := http.Client{Timeout: timeout, Transport: &http.Transport{MaxIdleConnsPerHost: 1 << 16}}
	defer c.CloseIdleConnections()
	post := func(path, args string) *bool {
		response, err := c.Post(fmt.Sprintf("http://%s/v1/call/%s?timeout=%v", o.Addr, path, seconds(o.Timeout)), "application/json", strings.NewReader(args))
		if err != nil {
			return nil
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode == http.StatusOK {
			return new(true)
		}
		var problem struct{ Happened *bool }
		if err != nil || json.Unmarshal(body, &problem) != nil {
			return nil
		}
		return problem.Happened
	}
	return o.run(
		func() *bool { return post("work/slow", fmt.Sprintf("[%d]", o.Loops)) },
		func() *bool { return post("tally/cheap", "[]") },
	), nil
}

// pythonGenerator prepares workloads/offer.py.
func (t *testbed) pythonGenerator(addr string) (generator, error) {
	if t.version("python3", "--version") == "" {
		return nil, missing("Python", "apt-get install python3")
	}
	_, err := t.output(t.syncsh, "generate", "py", "-c", addr, "-o", t.path("work_client.py"))
	return t.program("python3", t.path("offer.py")), err
}

// typeScriptGenerator compiles workloads/offer.ts.
func (t *testbed) typeScriptGenerator(addr string) (generator, error) {
	if t.version("node", "--version") == "" || t.version("tsc", "--version") == "" {
		return nil, missing("TypeScript", "apt-get install nodejs npm; npm ci --prefix .ci")
	}
	if _, err := t.output(t.syncsh, "generate", "ts", "-c", addr, "-o", t.path("work_client.ts")); err != nil {
		return nil, err
	}
	if err := os.WriteFile(t.path("package.json"), []byte(`{"type":"module"}`), 0o644); err != nil {
		return nil, err
	}
	_, err := t.output("tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", t.path("offer.ts"))
	return t.program("node", t.path("offer.js")), err
}

// program returns a generator that passes the offer to a script as JSON, and reads the outcomes.
func (t *testbed) program(interpreter, script string) generator {
	return func(o offer) (all outcomes, err error) {
		text, err := json.Marshal(o)
		if err == nil {
			text, err = t.output(interpreter, script, string(text))
		}
		if err == nil {
			err = json.Unmarshal(text, &all)
		}
		return all, err
	}
}
