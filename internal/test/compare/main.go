//go:build linux

// Command compare benchmarks syncsh against Redis, etcd, PySyncObj and Lua 5.1 on one host,
// and rewrites the results in docs/BENCHMARKS.md, which also explains the method. Run it
// with "make compare".
//
// It is a separate module so that the peers' clients are not dependencies of syncsh.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

//go:embed workloads/*.lua workloads/*.py
var workloadFiles embed.FS

const (
	// roundsEnd is the deadline for the last round, measured from the start. It leaves
	// enough time to verify the state and still finish the run within ten minutes.
	roundsEnd = 8*time.Minute + 30*time.Second
	// giveUp is the timeout for the whole run, in case a server stops responding.
	giveUp = 20 * time.Minute
	// timeout bounds a request or a server's start. It is generous because a failed request
	// has an unknown outcome and therefore ends the run.
	timeout = time.Minute
)

type options struct {
	syncsh, etcd string // paths of the binaries
	dir, page    string
	accounts     int
	rounds       int
	duration     time.Duration
}

func main() {
	log.SetFlags(0)
	var o options
	flag.StringVar(&o.syncsh, "syncsh", "syncsh", "syncsh binary")
	flag.StringVar(&o.etcd, "etcd", "etcd", "etcd binary")
	flag.StringVar(&o.dir, "dir", ".", "directory on the disk to measure, for temporary data")
	flag.StringVar(&o.page, "page", "", "Markdown file to update; the chart is written next to it")
	flag.IntVar(&o.accounts, "accounts", 1_000_000, "number of accounts")
	flag.IntVar(&o.rounds, "rounds", 3, "number of rounds")
	flag.DurationVar(&o.duration, "duration", 1500*time.Millisecond, "duration of each measurement")
	flag.Parse()
	if o.accounts < 2 || o.rounds < 1 || o.duration <= 0 {
		log.Fatal("compare: -accounts must be at least 2; -rounds and -duration must be positive")
	}
	if err := run(o); err != nil {
		log.Fatal("compare: ", err)
	}
}

func run(o options) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer time.AfterFunc(giveUp, stop).Stop()
	start := time.Now()
	progress := func(step string) { log.Printf("%4.0f s  %s", time.Since(start).Seconds(), step) }

	t, err := newTestbed(ctx, o)
	if err != nil {
		return err
	}
	defer func() { t.close(err != nil) }()
	r := &report{options: o, host: describeHost(t.dir), samples: map[cell][]sample{}}

	var clusters []*cluster
	for _, startCluster := range []func() (*cluster, error){t.syncshCluster, t.etcdCluster, t.syncshSingle, t.redisSingle, t.pySyncObjCluster} {
		c, err := startCluster()
		if r.skip(err) {
			continue
		}
		if err != nil {
			return err
		}
		progress("started " + c.name)
		clusters = append(clusters, c)
		r.versions = append(r.versions, c.version)
	}
	python, err := t.pythonClient(clusters[0])
	if err == nil {
		clusters[0].drivers = append(clusters[0].drivers, python)
	} else if !r.skip(err) {
		return err
	}
	lua, err := t.newLuaBench()
	if err == nil {
		r.versions = append(r.versions, lua.version)
	} else if !r.skip(err) {
		return err
	}

	for r.completed < o.rounds {
		began := time.Now()
		if err := measureRound(ctx, r, clusters); err != nil {
			return err
		}
		if lua != nil {
			if err := lua.measureRound(ctx, r); err != nil {
				return err
			}
		}
		r.completed++
		progress(fmt.Sprint("finished round ", r.completed))
		if time.Since(start)+time.Since(began) > roundsEnd {
			break
		}
	}
	for _, c := range clusters {
		if err := c.verify(ctx, o.accounts); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	progress("verified the final state")

	fmt.Print(r.markdown())
	if o.page == "" {
		return nil
	}
	return r.write(o.page)
}

// measureRound runs every benchmark once. The order of the systems is reversed every other
// round, so that a drift in the host's speed affects them equally.
func measureRound(ctx context.Context, r *report, clusters []*cluster) error {
	order := slices.Clone(clusters)
	if r.completed%2 == 1 {
		slices.Reverse(order)
	}
	for _, w := range workloads {
		for _, n := range inFlight {
			for _, c := range order {
				for _, d := range c.drivers {
					if !d.system.has(w) {
						continue
					}
					awaitIdle(r.duration)
					s, err := d.run(ctx, load{Workload: w, InFlight: n, Seconds: r.duration.Seconds(), Accounts: r.accounts})
					if err != nil {
						return fmt.Errorf("%s: %s, %d in flight: %w", d.system, w, n, err)
					}
					c.record(w, s)
					k := cell{d.system, w, n}
					r.samples[k] = append(r.samples[k], s)
				}
			}
		}
	}
	return nil
}

// errMissing is wrapped in the error returned when a compared system is not installed.
var errMissing = errors.New("skipped")

func missing(peer, remedy string) error {
	return fmt.Errorf("%s %w: not installed (%s)", peer, errMissing, remedy)
}
