//go:build linux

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
	"regexp"
	"slices"
	"syscall"
	"time"
)

//go:embed workloads/*.lua workloads/*.py workloads/*.ts workloads/shop workloads/players
var workloadFiles embed.FS

const (
	// grace is how long a run may exceed its time limit before it is abandoned, in case a
	// server stops responding.
	grace = 30 * time.Minute
	// timeout bounds a request or a server's start. It is generous because a failed request
	// has an unknown outcome and therefore ends the run.
	timeout = time.Minute
)

type options struct {
	syncsh, etcd  string // paths of the binaries
	shop          string // path of the script for order entry
	dir           string
	page, readme  string
	rows, systems *regexp.Regexp
	accounts      int
	rounds        int
	duration      time.Duration
	limit         time.Duration
	errorMax      float64 // in percent
	rest          time.Duration
	overload      bool
	loops         int // of the overload benchmark's slow method
}

// publishedOnly reports whether the run leaves out the rows that only -rows selects, to save time.
func (o options) publishedOnly() bool { return o.rows.String() == "" }

func main() {
	log.SetFlags(0)
	if len(os.Args) > 2 && os.Args[1] == slowDiskCommand {
		if err := runOnSlowDisk(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	all := regexp.MustCompile("")
	o := options{rows: all, systems: all}
	pattern := func(into **regexp.Regexp) func(string) error {
		return func(text string) (err error) {
			*into, err = regexp.Compile(text)
			return err
		}
	}
	flag.StringVar(&o.syncsh, "syncsh", "syncsh", "syncsh binary")
	flag.StringVar(&o.etcd, "etcd", "etcd", "etcd binary")
	flag.StringVar(&o.shop, "shop", "examples/orders/shop.lua", "script for order entry")
	flag.StringVar(&o.dir, "dir", ".", "directory on the disk to measure, for temporary data")
	flag.StringVar(&o.page, "page", "", "Markdown file to update; the chart is written next to it")
	flag.StringVar(&o.readme, "readme", "", "Markdown file to update with the headline figures")
	flag.Func("rows", "`regexp` that selects rows, such as 'transfer/1024', 'deployed', 'connections', 'clients', 'orders', 'indexes', 'capacity', 'records', 'tails', 'objects' or 'lua'; by default the published ones", pattern(&o.rows))
	flag.Func("systems", "`regexp` that selects systems by their column headings, such as '1 node'", pattern(&o.systems))
	flag.IntVar(&o.accounts, "accounts", 1_000_000, "number of accounts and of records")
	flag.IntVar(&o.rounds, "rounds", 3, "number of rounds that measure every row")
	flag.DurationVar(&o.duration, "duration", turnMax, "longest duration of a measurement")
	flag.DurationVar(&o.limit, "time", 58*time.Minute, "time from the start by which the README's added rounds must end")
	flag.Float64Var(&o.errorMax, "error", 8, "typical standard error in `percent` that the README's ratios may have; 0 accepts any")
	flag.DurationVar(&o.rest, "rest", 12*time.Second, "time from the last update of the records until memory counts as at rest")
	flag.BoolVar(&o.overload, "overload", false, "run the overload benchmark, whose rows are loads such as '10' and whose systems are clients")
	flag.IntVar(&o.loops, "loops", 1_000_000, "iterations of the overload benchmark's slow method")
	flag.Parse()
	if o.overload && (o.duration <= callTimeout || o.loops < 1) {
		log.Fatalf("compare: -overload requires a -duration over %v, and positive -loops", callTimeout)
	}
	if o.accounts < 2 || o.rounds < 1 || o.duration <= 0 || o.limit < 0 || o.errorMax < 0 {
		log.Fatal("compare: -accounts must be at least 2; -rounds and -duration must be positive; -time and -error must not be negative")
	}
	if o.rows.String()+o.systems.String() != "" && o.page+o.readme != "" {
		log.Fatal("compare: -page and -readme require a complete run, without -rows or -systems")
	}
	if err := run(o); err != nil {
		log.Fatal("compare: ", err)
	}
}

// A part of the report is measured on servers of its own, before the others start.
type part struct {
	name    string // for -rows
	measure func(*testbed, *report) error
}

var separateParts = []part{
	{"clients", (*testbed).measureClients},
	{"orders", (*testbed).measureOrders},
	{"indexes", (*testbed).measureIndexes},
	{"capacity", (*testbed).measureCapacities},
	{"records", (*testbed).measureRecords},
	{"tails", (*testbed).measureTails},
	{"objects", (*testbed).measureObjects},
	{"lua", (*testbed).measureLua},
}

func run(o options) (err error) {
	trials := o.selectTrials()
	parts := slices.DeleteFunc(slices.Clone(separateParts), func(p part) bool { return !o.rows.MatchString(p.name) })
	if len(trials) == 0 && len(parts) == 0 && !o.overload {
		return errors.New("-rows and -systems select nothing")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer time.AfterFunc(o.limit+grace, stop).Stop()
	start := time.Now()
	progress := func(step string) { log.Printf("%4.0f s  %s", time.Since(start).Seconds(), step) }

	t, err := newTestbed(ctx, o)
	if err != nil {
		return err
	}
	defer func() { t.close(err != nil) }()
	if o.overload {
		return t.runOverload()
	}
	r := &report{options: o, host: describeHost(t.dir), samples: map[cell][]sample{}}
	for _, p := range parts {
		if err := p.measure(t, r); err != nil && !r.skip(err) {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		progress("measured " + p.name)
	}
	clusters, err := t.startClusters(r, trials, progress)
	if err != nil {
		return err
	}

	s := &schedule{report: r, clusters: clusters, trials: trials, awaitIdle: t.awaitIdleWithin, end: start.Add(o.limit), progress: progress}
	if err := s.run(ctx); err != nil {
		return err
	}
	for _, c := range clusters {
		if err := c.verify(ctx, o.accounts); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	progress("verified the final state")
	fmt.Print(r.markdown())
	return r.write()
}

// startClusters starts the installed systems that the trials need.
func (t *testbed) startClusters(r *report, trials []trial, progress func(string)) (clusters []*cluster, _ error) {
	needs := func(s system) bool {
		return slices.ContainsFunc(slices.Concat(trials...), func(c cell) bool { return c.system == s })
	}
	for _, kind := range []struct {
		needed bool
		start  func() (*cluster, error)
	}{
		{needs(syncsh3) || needs(syncshPython), t.syncshCluster},
		{needs(etcd3), t.etcdCluster},
		{needs(syncsh1), t.syncshSingle},
		{needs(redis1), t.redisSingle},
		{needs(pySyncObj3), t.pySyncObjCluster},
		{needs(syncshDeployed), t.syncshAsDeployed},
		{needs(etcdDeployed), t.etcdAsDeployed},
	} {
		if !kind.needed {
			continue
		}
		c, err := kind.start()
		if r.skip(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		progress("started " + c.name)
		clusters = append(clusters, c)
		r.versions = append(r.versions, c.version)
	}
	if needs(syncshPython) {
		python, err := t.pythonClient(clusters[0])
		if err == nil {
			clusters[0].drivers = append(clusters[0].drivers, python)
		} else if !r.skip(err) {
			return nil, err
		}
	}
	return clusters, nil
}

// errMissing is wrapped in the error returned when a compared system is not installed.
var errMissing = errors.New("skipped")

func missing(peer, remedy string) error {
	return fmt.Errorf("%s %w: not installed (%s)", peer, errMissing, remedy)
}
