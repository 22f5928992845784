//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// turnMax is the default limit for a measurement, and for the wait before it.
	turnMax = 12 * time.Second
	// ordinaryTurn is how long a rate is measured in each round. A busy node writes a snapshot after applying
	// calls for 6 s, so three shorter turns could all miss it, and be faster than users find.
	ordinaryTurn = 2 * time.Second
	// headlineTurn is the same for the README's rows. In longer turns, the host's speed would drift further
	// between the two sides of a ratio.
	headlineTurn = 4 * time.Second
	// headlineRoundsMin keeps a few rounds that agree by chance from ending the run.
	headlineRoundsMin = 6
)

// A row is a line of the main tables.
type row struct {
	workload workload
	inFlight int
}

var (
	inFlight = []int{1, 16, 1024}
	rows     = slices.Concat(rowsOf(counter), []row{{transfer, 1024}, {halfReads, 1024}, {mostReads, 1024}}, rowsOf(read), []row{{localRead, 1}})

	publishedRows = []row{{counter, 1}, {transfer, 1024}, {mostReads, 1024}, {read, 1024}, {read, 1}}
)

func rowsOf(w workload) []row { return each(inFlight, func(n int) row { return row{w, n} }) }

// String returns the name by which -rows selects the row.
func (r row) String() string { return fmt.Sprintf("%s/%d", r.workload, r.inFlight) }

// A cell is one figure to measure.
type cell struct {
	system system
	setup  setup
	row
}

func (c cell) String() string { return fmt.Sprintf("%s: %v %s", c.system, c.row, c.setup) }

// A trial is a group of cells that are compared with each other. They always run in turns,
// so that a drift in the host's speed affects them equally.
type trial []cell

// turn returns how long each of the trial's cells is measured in a round.
func (t trial) turn() time.Duration {
	if slices.ContainsFunc(t, cell.isHeadline) {
		return headlineTurn
	}
	return ordinaryTurn
}

// headlines returns the trial's cells that the README shows.
func (t trial) headlines() trial {
	return slices.DeleteFunc(slices.Clone(t), func(c cell) bool { return !c.isHeadline() })
}

var (
	// Redis is in the middle, since both of the others are divided by it.
	connectionsTrial = trial{{syncsh1, ownConns, row{transfer, 50}}, {redis1, ownConns, row{transfer, 50}}, {syncsh1, overHTTP, row{transfer, 50}}}

	// The observed cells run in the trial of the unobserved one, which is in the main table.
	unobserved = cell{system: syncsh1, row: row{transfer, 1024}}
	observed   = []cell{{syncsh1, withWatch, unobserved.row}, {syncsh1, withMirror, unobserved.row}}
)

// selectTrials returns the trials that match -rows, with the cells that match -systems.
func (o options) selectTrials() (trials []trial) {
	add := func(name string, t trial) {
		t = slices.DeleteFunc(slices.Clone(t), func(c cell) bool { return !c.system.has(c.workload) || !o.systems.MatchString(string(c.system)) })
		if len(t) > 0 && o.rows.MatchString(name) {
			trials = append(trials, t)
		}
	}
	for _, at := range rows {
		if o.publishedOnly() && !slices.Contains(publishedRows, at) {
			continue
		}
		for pair := range slices.Chunk(systems, 2) {
			t := each(pair, func(s system) cell { return cell{system: s, row: at} })
			if t[0] == unobserved && !o.publishedOnly() {
				t = append(t, observed...)
			}
			add(at.String(), t)
		}
	}
	add("connections", connectionsTrial)
	for _, c := range deployedLoads {
		add("deployed", trial{c.of(etcdDeployed), c.of(syncshDeployed)})
	}
	return trials
}

// A schedule runs the trials and adds their samples to the report.
type schedule struct {
	*report
	clusters  []*cluster
	trials    []trial
	awaitIdle func(limit time.Duration)
	end       time.Time
	progress  func(step string)
}

var errNoisy = errors.New("the host's speed varies too much, so no file was changed")

// run measures everything in each of the given rounds, even beyond the time limit. For the README, it
// then adds rounds of its rows until their ratios are precise enough.
func (s *schedule) run(ctx context.Context) error {
	for round := range s.rounds {
		if err := s.runRound(ctx, s.trials, round); err != nil {
			return err
		}
	}
	if s.readme == "" || s.errorMax == 0 {
		return nil
	}
	if len(s.headlineRatios()) == 0 {
		return errors.New("the README's ratios need etcd or Redis")
	}
	var longest time.Duration // of the added rounds
	for round := s.rounds; ; round++ {
		typical := typicalError(s.headlineRatios())
		if round >= headlineRoundsMin && typical <= s.errorMax {
			return nil
		}
		standing := fmt.Sprintf("after %d rounds, the README's ratios have a typical error of %.1f %%", round, typical)
		if time.Until(s.end) <= longest {
			return fmt.Errorf("%w: %s; they need at least %d rounds and at most %g %%", errNoisy, standing, headlineRoundsMin, s.errorMax)
		}
		s.progress(standing)
		start := time.Now()
		if err := s.runRound(ctx, each(s.trials, trial.headlines), round); err != nil {
			return err
		}
		longest = max(longest, time.Since(start))
	}
}

func (s *schedule) runRound(ctx context.Context, trials []trial, round int) error {
	for _, t := range trials {
		if err := s.measure(ctx, inTurns(t, round), min(t.turn(), s.duration)); err != nil {
			return err
		}
	}
	s.progress(fmt.Sprint("finished round ", round+1))
	return nil
}

// inTurns returns the order in which systems run in a round. It is reversed every other round.
func inTurns[T any](systems []T, round int) []T {
	order := slices.Clone(systems)
	if round%2 == 1 {
		slices.Reverse(order)
	}
	return order
}

// measure runs each cell of a trial once. It skips systems that are not installed.
func (s *schedule) measure(ctx context.Context, t trial, turn time.Duration) error {
	for _, at := range t {
		for _, c := range s.clusters {
			i := slices.IndexFunc(c.drivers, func(d driver) bool { return d.system == at.system && d.setup == at.setup })
			if i < 0 {
				continue
			}
			s.awaitIdle(turn)
			got, err := c.measure(ctx, c.drivers[i], load{Workload: at.workload, InFlight: at.inFlight, Seconds: turn.Seconds(), Accounts: s.accounts})
			if err != nil {
				return fmt.Errorf("%v: %w", at, err)
			}
			s.samples[at] = append(s.samples[at], got)
		}
	}
	return nil
}

// measure runs a load, and records what the cluster acknowledged.
func (c *cluster) measure(ctx context.Context, d driver, l load) (sample, error) {
	cpu := func() (float64, error) {
		if c.pid == 0 {
			return 0, nil
		}
		return cpuTime(c.pid)
	}
	before, err := cpu()
	if err != nil {
		return sample{}, err
	}
	s, err := d.run(ctx, l)
	if err != nil {
		return sample{}, err
	}
	c.record(l.Workload, s)
	after, err := cpu()
	s.CPU = after - before
	return s, err
}
