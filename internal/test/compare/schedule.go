//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// turnMax is how long one measurement lasts if there is enough time.
	turnMax = 12 * time.Second
	// turnMin is how long it lasts at least. A busy node writes a snapshot after applying calls for 6 s,
	// so three shorter turns could all miss it, and be faster than users find.
	turnMin = 2 * time.Second
	// turnGap is about how long it takes to end one measurement and start the next.
	turnGap = 400 * time.Millisecond
	// headlineWeight is how many times longer the turns of the README's rows are than the others.
	headlineWeight = 3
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

// weight returns the share of the time that each of the trial's turns gets.
func (t trial) weight() int {
	if slices.ContainsFunc(t, cell.isHeadline) {
		return headlineWeight
	}
	return 1
}

var (
	connectionsTrial = trial{{syncsh1, ownConns, row{transfer, 50}}, {syncsh1, overHTTP, row{transfer, 50}}, {redis1, ownConns, row{transfer, 50}}}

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
	return joinHeadlines(trials)
}

// joinHeadlines makes one trial of each row of the README. Readers compare its cluster with its single
// node too, so those two take consecutive turns.
func joinHeadlines(trials []trial) []trial {
	indexOf := func(c cell) int {
		return slices.IndexFunc(trials, func(t trial) bool { return slices.Contains(t, c) })
	}
	for _, h := range headlineRows {
		deployed := indexOf(h.of(syncshDeployed))
		single := indexOf(h.of(syncsh1))
		if deployed >= 0 && single >= 0 {
			trials[single] = slices.Concat(trials[deployed], trials[single])
			trials = slices.Delete(trials, deployed, deployed+1)
		}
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

// run measures everything in each round. The turns share the time that remains, but all rounds are
// completed even if that exceeds the time limit.
func (s *schedule) run(ctx context.Context) error {
	turnsLeft := s.rounds * len(slices.Concat(s.trials...))
	weightLeft := 0
	for _, t := range s.trials {
		weightLeft += s.rounds * len(t) * t.weight()
	}
	for round := 0; turnsLeft > 0; round++ {
		for _, t := range s.trials {
			timeLeft := time.Until(s.end) - time.Duration(turnsLeft)*turnGap
			share := timeLeft * time.Duration(t.weight()) / time.Duration(weightLeft)
			turn := min(max(share, turnMin), s.duration)
			if err := s.measure(ctx, inTurns(t, round), turn); err != nil {
				return err
			}
			turnsLeft -= len(t)
			weightLeft -= len(t) * t.weight()
		}
		s.progress(fmt.Sprint("finished round ", round+1))
	}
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
