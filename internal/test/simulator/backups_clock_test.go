package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const day = 24 * time.Hour

// A calendarNode is a cluster of one node that lives through months, with a destination whose requests fail now and then.
type calendarNode struct {
	*nodeCopy
	t      *testing.T
	w      *world
	ahead  time.Duration // of its clock, from the world's
	date   time.Duration // the true time that has been skipped
	copies string        // the note in its data directory
	lost   string        // the text of the alarm
}

func (c *calendarNode) Now() time.Time                    { return c.nodeCopy.Now().Add(c.ahead) }
func (c *calendarNode) RememberCopies(text string)        { c.copies = text }
func (c *calendarNode) RememberedCopies() (string, error) { return c.copies, nil }
func (c *calendarNode) BackupLost(text string)            { c.lost = text }

func newCalendarNode(t *testing.T, seed uint64) *calendarNode {
	w := &world{seed: seed, faults: true}
	w.profile.backupPlan = backupPlan{
		Delay: time.Second, BackupEvery: 2 * time.Second, BackupKeep: 1, BackupPeriods: 4, WorkBytes: 1 << 20, RequestMax: 20 * time.Millisecond, RequestFaults: 0.02,
	}
	w.backups = &backups{w: w, rng: rand.New(rand.NewPCG(seed, 0)), store: backuptest.NewMemory(), isSpoiled: true}
	t.Cleanup(w.backups.end)
	members := raft.Configuration{Members: []raft.Member{{ID: 1, Role: raft.Voter, Name: "n1", Addr: "n1:7400"}}}
	c := &calendarNode{t: t, w: w, nodeCopy: &nodeCopy{machine: luafsm.New(luafsm.Options{}), meta: raft.SnapshotMeta{Term: 1, Config: members}, recent: piece.NewBuffer(1 << 20)}}
	c.recent.Note(raft.Entry{}, 0, c.machine.Digest())
	c.restart()
	return c
}

// restart starts a process whose clock is right. A real process measures its pauses with a monotonic clock, which
// the simulator lacks, so only a restart sets a clock back.
func (c *calendarNode) restart() {
	b := c.w.backups
	b.end()
	c.nodeCopy = &nodeCopy{machine: c.machine, meta: c.meta, recent: c.recent}
	c.ahead = c.date
	c.start(b, "n1", c)
}

// pass skips some true time, and runs until the node has finished a backup and its retention.
func (c *calendarNode) pass(d time.Duration) {
	c.date += d
	c.jump(d)
}

// jump is like pass, but moves only the node's clock.
func (c *calendarNode) jump(d time.Duration) {
	c.ahead += d
	began := c.Now()
	for c.status.CheckedMs < began.UnixMilli() || c.status.CheckedMs > c.Now().UnixMilli() || len(c.stored("")) != 1 || c.backingUp.resume != nil {
		if c.Now().Sub(began) > 2*time.Minute {
			c.t.Fatalf("seed %d: at %v, the destination still has %q", c.w.seed, c.Now(), c.stored(""))
		}
		c.w.runUntil(c.w.Now + 100*time.Millisecond)
	}
}

// stored returns the names of the copies of one kind, or those of the scheduled backups for "".
func (c *calendarNode) stored(p backup.Period) (names []string) {
	l, err := backuptest.List(context.Background(), c.w.backups.store)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, b := range l.Choice.Backups {
		if b.Period == p {
			names = append(names, b.File)
		}
	}
	return names
}

// A node's clock jumps ahead by a year or more, stays wrong for a while, and is then corrected. Each jump may cost one
// copy of each kind, whatever the earlier jumps have left in the destination. No alarm reports that copy as lost.
func TestClockJumpCostsOneCopy(t *testing.T) {
	kinds := []backup.Period{backup.Daily, backup.Weekly, backup.Monthly}
	for seed := range uint64(effort.Pick(2, 4, 40)) {
		c := newCalendarNode(t, seed)
		rng := c.w.backups.rng
		for jumps := range 3 {
			for range 5 { // this fills each kind
				c.pass(32 * day)
			}
			var before [][]string
			for _, p := range kinds {
				before = append(before, c.dueCopies(p))
			}
			c.jump(time.Duration(jumps+1) * 1000 * day)
			for i, p := range kinds {
				after := c.stored(p)
				cost := slices.DeleteFunc(slices.Clone(before[i]), func(name string) bool { return slices.Contains(after, name) })
				if len(before[i]) < 3 || len(cost) > 1 {
					t.Fatalf("seed %d: jump %d has cost %q of %q", seed, jumps, cost, before[i])
				}
			}
			for range rng.IntN(3) + 1 { // the wrong clock leaves copies
				c.pass(32 * day)
			}
			c.restart()
			c.pass(0)
			if c.lost != "" {
				t.Fatalf("seed %d: %s", seed, c.lost)
			}
		}
	}
}

// dueCopies returns the copies of one kind that the retention owes: those of the last periods before the current one.
// An older copy is left only because its deletion has failed.
func (c *calendarNode) dueCopies(p backup.Period) []string {
	names := slices.DeleteFunc(c.stored(p), func(name string) bool { return name > c.nameOfToday() })
	slices.Sort(names)
	return names[max(len(names)-(c.w.profile.BackupPeriods-1), 0):]
}

// nameOfToday returns a string that sorts after the names of all backups with a true date.
func (c *calendarNode) nameOfToday() string {
	return backup.Name{Time: c.Now().Add(c.date - c.ahead + day)}.String()
}
