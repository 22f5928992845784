package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/scripts"
)

// An interceptor lets a test delay or drop one response. It waits for the client to send a request
// that contains requestMarker. When the client next receives data, the interceptor calls
// onResponse, which can block to delay the data. If onResponse returns an error, the data is
// dropped and the read fails.
type interceptor struct {
	requestMarker string
	onResponse    func() error
	requestSent   atomic.Bool
	// turn holds back the responses on other connections meanwhile. A mutex would stop virtual time.
	turn        chan struct{}
	intercepted bool // guarded by turn
}

type interceptedConn struct {
	net.Conn
	*interceptor
}

func (c interceptedConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(c.requestMarker)) {
		c.requestSent.Store(true)
	}
	return c.Conn.Write(b)
}

func (c interceptedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err == nil && c.requestSent.Load() {
		c.turn <- struct{}{}
		if !c.intercepted {
			c.intercepted = true
			err = c.onResponse()
		}
		<-c.turn
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

// newInterceptedClient returns a second client of the node that c is connected to. After the new
// client has sent a request that contains requestMarker, it calls onResponse before it reads the
// response. That function can block to delay the response, or return an error to drop it.
func newInterceptedClient(t *testing.T, c *client.Client, requestMarker string, onResponse func() error) *client.Client {
	status, err := c.NodeStatus(t.Context())
	check(err)
	shared := &interceptor{requestMarker: requestMarker, onResponse: onResponse, turn: make(chan struct{}, 1)}
	other, err := client.Dial(t.Context(), client.Config{Addrs: []string{status.Addr}, Timeout: time.Minute, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		nc, err := memnet.Dialer(t)(ctx, addr)
		return interceptedConn{nc, shared}, err
	}})
	check(err)
	t.Cleanup(func() { other.Close() })
	return other
}

func call(t *testing.T, c *client.Client, object, method string, args ...any) []any {
	t.Helper()
	values, err := c.Call(t.Context(), object, method, args...)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// startNodeWith starts a node with some built-in objects, and returns a client.
func startNodeWith(t *testing.T, objects ...string) *client.Client {
	c := cluster.Start(t, 1, nil).Dial(client.Config{})
	cluster.DeployBuiltins(t, c, objects...)
	return c
}

// forEachQueue runs a test twice: with the built-in queue object, and with a queue that has only
// the methods of earlier releases.
func forEachQueue(t *testing.T, test func(t *testing.T, c *client.Client, legacyQueue bool)) {
	for _, legacyQueue := range []bool{false, true} {
		memnet.Run(t, fmt.Sprint("old=", legacyQueue), func(t *testing.T) {
			c := startNodeWith(t)
			script, _ := scripts.Get("queue.lua")
			if legacyQueue {
				script.Source = strings.NewReplacer(
					"replicated:reserve_once(", "replicated:x(", "replicated:release(", "replicated:y(", "replicated:reserve_or_wait(", "replicated:z(",
				).Replace(script.Source)
			}
			_, _, err := c.Deploy(t.Context(), []client.Script{script})
			check(err)
			test(t, c, legacyQueue)
		})
	}
}

func TestConsumeSurvivesLostLargeResponse(t *testing.T) {
	forEachQueue(t, func(t *testing.T, c *client.Client, legacyQueue bool) {
		call(t, c, "queue", "put", strings.Repeat("x", 100_000))
		requestMarker, ttl, wantDeliveries := "reserve_or_wait", time.Hour, 1
		// The queue of earlier releases has no method reserve_once, so the client can't recover a
		// reservation whose response was lost. The job is delivered again only after that
		// reservation has expired, so use a short TTL and expect a second delivery.
		if legacyQueue {
			requestMarker, ttl, wantDeliveries = "\xa7reserve", time.Second, 2
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		consumer := newInterceptedClient(t, c, requestMarker, func() error { return errors.New("connection reset") })
		got := 0
		err := consumer.Consume(ctx, "queue", client.ConsumeOptions{TTL: ttl}, func(_ context.Context, job client.Job) error {
			got = job.Tries
			cancel()
			return nil
		})
		if !errors.Is(err, context.Canceled) || got < wantDeliveries || (!legacyQueue && got != 1) {
			t.Errorf("got %v and try %d, want try %d", err, got, wantDeliveries)
		}
	})
}

func TestCancelledConsumerGivesJobBack(t *testing.T) {
	forEachQueue(t, func(t *testing.T, c *client.Client, legacyQueue bool) {
		call(t, c, "queue", "configure", map[string]int{"tries": 1})
		call(t, c, "queue", "put", "invoice")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		consumer := newInterceptedClient(t, c, "reserve", func() error { cancel(); return nil })
		err := consumer.Consume(ctx, "queue", client.ConsumeOptions{TTL: time.Hour}, func(context.Context, client.Job) error {
			t.Error("a job was started after the cancellation")
			return nil
		})
		var job *client.Job
		check(client.Scan(call(t, c, "queue", "reserve"), &job))
		if !errors.Is(err, context.Canceled) || job == nil || job.Tries != 1 || (!legacyQueue && job.Receipt != 1e13+3) {
			t.Errorf("got %v, then the job %+v", err, job)
		}
	})
}

func TestRetryAfterOverridesDelay(t *testing.T) {
	c := startNodeWith(t, "queue")
	call(t, c, "queue", "put", "webhook")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := c.Consume(ctx, "queue", client.ConsumeOptions{Delay: time.Hour}, func(_ context.Context, job client.Job) error {
		if job.Tries == 1 {
			return fmt.Errorf("posting: %w", client.RetryAfter(time.Millisecond, errors.New("429")))
		}
		cancel()
		return nil
	})
	if left, _ := c.Get(t.Context(), "queue", "count"); !errors.Is(err, context.Canceled) || left != int64(0) {
		t.Errorf("got %v with %v jobs left", err, left)
	}
}

// A job whose reservation ends while it is being processed can't be acknowledged, which is reported.
func TestLateAckIsReported(t *testing.T) {
	c := startNodeWith(t, "queue")
	status, err := c.NodeStatus(t.Context())
	check(err)
	var warned atomic.Bool
	consumer, err := client.Dial(t.Context(), client.Config{Addrs: []string{status.Addr}, Timeout: time.Minute, OnWarning: func(text string) {
		warned.Store(strings.HasPrefix(text, "queue:ack came after"))
	}})
	check(err)
	defer consumer.Close()
	call(t, c, "queue", "put", "a")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = consumer.Consume(ctx, "queue", client.ConsumeOptions{}, func(_ context.Context, job client.Job) error {
		call(t, c, "queue", "release", job.Receipt)
		cancel()
		return nil
	})
	if !warned.Load() {
		t.Errorf("got no warning, and the error %v", err)
	}
}

// Closing Stop lets the running jobs finish with their contexts intact, and starts no other.
func TestConsumeStopsAfterRunningJobs(t *testing.T) {
	forEachQueue(t, func(t *testing.T, c *client.Client, _ bool) {
		for i := range 5 {
			call(t, c, "queue", "put", i)
		}
		stop := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(stop) })
		err := c.Consume(t.Context(), "queue", client.ConsumeOptions{Concurrency: 3, Stop: stop}, func(ctx context.Context, _ client.Job) error {
			time.Sleep(time.Minute)
			return ctx.Err()
		})
		sizes, _ := c.Query(t.Context(), "queue", "qsize")
		if err != nil || fmt.Sprint(sizes) != "[2 0 0]" {
			t.Errorf("got %v and the sizes %v, want no error and two ready jobs", err, sizes)
		}
	})
}
