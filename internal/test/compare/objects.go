//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"
	"github.com/syncsh/syncsh/client"
	"golang.org/x/sync/errgroup"
)

const (
	objectsInFlight = 256
	// refillTime is enough for the timers of the buckets that refill.
	refillTime = time.Second
	jobText    = "a value of forty bytes, as an example: "
)

// A builtin is a built-in object, with the calls to measure on it in order.
type builtin struct {
	name    string
	percent int    // its entries, as a share of the accounts
	setup   string // Lua for syncsh eval
	steps   func(entries int) []objectStep
}

// An objectStep makes one call for each entry i, and does the same in Redis.
type objectStep struct {
	method string
	remark string // for the report
	query  bool
	args   func(i int) []any
	result func(i int, value any) // if not nil, receives the first result

	command string // for the report
	redis   redisCall
	settle  time.Duration // the time for which the step's work continues after its calls
}

type redisCall func(ctx context.Context, c rueidis.Client, i int) error

// An objectCost is the servers' CPU time for one call of a step, in microseconds.
type objectCost struct {
	call, command string
	ours, theirs  float64
}

var builtins = []builtin{
	{"lock", 9, "", lockSteps},
	{"queue", 9, "queue:configure{capacity = 100000}", queueSteps},
	{"ratelimiter", 9, `ratelimiter:define("slow", 0.001, 100) ratelimiter:define("fast", 10, 100)`, limiterSteps},
	{"leaderboard", 30, "", leaderboardSteps},
}

var (
	redisUnlock = rueidis.NewLuaScript(`if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0`)
	redisAllow  = rueidis.NewLuaScript(`
		local bucket, time = redis.call("HMGET", KEYS[1], "tokens", "at"), redis.call("TIME")
		local now = time[1] + time[2] / 1e6
		local have = bucket[1] and math.min(100, bucket[1] + (now - bucket[2]) * ARGV[1]) or 100
		if have < 1 then return 0 end
		redis.call("HSET", KEYS[1], "tokens", have - 1, "at", now)
		redis.call("PEXPIRE", KEYS[1], math.ceil((101 - have) / ARGV[1] * 1000))
		return 1`)
)

func numbered(prefix string, i int) string { return prefix + strconv.Itoa(i) }

func redisDo(ctx context.Context, c rueidis.Client, words ...string) rueidis.RedisResult {
	return c.Do(ctx, c.B().Arbitrary(words...).Build())
}

// redisCommand returns a call of the command with the given words. It fails if the result is nil.
func redisCommand(words func(i int) []string) redisCall {
	return func(ctx context.Context, c rueidis.Client, i int) error { return redisDo(ctx, c, words(i)...).Error() }
}

func lockSteps(int) []objectStep {
	return []objectStep{{
		method: "try_acquire", args: func(i int) []any { return []any{numbered("job:", i), "worker", 3000} },
		command: "`SET NX EX`", redis: redisCommand(func(i int) []string { return []string{"SET", numbered("job:", i), "worker", "NX", "EX", "3000"} }),
	}, {
		method: "release", args: func(i int) []any { return []any{numbered("job:", i), "worker"} },
		command: "a script",
		redis: func(ctx context.Context, c rueidis.Client, i int) error {
			return redisUnlock.Exec(ctx, c, []string{numbered("job:", i)}, []string{"worker"}).Error()
		},
	}}
}

func queueSteps(entries int) []objectStep {
	receipts, ids := make([]any, entries), make([]string, entries)
	return []objectStep{{
		method: "put", args: func(i int) []any { return []any{numbered(jobText, i)} },
		command: "`XADD`", redis: redisCommand(func(i int) []string { return []string{"XADD", "jobs", "*", "value", numbered(jobText, i)} }),
	}, {
		method: "reserve", args: func(int) []any { return []any{3000} },
		result: func(i int, value any) {
			job, _ := value.(map[string]any) // otherwise ack fails
			receipts[i] = job["receipt"]
		},
		command: "`XREADGROUP`",
		redis: func(ctx context.Context, c rueidis.Client, i int) error {
			streams, err := redisDo(ctx, c, "XREADGROUP", "GROUP", "workers", "worker", "COUNT", "1", "STREAMS", "jobs", ">").AsXRead()
			if err == nil {
				ids[i] = streams["jobs"][0].ID
			}
			return err
		},
	}, {
		method: "ack", args: func(i int) []any { return []any{receipts[i]} },
		command: "`XACK`", redis: redisCommand(func(i int) []string { return []string{"XACK", "jobs", "workers", ids[i]} }),
	}}
}

func limiterSteps(entries int) []objectStep {
	allow := func(remark, rule, rate string, user func(i int) int, settle time.Duration) objectStep {
		return objectStep{
			method: "allow", remark: ", " + remark, args: func(i int) []any { return []any{rule, numbered("user:", user(i))} },
			command: "a script", settle: settle,
			redis: func(ctx context.Context, c rueidis.Client, i int) error {
				return redisAllow.Exec(ctx, c, []string{numbered(rule+":user:", user(i))}, []string{rate}).Error()
			},
		}
	}
	inOrder, anyone := func(i int) int { return i }, func(int) int { return rand.N(entries) }
	return []objectStep{
		allow("new key", "slow", "0.001", inOrder, 0),
		allow("busy key", "slow", "0.001", anyone, 0),
		allow("with its refill", "fast", "10", anyone, refillTime),
	}
}

