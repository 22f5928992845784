//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"golang.org/x/sync/errgroup"
)

const (
	ordersInFlight = 64
	// loadInFlight is higher, so that filling a shop waits less for the disk.
	loadInFlight = 256
	// finalQueries is the number of queries whose results are compared after the restart.
	finalQueries = 200
)

// A luaServer is a syncsh node or Tarantool, which runs transactions that are written in Lua.
type luaServer struct {
	version string
	process *exec.Cmd
	dial    func(context.Context) (pipeline, error)

	conn      pipeline
	responses []response // to the latest transactions
	seconds   float64    // of all rounds
	latencies []float64  // of all rounds, in milliseconds
}

// ordersResult holds one server's figures.
type ordersResult struct {
	version  string
	rate     float64
	p99      float64 // milliseconds
	cpu      float64 // microseconds for each transaction
	resident float64 // MiB, at the peak
}

// measureOrders gives one syncsh node and Tarantool the same transactions, and fails unless they agree.
func (t *testbed) measureOrders(r *report) error {
	theirs, err := t.startTarantool("shop", "shop/spaces.lua")
	if err != nil {
		return err
	}
	ours, err := t.startShop()
	if err != nil {
		return err
	}
	servers := []*luaServer{ours, theirs}
	defer ours.stop()
	defer theirs.stop()

	mix := newOrderMix(t.accounts)
	if err := t.connectAndRun(servers, mix.population()); err != nil {
		return fmt.Errorf("loading: %w", err)
	}
	cpu, err := t.cpuDuring([]*exec.Cmd{ours.process, theirs.process}, func() error { return t.orderRounds(servers, mix) })
	if err != nil {
		return err
	}
	for i, s := range servers {
		resident, err := residentMiB(s.process.Process.Pid, "VmHWM")
		if err != nil {
			return err
		}
		n := float64(len(s.latencies))
		r.orders = append(r.orders, ordersResult{version: s.version, rate: n / s.seconds, p99: p99(s.latencies), cpu: 1e6 * cpu[i] / n, resident: resident})
		r.versions = append(r.versions, s.version)
	}
	audit := transaction{object: "clerk", method: "audit", query: true}
	return t.restartAndRun(servers, append(generate(finalQueries, mix.query), audit))
}

// startShop starts a durable syncsh node with an empty shop.
func (t *testbed) startShop() (*luaServer, error) {
	s, addr, err := t.startLuaNode(t.plainSite(), "shop")
	if err != nil {
		return nil, err
	}
	_, err = t.output(t.syncsh, "deploy", t.shop, t.path("shop/clerk.lua"), "-c", addr)
	return s, err
}

// startLuaNode starts a durable syncsh node.
func (t *testbed) startLuaNode(at site, purpose string) (s *luaServer, addr string, err error) {
	if _, addr, err = t.startSyncshAt(at, purpose, "records", 1, "fsync"); err != nil {
		return nil, "", err
	}
	dial := func(ctx context.Context) (pipeline, error) {
		if err := syncshReady(ctx, addr); err != nil {
			return nil, err
		}
		c, err := t.dialSyncsh(addr)
		return syncshPipeline{c}, err
	}
	version, err := t.syncshVersion()
	return &luaServer{version: version, process: t.newest(), dial: dial}, addr, err
}

func (s *luaServer) stop() {
	if s.conn != nil {
		s.conn.close()
		s.conn = nil
	}
	kill(s.process)
}

// connectAndRun waits for servers that have just started, and runs transactions on all of them at once.
func (t *testbed) connectAndRun(servers []*luaServer, txs []transaction) error {
	var g errgroup.Group
	for _, s := range servers {
		g.Go(func() error {
			err := t.await(s.version, func(ctx context.Context) error {
				conn, err := s.dial(ctx)
				if err == nil {
					s.conn = conn
				}
				return err
			})
			if err == nil {
				s.responses, err = runAll(s.conn, txs, loadInFlight)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return checkResponses(servers, txs)
}

func (t *testbed) orderRounds(servers []*luaServer, mix *orderMix) (err error) {
	for round := range t.rounds {
		txs := generate(mix.perRound, mix.next)
		for _, s := range inTurns(servers, round) {
			t.awaitIdle()
			began := time.Now()
			if s.responses, err = runAll(s.conn, txs, ordersInFlight); err != nil {
				return fmt.Errorf("%s: %w", s.version, err)
			}
			s.seconds += time.Since(began).Seconds()
			for _, r := range s.responses {
				s.latencies = append(s.latencies, 1e3*r.latency.Seconds())
			}
		}
		if err := checkResponses(servers, txs); err != nil {
			return err
		}
	}
	return nil
}

// restartAndRun kills the servers, and checks with transactions that they recover equal data.
func (t *testbed) restartAndRun(servers []*luaServer, txs []transaction) error {
	for _, s := range servers {
		s.stop()
		s.process = t.command(s.process.Path, s.process.Args[1:]...)
		if err := t.start("restarted "+s.version, s.process); err != nil {
			return err
		}
	}
	return t.connectAndRun(servers, txs)
}

// checkResponses checks that just the invalid transactions failed, and that the servers gave the same
// results. A query among writes may overtake them, so its results are not compared.
func checkResponses(servers []*luaServer, txs []transaction) error {
	writes := slices.ContainsFunc(txs, func(tx transaction) bool { return !tx.query })
	for i, tx := range txs {
		var results []string
		for _, s := range servers {
			result, err := s.responses[i].text(tx)
			if err != nil {
				return fmt.Errorf("%s: %s%v: %w", s.version, tx.method, tx.args, err)
			}
			results = append(results, result)
		}
		if racing := tx.query && writes; !racing && results[0] != results[1] {
			return fmt.Errorf("%s%v: the results differ: %q", tx.method, tx.args, results)
		}
	}
	return nil
}

// text formats the results of tx, independently of their encoding.
func (r response) text(tx transaction) (string, error) {
	switch {
	case tx.invalid && r.err == nil:
		return "", errors.New("an order of an unknown item succeeded")
	case tx.invalid && strings.Contains(r.err.Error(), "no such item"):
		return "rolled back", nil
	case r.err != nil:
		return "", r.err
	}
	var values []any
	err := msgpack.Unmarshal(r.values, &values)
	return strings.ReplaceAll(fmt.Sprint(values), "map[]", "[]"), err // an empty table is both
}

func (r *report) writeOrders(b *strings.Builder) {
	if r.orders == nil {
		return
	}
	ours, theirs := r.orders[0], r.orders[1]
	writeTable(b, fmt.Sprintf("Order entry on one durable node, with %d transactions in flight. It is derived from TPC-C, but these are not TPC-C results:", ordersInFlight), 1,
		[]string{"order entry", "syncsh", theirs.version, "ratio"}, [][]string{
			compared(ours.rate, theirs.rate, "transactions per second"),
			compared(ours.p99, theirs.p99, "p99 of latency, ms"),
			compared(ours.cpu, theirs.cpu, "server CPU per transaction, µs"),
			compared(ours.resident, theirs.resident, "peak resident memory, MiB"),
		})
}
