//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"time"

	"github.com/redis/rueidis"
	"github.com/syncsh/syncsh/client"
)

// baseCents is the balance of record 0. Record i has baseCents+i.
const baseCents = 5000

// recordsResult holds a system's figures for the records workload. The slices have one
// element per restart.
type recordsResult struct {
	peak         float64   // MiB
	elapsed, cpu []float64 // seconds
	resident     []float64 // MiB
}

// A recordStore is a client of a server that holds records of five fields.
type recordStore interface {
	// add creates the records in [first, end).
	add(ctx context.Context, first, end int) error
	// sum adds up a field of the records in [first, end).
	sum(ctx context.Context, first, end int) (int64, error)
	// snapshot returns once a restart would have no log to replay.
	snapshot(ctx context.Context) error
	// reconnect fails while a restarted server is still loading.
	reconnect(ctx context.Context) error
	close()
}

type recordsServer struct {
	recordStore
	system  system
	process *exec.Cmd
	result  recordsResult
}

// measureRecords fills one syncsh node and Redis with records, and restarts them in turns.
func (t *testbed) measureRecords(r *report) error {
	conn, addr, err := t.startRedis("redis-records")
	if err != nil {
		return err
	}
	redis := &recordsServer{recordStore: &redisRecords{conn, addr}, system: redis1, process: t.newest()}
	node, addr, err := t.startSyncsh("records", 1, "fsync")
	if err != nil {
		return err
	}
	syncsh := &recordsServer{recordStore: &syncshRecords{t, node, addr}, system: syncsh1, process: t.newest()}
	if err := node.SetSetting(t.ctx, "state_bytes", 1e12); err != nil {
		return err
	}
	version, err := t.syncshVersion()
	if err != nil {
		return err
	}
	steps := []func(*recordsServer) error{t.fill}
	for range t.rounds {
		steps = append(steps, t.restart)
	}
	for _, step := range append(steps, t.checkAndStop) {
		for _, s := range []*recordsServer{syncsh, redis} {
			if err := step(s); err != nil {
				return fmt.Errorf("%s: %w", s.system, err)
			}
		}
	}
	r.versions = append(r.versions, version, t.redisVersion())
	r.records = map[system]recordsResult{syncsh1: syncsh.result, redis1: redis.result}
	return nil
}

func (t *testbed) fill(s *recordsServer) (err error) {
	for i := 0; i < t.accounts; i += batchSize {
		if err := s.add(t.ctx, i, min(i+batchSize, t.accounts)); err != nil {
			return err
		}
	}
	if s.result.peak, err = residentMiB(s.process.Process.Pid, "VmHWM"); err != nil {
		return err
	}
	return s.snapshot(t.ctx)
}

// restart kills a server, and measures it from its next start until it has served a read.
func (t *testbed) restart(s *recordsServer) error {
	s.close()
	kill(s.process)
	awaitIdle(t.duration)
	began := time.Now()
	s.process = t.command(s.process.Path, s.process.Args[1:]...)
	if err := t.start("restarted "+string(s.system), s.process); err != nil {
		return err
	}
	if err := t.await(string(s.system), s.reconnect); err != nil {
		return err
	}
	_, readErr := s.sum(t.ctx, 0, 1)
	elapsed := time.Since(began).Seconds()
	cpu, cpuErr := cpuTime(s.process.Process.Pid)
	resident, memoryErr := residentMiB(s.process.Process.Pid, "VmRSS")
	r := &s.result
	r.elapsed, r.cpu, r.resident = append(r.elapsed, elapsed), append(r.cpu, cpu), append(r.resident, resident)
	return errors.Join(readErr, cpuErr, memoryErr)
}

// checkAndStop checks that every record has survived the restarts.
func (t *testbed) checkAndStop(s *recordsServer) error {
	defer kill(s.process)
	defer s.close()
	var got int64
	for i := 0; i < t.accounts; i += batchSize {
		sum, err := s.sum(t.ctx, i, min(i+batchSize, t.accounts))
		if err != nil {
			return err
		}
		got += sum
	}
	if n := int64(t.accounts); got != n*baseCents+n*(n-1)/2 {
		return fmt.Errorf("%d records add up to %d after the restarts", n, got)
	}
	return nil
}

type syncshRecords struct {
	t    *testbed
	c    *client.Client
	addr string
}

func (s *syncshRecords) add(ctx context.Context, first, end int) error {
	_, err := s.c.Call(ctx, "records", "add", first, end)
	return err
}

func (s *syncshRecords) sum(ctx context.Context, first, end int) (int64, error) {
	return integer(s.c.Query(ctx, "records", "sum", first, end))
}

func (s *syncshRecords) snapshot(ctx context.Context) error {
	_, err := s.c.Snapshot(ctx)
	return err
}

// reconnect polls /readyz, because the client's backoff would add to the measured time.
func (s *syncshRecords) reconnect(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+s.addr+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	s.c, err = s.t.dialSyncsh(s.addr)
	return err
}

func (s *syncshRecords) close() { s.c.Close() }

var (
	redisAdd = rueidis.NewLuaScript(`
		for i = ARGV[1], ARGV[2] - 1 do
			redis.call("HSET", "acct" .. i, "id", i, "owner", "user" .. i, "cents", 5000 + i, "opened", "1798274640.123", "currency", "EUR")
		end
		return 0`)
	redisSum = rueidis.NewLuaScript(`
		local sum = 0
		for i = ARGV[1], ARGV[2] - 1 do sum = sum + redis.call("HGET", "acct" .. i, "cents") end
		return sum`)
	redisRewriting = regexp.MustCompile(`aof_rewrite_(in_progress|scheduled):1`)
)

type redisRecords struct {
	c    rueidis.Client
	addr string
}

func (s *redisRecords) add(ctx context.Context, first, end int) error {
	return redisBank{s.c}.eval(ctx, redisAdd, nil, first, end).Error()
}

func (s *redisRecords) sum(ctx context.Context, first, end int) (int64, error) {
	return redisBank{s.c}.eval(ctx, redisSum, nil, first, end).AsInt64()
}

// snapshot rewrites the append-only file, which leaves an RDB snapshot and an empty log.
func (s *redisRecords) snapshot(ctx context.Context) error {
	if err := s.awaitRewrite(ctx); err != nil { // a rewrite that Redis started itself lacks the latest records
		return err
	}
	if err := s.c.Do(ctx, s.c.B().Bgrewriteaof().Build()).Error(); err != nil {
		return err
	}
	return s.awaitRewrite(ctx)
}

func (s *redisRecords) awaitRewrite(ctx context.Context) error {
	for {
		info, err := s.c.Do(ctx, s.c.B().Info().Section("persistence").Build()).ToString()
		if err != nil || !redisRewriting.MatchString(info) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (s *redisRecords) reconnect(ctx context.Context) (err error) {
	if s.c, err = dialRedis(s.addr); err != nil {
		return err
	}
	if err = s.c.Do(ctx, s.c.B().Dbsize().Build()).Error(); err != nil {
		s.close()
	}
	return err
}

func (s *redisRecords) close() { s.c.Close() }