func leaderboardSteps(entries int) []objectStep {
	anyone := func() string { return numbered("player:", rand.N(entries)) }
	points := func() string { return strconv.Itoa(rand.N(entries)) }
	return []objectStep{{
		method: "set", args: func(i int) []any { return []any{numbered("player:", i), rand.N(entries)} },
		command: "`ZADD`", redis: redisCommand(func(i int) []string { return []string{"ZADD", "board", points(), numbered("player:", i)} }),
	}, {
		method: "add", args: func(int) []any { return []any{anyone(), rand.N(entries)} },
		command: "`ZINCRBY`", redis: redisCommand(func(int) []string { return []string{"ZINCRBY", "board", points(), anyone()} }),
	}, {
		method: "rank", query: true, args: func(int) []any { return []any{anyone()} },
		command: "`ZREVRANK`", redis: redisCommand(func(int) []string { return []string{"ZREVRANK", "board", anyone()} }),
	}, {
		method: "top", query: true, args: func(int) []any { return []any{10} },
		command: "`ZREVRANGE`", redis: redisCommand(func(int) []string { return []string{"ZREVRANGE", "board", "0", "9", "WITHSCORES"} }),
	}}
}

// measureObjects measures each built-in object on new servers.
func (t *testbed) measureObjects(r *report) error {
	for _, o := range builtins {
		costs, err := t.measureObject(o)
		if err != nil {
			return fmt.Errorf("%s: %w", o.name, err)
		}
		r.objects = append(r.objects, costs...)
	}
	return t.addSingleVersions(r)
}

func (t *testbed) measureObject(o builtin) (costs []objectCost, err error) {
	redis, _, err := t.startRedis("redis-" + o.name)
	if err != nil {
		return nil, err
	}
	theirs := t.newest()
	defer kill(theirs)
	defer redis.Close()
	node, addr, err := t.startSyncsh(o.name, "records", 1, "fsync")
	if err != nil {
		return nil, err
	}
	ours := t.newest()
	defer kill(ours)
	defer node.Close()
	_, deployErr := t.output(t.syncsh, "deploy", o.name, "-c", addr)
	_, setupErr := t.output(t.syncsh, "eval", o.setup+" return", "-c", addr)
	groupErr := redisDo(t.ctx, redis, "XGROUP", "CREATE", "jobs", "workers", "0", "MKSTREAM").Error()
	if err := errors.Join(deployErr, setupErr, groupErr); err != nil {
		return nil, err
	}

	entries := max(min(t.accounts, 1_000_000)*o.percent/100, 1) // more would exceed the objects' limits
	for _, step := range o.steps(entries) {
		cost := objectCost{call: fmt.Sprintf("`%s:%s`%s", o.name, step.method, step.remark), command: step.command}
		cost.ours, err = t.cpuPerCall(ours.Process.Pid, entries, step.settle, func(ctx context.Context, i int) error { return step.call(ctx, node, o.name, i) })
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step.method, err)
		}
		cost.theirs, err = t.cpuPerCall(theirs.Process.Pid, entries, step.settle, func(ctx context.Context, i int) error { return step.redis(ctx, redis, i) })
		if err != nil {
			return nil, fmt.Errorf("%s in Redis: %w", step.method, err)
		}
		costs = append(costs, cost)
	}
	return costs, nil
}

// call makes the step's call for entry i. A call that had no effect is an error.
func (s *objectStep) call(ctx context.Context, c *client.Client, object string, i int) error {
	send := c.Call
	if s.query {
		send = c.Query
	}
	values, err := send(ctx, object, s.method, s.args(i)...)
	switch {
	case err != nil:
		return err
	case len(values) == 0 || values[0] == false || values[0] == nil && s.method != "set": // set returns the previous score
		return fmt.Errorf("entry %d: the result is %v", i, values)
	case s.result != nil:
		s.result(i, values[0])
	}
	return nil
}

// cpuPerCall makes n calls, and returns the CPU time of a process for each, in microseconds.
func (t *testbed) cpuPerCall(pid, n int, settle time.Duration, call func(ctx context.Context, i int) error) (float64, error) {
	awaitIdle(t.duration)
	before, err := cpuTime(pid)
	if err != nil {
		return 0, err
	}
	g, ctx := errgroup.WithContext(t.ctx)
	for first := range objectsInFlight {
		g.Go(func() error {
			for i := first; i < n; i += objectsInFlight {
				if err := call(ctx, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	time.Sleep(settle)
	after, err := cpuTime(pid)
	return 1e6 * (after - before) / float64(n), err
}

func (r *report) writeObjects(b *strings.Builder) {
	writeTable(b, "Server CPU time for a call of a built-in object, and for what Redis users would do instead, in microseconds:", 2,
		[]string{"call", "in Redis", "syncsh", "Redis", "ratio"},
		each(r.objects, func(c objectCost) []string {
			return []string{c.call, c.command, number(c.ours), number(c.theirs), number(ratio(c.ours, c.theirs))}
		}))
}
