//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
)

type workload string

const (
	counter  workload = "counter"
	transfer workload = "transfer"
	read     workload = "read"
	// The mixed workloads choose between a read and a transfer for each request.
	halfReads workload = "half reads"
	mostReads workload = "90 % reads"
	// localRead reads from the client's memory. Only the Python systems support it.
	localRead workload = "local read"
)

// readPercent is the share of a workload's requests that read a balance.
var readPercent = map[workload]int{halfReads: 50, mostReads: 90, read: 100}

// A setup is how the load reaches a single node, or what else the node serves meanwhile.
// The zero value is one pipelined connection and nothing else.
type setup string

const (
	ownConns setup = "native protocol" // a connection for each request in flight
	overHTTP setup = "HTTP"            // likewise

	withWatch  setup = "beside a watch"
	withMirror setup = "beside a mirror"
)

const (
	// openingBalance is high enough that no transfer is refused, which makes the final balances
	// independent of the order of transfers.
	openingBalance = 1_000_000
	// batchSize is how many accounts one request opens or audits.
	batchSize = 2000
	// weights is the number of distinct account weights. It is small enough that the
	// checksum of a million accounts is exact in a Lua number.
	weights = 1009
)

func accountName(i int) string { return "account:" + strconv.Itoa(i) }

// weight is an account's factor in the checksum of all balances. A plain sum would not notice
// a transfer that was lost or applied twice.
func weight(i int) int64 { return int64(i%weights + 1) }

// has reports whether a system can run a workload.
func (s system) has(w workload) bool {
	switch s {
	case syncshPython:
		return w != halfReads && w != mostReads
	case pySyncObj3: // has no remote reads
		return readPercent[w] == 0
	}
	return w != localRead
}

// load describes one measurement. workloads/load.py reads it as JSON.
type load struct {
	Workload workload `json:"workload"`
	InFlight int      `json:"in_flight"`
	Seconds  float64  `json:"seconds"`
	Accounts int      `json:"accounts"`
}

type sample struct {
	Ops     int64   `json:"ops"`
	Seconds float64 `json:"seconds"`
	P99     float64 `json:"p99"`   // 99th percentile latency in seconds
	Moved   int64   `json:"moved"` // change in the checksum of the balances
	CPU     float64 `json:"-"`     // the server's CPU time in seconds, if it is one process
}

func (s sample) rate() float64 { return float64(s.Ops) / s.Seconds }

// cpu returns the server's CPU time per operation, in microseconds.
func (s sample) cpu() float64 { return 1e6 * s.CPU / float64(s.Ops) }

// A driver puts load on a cluster in one way.
type driver struct {
	system system
	setup  setup
	run    func(context.Context, load) (sample, error)
}

// ledger sets up and checks the state of a system.
type ledger interface {
	// open creates the accounts in [first, end).
	open(ctx context.Context, first, end int) error
	// audit returns the checksum of the accounts in [first, end).
	audit(ctx context.Context, first, end int) (int64, error)
	count(ctx context.Context) (int64, error)
}

// bank is a client of a system that is driven from Go.
type bank interface {
	increment(ctx context.Context) error
	transfer(ctx context.Context, from, to string, amount int64) error
	balance(ctx context.Context, account string) (int64, error)
}

// cluster is a running system, and the writes that it has acknowledged.
type cluster struct {
	name, version string
	addr          string // the leader's address
	pid           int    // the server, if there is only one
	ledger        ledger
	drivers       []driver

	increments, moved int64
}

func (c *cluster) openAccounts(ctx context.Context, accounts int) error {
	for i := 0; i < accounts; i += batchSize {
		if err := c.ledger.open(ctx, i, min(i+batchSize, accounts)); err != nil {
			return fmt.Errorf("%s: open accounts: %w", c.name, err)
		}
	}
	return nil
}

func (c *cluster) record(w workload, s sample) {
	if w == counter {
		c.increments += s.Ops
	}
	c.moved += s.Moved
}

// verify checks that the state reflects each acknowledged write exactly once.
func (c *cluster) verify(ctx context.Context, accounts int) error {
	count, err := c.ledger.count(ctx)
	if err != nil {
		return err
	}
	if count != c.increments {
		return fmt.Errorf("the counter is %d after %d acknowledged increments", count, c.increments)
	}
	got, want := int64(0), c.moved
	for i := range accounts {
		want += openingBalance * weight(i)
	}
	for i := 0; i < accounts; i += batchSize {
		sum, err := c.ledger.audit(ctx, i, min(i+batchSize, accounts))
		if err != nil {
			return err
		}
		got += sum
	}
	if got != want {
		return fmt.Errorf("the checksum of the balances is %d, but the acknowledged transfers give %d", got, want)
	}
	return nil
}

// goDriver runs a closed loop: one goroutine per request in flight. The goroutines are
// spread evenly over the clients.
func goDriver(s system, how setup, clients ...bank) driver {
	return driver{s, how, func(ctx context.Context, l load) (sample, error) {
		latencies, moved := make([][]time.Duration, l.InFlight), make([]int64, l.InFlight)
		g, ctx := errgroup.WithContext(ctx)
		start := time.Now()
		end := start.Add(time.Duration(l.Seconds * float64(time.Second)))
		for i := range l.InFlight {
			g.Go(func() error {
				for sent := time.Now(); ; {
					delta, err := request(ctx, clients[i%len(clients)], l)
					if err != nil {
						return err
					}
					now := time.Now()
					latencies[i] = append(latencies[i], now.Sub(sent))
					moved[i] = moved[i] + delta
					sent = now
					if now.After(end) {
						return nil
					}
				}
			})
		}
		if err := g.Wait(); err != nil {
			return sample{}, err
		}
		s := sample{Seconds: time.Since(start).Seconds()}
		all := slices.Concat(latencies...)
		slices.Sort(all)
		s.Ops, s.P99 = int64(len(all)), all[len(all)*99/100].Seconds()
		for _, delta := range moved {
			s.Moved += delta
		}
		return s, nil
	}}
}

// connectionsDriver is like goDriver, with a client for each request in flight. The clients
// exist only during a measurement, so that they cost the server nothing during the others.
func connectionsDriver(s system, how setup, dial func() (b bank, hangUp func(), err error)) driver {
	return driver{s, how, func(ctx context.Context, l load) (sample, error) {
		var clients []bank
		for range l.InFlight {
			b, hangUp, err := dial()
			if err != nil {
				return sample{}, err
			}
			defer hangUp()
			clients = append(clients, b)
		}
		return goDriver(s, how, clients...).run(ctx, l)
	}}
}

// request executes one random operation and returns its effect on the checksum.
func request(ctx context.Context, b bank, l load) (int64, error) {
	switch {
	case l.Workload == counter:
		return 0, b.increment(ctx)
	case rand.N(100) < readPercent[l.Workload]:
		balance, err := b.balance(ctx, accountName(rand.N(l.Accounts)))
		if err == nil && balance <= 0 {
			err = fmt.Errorf("read a balance of %d", balance)
		}
		return 0, err
	}
	from, amount := rand.N(l.Accounts), 1+rand.Int64N(10)
	to := (from + 1 + rand.N(l.Accounts-1)) % l.Accounts
	return amount * (weight(to) - weight(from)), b.transfer(ctx, accountName(from), accountName(to), amount)
}
