//go:build linux

package main

import (
	"context"
	"net"
	"strconv"

	"github.com/redis/rueidis"
)

func (t *testbed) redisSingle() (*cluster, error) {
	conn, addr, err := t.startRedis("redis")
	if err != nil {
		return nil, err
	}
	b := redisBank{conn}
	dial := func() (bank, func(), error) {
		conn, err := dialRedis(addr)
		if err != nil {
			return nil, nil, err
		}
		return redisBank{conn}, conn.Close, nil
	}
	c := &cluster{name: string(redis1), version: t.redisVersion(), pid: t.newest().Process.Pid, ledger: b,
		drivers: []driver{goDriver(redis1, "", b), connectionsDriver(redis1, ownConns, dial)}}
	return c, c.openAccounts(t.ctx, t.accounts)
}

func (t *testbed) redisVersion() string { return "Redis " + t.version("redis-server", "--version") }

// startRedis starts a durable server and connects to it.
func (t *testbed) startRedis(name string) (c rueidis.Client, addr string, err error) {
	if t.version("redis-server", "--version") == "" {
		return nil, "", missing("Redis", "apt-get install redis-server")
	}
	addrs, err := t.freeAddrs(1)
	if err != nil {
		return nil, "", err
	}
	host, port, _ := net.SplitHostPort(addrs[0])
	err = t.start(name, t.command("redis-server", "--bind", host, "--port", port, "--dir", t.dir, "--loglevel", "warning",
		"--save", "", "--appendonly", "yes", "--appendfsync", "always", "--appenddirname", name, "--dbfilename", name+".rdb"))
	if err != nil {
		return nil, "", err
	}
	err = t.await("Redis", func(context.Context) (err error) {
		c, err = dialRedis(addrs[0])
		return err
	})
	return c, addrs[0], err
}

// dialRedis returns a client that pipelines concurrent requests on one connection, as the
// syncsh client does.
func dialRedis(addr string) (rueidis.Client, error) {
	return rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{addr}, ForceSingleClient: true, DisableCache: true, DisableRetry: true, PipelineMultiplex: -1, ConnWriteTimeout: timeout,
	})
}

var (
	redisOpen = rueidis.NewLuaScript(`
		for i = ARGV[1], ARGV[2] - 1 do redis.call("SET", "account:" .. i, ARGV[3]) end
		return 0`)
	redisAudit = rueidis.NewLuaScript(`
		local sum = 0
		for i = ARGV[1], ARGV[2] - 1 do sum = sum + redis.call("GET", "account:" .. i) * (i % ARGV[3] + 1) end
		return sum`)
	redisIncrement = rueidis.NewLuaScript(`return redis.call("INCR", KEYS[1])`)
	redisTransfer  = rueidis.NewLuaScript(`
		if tonumber(redis.call("GET", KEYS[1])) < tonumber(ARGV[1]) then return redis.error_reply("insufficient funds") end
		redis.call("INCRBY", KEYS[2], ARGV[1])
		return redis.call("DECRBY", KEYS[1], ARGV[1])`)
)

type redisBank struct{ c rueidis.Client }

func (b redisBank) eval(ctx context.Context, script *rueidis.Lua, keys []string, numbers ...int) rueidis.RedisResult {
	args := make([]string, len(numbers))
	for i, n := range numbers {
		args[i] = strconv.Itoa(n)
	}
	return script.Exec(ctx, b.c, keys, args)
}

func (b redisBank) open(ctx context.Context, first, end int) error {
	return b.eval(ctx, redisOpen, nil, first, end, openingBalance).Error()
}

func (b redisBank) audit(ctx context.Context, first, end int) (int64, error) {
	return b.eval(ctx, redisAudit, nil, first, end, weights).AsInt64()
}

func (b redisBank) count(ctx context.Context) (int64, error) {
	n, err := b.balance(ctx, "counter")
	if rueidis.IsRedisNil(err) { // no selected row has incremented it
		return 0, nil
	}
	return n, err
}

func (b redisBank) increment(ctx context.Context) error {
	return b.eval(ctx, redisIncrement, []string{"counter"}).Error()
}

func (b redisBank) transfer(ctx context.Context, from, to string, amount int64) error {
	return b.eval(ctx, redisTransfer, []string{from, to}, int(amount)).Error()
}

func (b redisBank) balance(ctx context.Context, account string) (int64, error) {
	return b.c.Do(ctx, b.c.B().Get().Key(account).Build()).AsInt64()
}
