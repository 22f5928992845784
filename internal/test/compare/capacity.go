//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strings"
)

const (
	// capacityMiB is the memory of the servers that are filled until they refuse.
	capacityMiB = 256
	// spilledQuota is the highest that such a node accepts.
	spilledQuota = 2 * capacityMiB << 20
	hotRows      = 1000
)

// A capacity is the rows that full servers hold, with syncsh at its default quota and using the disk.
type capacity struct{ inMemory, usingDisk pair }

// measureCapacities fills small servers until they refuse, without and with indexes.
func (t *testbed) measureCapacities(r *report) (err error) {
	if _, err := t.measureCapacity(r, "without indexes", false); err != nil {
		return err
	}
	r.indexedCapacity, err = t.measureCapacity(r, "with indexes", true)
	return err
}

// measureCapacity fills syncsh to its default quota, and then to the highest. The full node must survive a restart each time.
func (t *testbed) measureCapacity(r *report, title string, indexed bool) (c capacity, _ error) {
	p, err := t.startPlayers("capacity-"+strings.ReplaceAll(title, " ", "-"), capacityMiB)
	if err != nil {
		return c, err
	}
	defer p.stop()
	r.versions = append(r.versions, p.ours.version, p.theirs.version)
	if indexed {
		if err := p.build(); err != nil {
			return c, err
		}
	}
	if err := t.await("the default quota", p.hasQuota); err != nil {
		return c, err
	}
	if c.inMemory[1], err = fillUntilRefused(p.theirs, 0); err != nil {
		return c, err
	}
	if c.inMemory[0], err = p.fillAndRestart(0); err != nil {
		return c, err
	}
	r.addCapacityFigure("rows "+title+", default quota", c.inMemory)

	raise := func(ctx context.Context) error { return p.node().SetSetting(ctx, "state_bytes", spilledQuota) }
	if err := t.await("the raised quota", raise); err != nil {
		return c, err
	}
	c.usingDisk = c.inMemory
	if c.usingDisk[0], err = p.fillAndRestart(int(c.inMemory[0])); err != nil {
		return c, err
	}
	r.addCapacityFigure("rows "+title+", **syncsh using the disk**", c.usingDisk)
	return c, p.measureFullServers(r, c.usingDisk)
}

func (p playerServers) hasQuota(ctx context.Context) error {
	status, err := p.node().Status(ctx)
	if err == nil && status.State.Quota == 0 {
		return errors.New("the leader has yet to derive it")
	}
	return err
}

var lacksMemory = regexp.MustCompile(`state quota exceeded|Failed to allocate`)

// fillUntilRefused adds rows to those that a server has, and returns their total.
func fillUntilRefused(s *luaServer, has int) (rows float64, _ error) {
	const rowsMax = 10_000_000 // each has another email
	if err := fillPlayers(s, has+1, rowsMax); err == nil || !lacksMemory.MatchString(err.Error()) {
		return 0, fmt.Errorf("filling %s: got %v, want a lack of memory", s.version, err)
	}
	return s.one(playerQuery("size"))
}

// fillAndRestart is fillUntilRefused for the syncsh node, which must keep its rows across a restart.
func (p playerServers) fillAndRestart(has int) (float64, error) {
	rows, err := fillUntilRefused(p.ours, has)
	if err != nil {
		return 0, err
	}
	if err := p.restartAndRun([]*luaServer{p.ours}, nil); err != nil {
		return 0, err
	}
	if kept, err := p.ours.one(playerQuery("size")); err != nil || kept != rows {
		return 0, fmt.Errorf("after a restart: got %v rows and the error %v, want %v rows", kept, err, rows)
	}
	return rows, nil
}

// measureFullServers measures the CPU time of calls on a few rows, and on all that each server holds.
func (p playerServers) measureFullServers(r *report, rows pair) error {
	// Tarantool needs a free slab for an update, and deleting rows seldom leaves one.
	if _, err := p.theirs.one(playerCall("double_arena")); err != nil {
		return err
	}
	// Otherwise the first calls would pay for the snapshot that the filling has made due.
	if _, err := p.node().Snapshot(p.ctx); err != nil {
		return err
	}
	read := func(id int) transaction { return playerQuery("visits", id) }
	update := func(id int) transaction { return playerCall("visit", id) }
	for _, c := range []struct {
		title string
		call  func(id int) transaction
		hot   bool
	}{
		{"read of a hot row", read, true},
		{"read of a random row", read, false},
		{"update of a hot row", update, true},
		{"update of a random row", update, false},
	} {
		var micros pair
		for i, s := range p.both() {
			txs := each(drawRows(int(rows[i]), max(p.accounts/10, hotRows), c.hot), c.call)
			cpu, err := p.cpuDuring([]*exec.Cmd{s.process}, func() error { return runWithoutErrors(s, txs) })
			if err != nil {
				return fmt.Errorf("%s: %s: %w", c.title, s.version, err)
			}
			micros[i] = 1e6 * cpu[0] / float64(len(txs))
		}
		r.addCapacityFigure("… "+c.title+", µs", micros)
	}
	return nil
}

// drawRows returns random ids of rows. If hot is set, the first hotRows of them repeat.
func drawRows(rows, count int, hot bool) []int {
	random := rand.New(rand.NewPCG(1, 1))
	ids := make([]int, count)
	for i := range ids {
		if hot && i >= hotRows {
			ids[i] = ids[i-hotRows]
		} else {
			ids[i] = 1 + random.IntN(rows)
		}
	}
	return ids
}

func runWithoutErrors(s *luaServer, txs []transaction) error {
	responses, err := runAll(s.conn, txs, ordersInFlight)
	for _, r := range responses {
		if r.err != nil {
			return r.err
		}
	}
	return err
}

func (r *report) addCapacityFigure(title string, p pair) {
	r.capacities = append(r.capacities, compared(p[0], p[1], title))
}

func (r *report) writeCapacities(b *strings.Builder) {
	caption := fmt.Sprintf("The same rows in %d MiB of memory. Times are the CPU time of the full servers, with syncsh's scratch file in the page cache:", capacityMiB)
	writeTable(b, caption, 1, []string{"capacity", "syncsh", "Tarantool", "ratio"}, r.capacities)
}
