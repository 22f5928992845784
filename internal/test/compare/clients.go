//go:build linux

package main

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// clientCalls is the number of transfers in a turn with one in flight, at the default -duration.
	clientCalls = 3000
	// clientAccounts is the number of accounts that pay into account 0.
	clientAccounts = 1000
)

// A clientRow is a way to make calls one at a time.
type clientRow struct {
	name    string
	program string // in workloads; its arguments are the system, the address and the number of tasks
	tasks   int    // 0 means blocking calls
}

var clientRows = []clientRow{
	{"Python", "call.py", 0},
	{"asyncio", "call.py", 1},
	{"asyncio, 32 tasks", "call.py", 32},
	{"Node.js", "call.ts", 1},
	{"Node.js, 32 tasks", "call.ts", 32},
}

// A callCost is the CPU time of a call, in microseconds.
type callCost struct{ client, server float64 }

// clientCosts is a line of the table.
type clientCosts struct {
	name          string
	syncsh, redis callCost
}

// A calledServer is the server of one side of that table.
type calledServer struct {
	system    string // as the programs name it
	addr      string
	pid       int
	bank      bank
	transfers int64 // acknowledged so far
}

// measureClients measures what a transfer costs from Python and Node.js, in the client and in the server.
func (t *testbed) measureClients(r *report) error {
	redis, redisAddr, err := t.startRedis("redis-clients")
	if err != nil {
		return err
	}
	defer kill(t.newest())
	defer redis.Close()
	theirs := &calledServer{system: "redis", addr: redisAddr, pid: t.newest().Process.Pid, bank: redisBank{redis}}
	node, addr, err := t.startSyncsh("clients", "bank", 1, "fsync")
	if err != nil {
		return err
	}
	defer kill(t.newest())
	defer node.Close()
	ours := &calledServer{system: "syncsh", addr: addr, pid: t.newest().Process.Pid, bank: syncshBank{node}}

	if err := (syncshBank{node}).open(t.ctx, 0, clientAccounts+1); err != nil {
		return err
	}
	if err := (redisBank{redis}).open(t.ctx, 0, clientAccounts+1); err != nil {
		return err
	}
	for _, language := range []string{"py", "ts"} {
		if _, err := t.output(t.syncsh, "generate", language, "-c", addr, "-o", t.path("bank_client."+language)); err != nil {
			return err
		}
	}
	for _, row := range clientRows {
		costs, err := t.measureClient(r, row, ours, theirs)
		if r.skip(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
		r.clients = append(r.clients, clientCosts{row.name, costs[0], costs[1]})
	}
	return t.addSingleVersions(r)
}

// interpreterOf returns the command that runs a program, and the versions of that and of its client for Redis.
func (t *testbed) interpreterOf(program string) (command, versions string, err error) {
	if strings.HasSuffix(program, ".ts") {
		library := t.version("node", t.path(program), "version")
		if library == "" {
			return "", "", missing("ioredis", "npm install --prefix bin ioredis")
		}
		return "node", fmt.Sprintf("ioredis %s (Node.js %s)", library, t.version("node", "--version")), nil
	}
	for _, python := range []string{"python3", "/usr/bin/python3"} {
		if library := t.version(python, "-c", "import redis.asyncio; print(redis.__version__)"); library != "" {
			return python, fmt.Sprintf("redis-py %s (Python %s)", library, t.version(python, "--version")), nil
		}
	}
	return "", "", missing("redis-py", "apt-get install python3-redis")
}

// measureClient returns the cost of a row's calls for each server. The servers take turns, after one to warm up.
func (t *testbed) measureClient(r *report, row clientRow, servers ...*calledServer) ([]callCost, error) {
	interpreter, versions, err := t.interpreterOf(row.program)
	if err != nil {
		return nil, err
	}
	r.versions = append(r.versions, versions)
	tasks := max(row.tasks, 1)
	callsEach := max(int(clientCalls*t.duration/turnMax)/min(tasks, 8), 1)
	calls := tasks * callsEach

	costs := make([]callCost, len(servers))
	var turns []func(counts bool) error
	for i, s := range servers {
		w, err := t.startWorker("client-"+s.system, interpreter, t.path(row.program), s.system, s.addr, strconv.Itoa(row.tasks))
		if err != nil {
			return nil, err
		}
		process := t.newest()
		defer kill(process)
		turns = append(turns, func(counts bool) error {
			spent, err := cpuOf([]int{process.Process.Pid, s.pid}, func() error {
				return w.call(new(any), "transfer", callsEach, clientAccounts)
			})
			if err != nil {
				return err
			}
			if counts {
				costs[i].client += 1e6 * spent[0] / float64(calls*t.rounds)
				costs[i].server += 1e6 * spent[1] / float64(calls*t.rounds)
			}
			s.transfers += int64(calls)
			return t.checkTransfers(s)
		})
	}
	for round := range t.rounds + 1 {
		for _, turn := range inTurns(turns, round) {
			if err := turn(round > 0); err != nil {
				return nil, err
			}
		}
	}
	return costs, nil
}

// cpuOf returns the CPU time in seconds that each process spends during some work.
func cpuOf(pids []int, work func() error) ([]float64, error) {
	spent := make([]float64, len(pids))
	add := func(sign float64) error {
		for i, pid := range pids {
			seconds, err := cpuTime(pid)
			if err != nil {
				return err
			}
			spent[i] += sign * seconds
		}
		return nil
	}
	if err := add(-1); err != nil {
		return nil, err
	}
	if err := work(); err != nil {
		return nil, err
	}
	return spent, add(1)
}

func (t *testbed) checkTransfers(s *calledServer) error {
	balance, err := s.bank.balance(t.ctx, "account:0")
	if err == nil && balance != openingBalance+s.transfers {
		return fmt.Errorf("%s has executed %d transfers, but acknowledged %d", s.system, balance-openingBalance, s.transfers)
	}
	return err
}

func (r *report) writeClients(b *strings.Builder) {
	writeTable(b, "CPU time of a transfer on one durable node, in microseconds. Each task makes one call at a time:", 1,
		[]string{"client", "syncsh's client", "Redis's client", "ratio", "syncsh's server", "Redis's server", "ratio"},
		each(r.clients, func(c clientCosts) []string {
			return append(compared(c.syncsh.client, c.redis.client, c.name), compared(c.syncsh.server, c.redis.server)...)
		}))
}
