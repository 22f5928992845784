//go:build linux

package main

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"
	"github.com/syncsh/syncsh/client"
)

const (
	// objectsBatch is the number of calls that are sent together.
	objectsBatch = 256
	// objectCallsMax limits the calls of a step that doesn't fill its object.
	objectCallsMax = 90_000
	// refillTime is enough for the timers of the buckets that refill.
	refillTime = time.Second
	// defragmentTime is enough for a node to start defragmenting after many writes. Otherwise the next
	// step would pay for that.
	defragmentTime = 4 * time.Second
	jobText        = "a value of forty bytes, as an example: "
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
	fills  bool // it needs all its calls, even beyond objectCallsMax
	sets   bool // it returns the previous value, which may be nil
	args   func(i int) []any
	result func(i int, value any) // if not nil, receives the first result

	command string // for the report
	redis   func(i int) []string
	reply   func(i int, r rueidis.RedisResult) error // if not nil, receives Redis's result
	settle  time.Duration                            // the time for which the step's work continues after its calls

	tenth *objectStep // if not nil, it makes every tenth call instead
}

// at returns the step that makes the call for entry i.
func (s *objectStep) at(i int) *objectStep {
	if s.tenth != nil && i%10 == 0 {
		return s.tenth
	}
	return s
}

// An objectCost is the servers' CPU time for one call of a step, in microseconds.
type objectCost struct {
	call, command string
	ours, theirs  float64
}

var builtins = []builtin{
	{"kv", 9, "", kvSteps},
	{"lock", 9, "", lockSteps},
	{"queue", 9, "", queueSteps},
	{"ratelimiter", 9, `ratelimiter:define("slow", 0.001, 100) ratelimiter:define("fast", 10, 100)`, limiterSteps},
	{"leaderboard", 30, "", leaderboardSteps},
}

const (
	redisUnlock = `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0`
	redisAllow  = `
		local bucket, time = redis.call("HMGET", KEYS[1], "tokens", "at"), redis.call("TIME")
		local now = time[1] + time[2] / 1e6
		local have = bucket[1] and math.min(100, bucket[1] + (now - bucket[2]) * ARGV[1]) or 100
		if have < 1 then return 0 end
		redis.call("HSET", KEYS[1], "tokens", have - 1, "at", now)
		redis.call("PEXPIRE", KEYS[1], math.ceil((101 - have) / ARGV[1] * 1000))
		return 1`
)

func numbered(prefix string, i int) string { return prefix + strconv.Itoa(i) }

// prepareRedis creates the stream and loads the scripts.
func prepareRedis(ctx context.Context, c rueidis.Client) error {
	do := func(words ...string) error { return c.Do(ctx, c.B().Arbitrary(words...).Build()).Error() }
	return errors.Join(do("XGROUP", "CREATE", "jobs", "workers", "0", "MKSTREAM"), do("SCRIPT", "LOAD", redisUnlock), do("SCRIPT", "LOAD", redisAllow))
}

func evalSHA(script, key, arg string) []string {
	return []string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(script))), "1", key, arg}
}

// kvSteps stores groups of ten keys with a common prefix, and reads a group at a time. Redis can't read a
// prefix without scanning all keys, so it is told the keys.
func kvSteps(entries int) []objectStep {
	const group = 10
	prefix := func(i int) string { return numbered("user:", i/group) + ":" }
	key := func(i int) string { return numbered(prefix(i), i%group) }
	return []objectStep{{
		method: "put", sets: true, settle: defragmentTime, args: func(i int) []any { return []any{key(i), numbered(jobText, i), 3000} },
		command: "`SET EX`", redis: func(i int) []string { return []string{"SET", key(i), numbered(jobText, i), "EX", "3000"} },
	}, {
		method: "range", remark: ", 10 keys", query: true, args: func(int) []any { return []any{prefix(rand.N(entries))} },
		command: "`MGET`",
		redis: func(int) []string {
			words := []string{"MGET"}
			first := rand.N(entries) / group * group
			for i := range group {
				words = append(words, key(first+i))
			}
			return words
		},
	}}
}

func lockSteps(int) []objectStep {
	return []objectStep{{
		method: "try_acquire", args: func(i int) []any { return []any{numbered("job:", i), "worker", 3000} },
		command: "`SET NX EX`", redis: func(i int) []string { return []string{"SET", numbered("job:", i), "worker", "NX", "EX", "3000"} },
	}, {
		method: "release", args: func(i int) []any { return []any{numbered("job:", i), "worker"} },
		command: "a script",
		redis:   func(i int) []string { return evalSHA(redisUnlock, numbered("job:", i), "worker") },
	}}
}

func queueSteps(entries int) []objectStep {
	receipts, ids := make([]any, entries), make([]string, entries)
	return []objectStep{{
		method: "put", args: func(i int) []any { return []any{numbered(jobText, i)} },
		command: "`XADD`", redis: func(i int) []string { return []string{"XADD", "jobs", "*", "value", numbered(jobText, i)} },
	}, {
		method: "reserve", args: func(int) []any { return []any{3000} },
		result: func(i int, value any) {
			job, _ := value.(map[string]any) // otherwise ack fails
			receipts[i] = job["receipt"]
		},
		command: "`XREADGROUP`",
		redis:   func(int) []string { return strings.Fields("XREADGROUP GROUP workers worker COUNT 1 STREAMS jobs >") },
		reply: func(i int, r rueidis.RedisResult) error {
			streams, err := r.AsXRead()
			if err == nil {
				ids[i] = streams["jobs"][0].ID
			}
			return err
		},
	}, {
		method: "ack", args: func(i int) []any { return []any{receipts[i]} },
		command: "`XACK`", redis: func(i int) []string { return []string{"XACK", "jobs", "workers", ids[i]} },
	}}
}

