//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// roundTime is how long one measurement lasts by default. A busy node writes a snapshot after
	// applying calls for 6 s, so a shorter round would either have one or be faster than users find.
	roundTime = 12 * time.Second
	// noiseGoal is the standard error, as a fraction of a cell's rate, at which the cell
	// gets no more rounds.
	noiseGoal = 0.05
)

// A row is a line of the main tables.
type row struct {
	workload workload
	inFlight int
}

var (
	inFlight = []int{1, 16, 1024}
	rows     = slices.Concat(rowsOf(counter), []row{{transfer, 1024}, {halfReads, 1024}, {mostReads, 1024}}, rowsOf(read), []row{{localRead, 1}})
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
		for pair := range slices.Chunk(systems, 2) {
			t := each(pair, func(s system) cell { return cell{system: s, row: at} })
			if t[0] == unobserved {
				t = append(t, observed...)
			}
			add(at.String(), t)
		}
	}
	add("connections", connectionsTrial)

	return trials
}

// A schedule runs the trials and adds their samples to the report.
type schedule struct {
	*report
	clusters []*cluster
	trials   []trial
	lua      *luaBench // may be nil
	end      time.Time
	progress func(step string)
}

// run measures everything in each round, and then spends the remaining time on the noisiest
// trials. It completes at least one round, even if that exceeds the time limit.
func (s *schedule) run(ctx context.Context) error {
	for took := time.Duration(0); s.completed == 0 || s.completed < s.rounds && time.Until(s.end) > took; {
		began := time.Now()
		for _, t := range s.trials {
			if err := s.measure(ctx, t); err != nil {
				return err
			}
		}
		if s.lua != nil {
			if err := s.lua.measureRound(ctx, s.report); err != nil {
				return err
			}
		}
		s.completed++
		s.progress(fmt.Sprint("finished round ", s.completed))
		took = time.Since(began)
	}
	noise := func(t trial) float64 { return slices.Max(each(t, s.noise)) }
	for len(s.trials) > 0 {
		t := slices.MaxFunc(s.trials, func(a, b trial) int { return cmp.Compare(noise(a), noise(b)) })
		if noise(t) <= noiseGoal || time.Until(s.end) < time.Duration(len(t))*s.duration {
			break
		}
		if err := s.measure(ctx, t); err != nil {
			return err
		}
		s.extra++
	}
	return nil
}

// measure runs each cell of a trial once, in reverse order every other time. It skips systems
// that are not installed.
func (s *schedule) measure(ctx context.Context, t trial) error {
	t = slices.Clone(t)
	if len(s.samples[t[0]])%2 == 1 {
		slices.Reverse(t)
	}
	for _, at := range t {
		for _, c := range s.clusters {
			i := slices.IndexFunc(c.drivers, func(d driver) bool { return d.system == at.system && d.setup == at.setup })
			if i < 0 {
				continue
			}
			awaitIdle(s.duration)
			got, err := c.measure(ctx, c.drivers[i], load{Workload: at.workload, InFlight: at.inFlight, Seconds: s.duration.Seconds(), Accounts: s.accounts})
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