func limiterSteps(entries int) []objectStep {
	allow := func(remark, rule, rate string, user func(i int) int, settle time.Duration) objectStep {
		return objectStep{
			method: "allow", remark: ", " + remark, args: func(i int) []any { return []any{rule, numbered("user:", user(i))} },
			command: "a script", settle: settle,
			redis: func(i int) []string { return evalSHA(redisAllow, numbered(rule+":user:", user(i)), rate) },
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
	set := objectStep{
		method: "set", fills: true, sets: true, args: func(i int) []any { return []any{numbered("player:", i), rand.N(entries)} },
		command: "`ZADD`", redis: func(i int) []string { return []string{"ZADD", "board", points(), numbered("player:", i)} },
	}
	add := objectStep{
		method: "add", settle: defragmentTime, args: func(int) []any { return []any{anyone(), rand.N(entries)} },
		command: "`ZINCRBY`", redis: func(int) []string { return []string{"ZINCRBY", "board", points(), anyone()} },
	}
	rank := objectStep{
		method: "rank", query: true, args: func(int) []any { return []any{anyone()} },
		command: "`ZREVRANK`", redis: func(int) []string { return []string{"ZREVRANK", "board", anyone()} },
	}
	top := objectStep{
		method: "top", query: true, args: func(int) []any { return []any{10} },
		command: "`ZREVRANGE`", redis: func(int) []string { return []string{"ZREVRANGE", "board", "0", "9", "WITHSCORES"} },
	}
	live := rank
	live.remark = ", with 10 % `add`"
	live.command = "the same mix"
	live.tenth = &add
	return []objectStep{set, add, rank, top, live}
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
	if err := errors.Join(deployErr, setupErr, prepareRedis(t.ctx, redis)); err != nil {
		return nil, err
	}

	entries := max(min(t.accounts, 1_000_000)*o.percent/100, 1) // more would exceed the objects' limits
	for _, step := range o.steps(entries) {
		calls := entries
		if !step.fills {
			calls = min(calls, objectCallsMax)
		}
		inSyncsh := func(batch []int) error { return step.runInSyncsh(node, o.name, batch) }
		inRedis := func(batch []int) error { return step.runInRedis(t.ctx, redis, batch) }
		cpu, err := t.cpuDuring([]*exec.Cmd{ours, theirs}, func() error {
			defer time.Sleep(step.settle)
			return t.runBatches(calls, inSyncsh, inRedis)
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step.method, err)
		}
		costs = append(costs, objectCost{
			call: fmt.Sprintf("`%s:%s`%s", o.name, step.method, step.remark), command: step.command,
			ours: 1e6 * cpu[0] / float64(calls), theirs: 1e6 * cpu[1] / float64(calls),
		})
	}
	return costs, nil
}

// runBatches divides n entries among the rounds, and passes them to each system in batches.
func (t *testbed) runBatches(n int, systems ...func(batch []int) error) error {
	for round := range t.rounds {
		var entries []int
		for i := n * round / t.rounds; i < n*(round+1)/t.rounds; i++ {
			entries = append(entries, i)
		}
		for _, run := range inTurns(systems, round) {
			for batch := range slices.Chunk(entries, objectsBatch) {
				if err := run(batch); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// runInSyncsh makes the step's calls for some entries. A call that had no effect is an error.
func (s *objectStep) runInSyncsh(c *client.Client, object string, entries []int) error {
	txs := each(entries, func(i int) transaction {
		step := s.at(i)
		return transaction{object: object, method: step.method, args: step.args(i), query: step.query}
	})
	responses, err := runAll(syncshPipeline{c}, txs, len(txs))
	if err != nil {
		return err
	}
	for j, r := range responses {
		if r.err != nil {
			return r.err
		}
		switch values, err := client.DecodeValues(r.values); {
		case err != nil:
			return err
		case len(values) == 0 || values[0] == false || (values[0] == nil && !s.sets):
			return fmt.Errorf("entry %d: the result is %v", entries[j], values)
		case s.result != nil:
			s.result(entries[j], values[0])
		}
	}
	return nil
}

// runInRedis sends the step's commands for some entries as one pipeline. A nil result is an error.
func (s *objectStep) runInRedis(ctx context.Context, c rueidis.Client, entries []int) error {
	commands := each(entries, func(i int) rueidis.Completed { return c.B().Arbitrary(s.at(i).redis(i)...).Build() })
	for j, r := range c.DoMulti(ctx, commands...) {
		err := r.Error()
		if err == nil && s.reply != nil {
			err = s.reply(entries[j], r)
		}
		if err != nil {
			return fmt.Errorf("in Redis: %w", err)
		}
	}
	return nil
}

func (r *report) writeObjects(b *strings.Builder) {
	writeTable(b, "Server CPU time for a pipelined call of a built-in object, and for what Redis users would do instead, in microseconds:", 2,
		[]string{"call", "in Redis", "syncsh", "Redis", "ratio"},
		each(r.objects, func(c objectCost) []string { return compared(c.ours, c.theirs, c.call, c.command) }))
}
