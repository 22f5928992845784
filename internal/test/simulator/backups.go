package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	serverhistory "github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// backupPlan is the part of a profile that concerns the backup destination. The members keep no history, so
// a backlog must come from their logs, and outages often leave gaps.
type backupPlan struct {
	Delay         time.Duration // 0 if the world has no destination
	BackupEvery   time.Duration
	BackupKeep    int
	BackupPeriods int // the number of days, of weeks and of months to keep; a drawn world is too short for any
	Retention     persist.History
	BufferBytes   int64
	WorkBytes     int64
	TwoUploaders  bool // the first member uploads and tidies beside every leader

	RequestMax    time.Duration // longest latency in each direction
	RequestFaults float64       // probability that a request fails, and also that its reply is lost
	OutageEvery   time.Duration // mean interval between outages; 0 means never
	Spoiler       spoiler       // "" if there is none
	Undecided     bool          // in the second half of the faults, the members report that the voters' states differ
}

// backups is a world's backup destination, with its model.
type backups struct {
	w       *world
	rng     *rand.Rand // separate, so that a destination changes no other choice of the seed
	store   backuptest.Memory
	runners []*runner
	sent    []*storedBackup

	downUntil, hungUntil time.Duration
	lockedUntil          time.Duration // the store refuses deletions

	isSpoiled    bool              // a spoiler has struck, so the checks of a single timeline no longer apply
	listedBefore map[string]string // for a subdirectory, the first name that its listings leave out
	archived     map[string]bool   // the locations of the files that the store refuses to hand out

	logged     [][2]uint64 // the ranges (after, last] that the pieces cover, in order
	expired    uint64      // the log up to this index may be deleted
	restorable uint64      // the highest index that has ever been restorable
}

// drawBackups gives half of the local worlds a destination.
func (w *world) drawBackups() {
	r := rand.New(rand.NewPCG(w.seed, 0x6261636b757073))
	if r.IntN(2) != 0 || w.profile.wide() {
		return
	}
	w.backups = &backups{w: w, rng: r, store: backuptest.NewMemory(), listedBefore: map[string]string{}, archived: map[string]bool{}}
	w.profile.backupPlan = backupPlan{
		Delay:        pick[time.Duration](r, 100, 300, 1000) * time.Millisecond,
		BackupEvery:  pick[time.Duration](r, 2, 4, 15) * time.Second,
		BackupKeep:   pick(r, 1, 2, 2, 4),
		Retention:    pick(r, persist.History{}, persist.History{}, persist.History{Bytes: 4000}, persist.History{Age: 3 * time.Second}),
		BufferBytes:  pick[int64](r, 500, 8<<10, 1<<20),
		WorkBytes:    pick[int64](r, 16<<10, 64<<10, 1<<20),
		TwoUploaders: r.IntN(2) == 0,

		RequestMax:    pick[time.Duration](r, 1, 20, 100) * time.Millisecond,
		RequestFaults: pick(r, 0, 0.01, 0.05),
		OutageEvery:   pick[time.Duration](r, 0, 4, 8) * time.Second,
		Spoiler:       pick(r, "", "", "", copiedNode, shortListing, refusedReads),
		Undecided:     r.IntN(3) == 0,
	}
	w.backups.injectSpoilers()
	w.backups.injectOutages()
	w.backups.verifyRegularly()
}

func (b *backups) between(low, high time.Duration) time.Duration {
	return low + time.Duration(b.rng.Int64N(int64(high-low)))
}

func (b *backups) chance(p float64) bool { return b.w.faults && b.rng.Float64() < p }

func (b *backups) latency() time.Duration {
	return b.between(100*time.Microsecond, b.w.profile.RequestMax)
}

func (b *backups) injectOutages() {
	w := b.w
	if w.profile.OutageEvery == 0 || !w.faults {
		return
	}
	w.After(b.between(0, 2*w.profile.OutageEvery), func() {
		until := pick(b.rng, &b.downUntil, &b.hungUntil, &b.lockedUntil)
		*until = w.Now + b.between(100*time.Millisecond, 4*time.Second)
		w.log("the destination fails until %.3f, hangs until %.3f and is locked until %.3f", b.downUntil.Seconds(), b.hungUntil.Seconds(), b.lockedUntil.Seconds())
		b.injectOutages()
	})
}

func (b *backups) verifyRegularly() {
	b.w.After(2*time.Second, func() {
		if b.w.faults && !b.isSpoiled {
			b.verify()
			b.verifyRegularly()
		}
	})
}

// end releases the runners' coroutines.
func (b *backups) end() {
	for _, r := range b.runners {
		r.end()
	}
}

// archive returns the destination as the commands see it, or nil if it has no backup yet.
func (b *backups) archive() *backup.Archive {
	l, err := backuptest.List(context.Background(), b.store)
	if err != nil {
		b.w.fail(simulatorItself, "%v", err)
	}
	for _, a := range slices.Concat(l.Archives, l.Baseless) {
		if a.Timeline.Number > 1 {
			b.w.fail(backupIsTrue, "%s has begun, although the cluster has lost nothing", a.Timeline)
		}
	}
	return l.Only()
}

// change applies a request to the destination, and checks that no entry has left it before its time.
func (b *backups) change(r *runner, verb, name string, do func() error) error {
	w := b.w
	w.log("%s %s %s", r.name, verb, name)
	if err := do(); err != nil || b.isSpoiled {
		return err
	}
	a := b.archive()
	if a == nil {
		return nil
	}
	if w.profile.Retention == (persist.History{}) {
		b.expired = max(b.expired, a.Backups[0].Index)
	} else {
		b.expired = max(b.expired, a.Backups[len(a.Backups)-1].Index)
	}
	spans := a.Spans()
	b.restorable = max(b.restorable, spans[len(spans)-1].To)

	logged := b.listLog()
	for _, was := range b.logged {
		after := max(was[0], b.expired)
		if after < was[1] && !slices.ContainsFunc(logged, func(r [2]uint64) bool { return r[0] <= after && was[1] <= r[1] }) {
			w.fail(backupKept, "%s %s %s, and the log then has %v instead of %v; it has expired only up to index %d", r.name, verb, name, logged, b.logged, b.expired)
		}
	}
	b.logged = logged
	if verb == "deletes" && strings.HasSuffix(name, ".log") {
		w.stats.DeletedPieces++
	}
	return nil
}

// listLog returns the ranges that the pieces cover, judging by their names.
func (b *backups) listLog() (ranges [][2]uint64) {
	files, _ := b.store.Sub(backup.Timeline{Cluster: clusterID, Number: 1}.String()).List(context.Background())
	for _, f := range files { // in the order of their first indexes
		var first, last uint64
		if _, err := fmt.Sscanf(f.Name, "%d-%d-", &first, &last); err != nil {
			continue
		}
		if n := len(ranges); n > 0 && first <= ranges[n-1][1]+1 {
			ranges[n-1][1] = max(ranges[n-1][1], last)
		} else {
			ranges = append(ranges, [2]uint64{first - 1, last})
		}
	}
	return ranges
}

func (b *backups) checkStatus(m *member, s wire.BackupLogStatus) {
	if s.Index > b.restorable && !b.isSpoiled {
		b.w.fail(backupIsTrue, "%v reports that index %d can be restored, but the highest so far is %d", m, s.Index, b.restorable)
	}
}

// verify does what the command of that name does, and compares each entry with the cluster's. Since the digests
// agree, every restorable point then has the cluster's state.
func (b *backups) verify() (spans []backup.Span) {
	w := b.w
	a := b.archive()
	if a == nil {
		return nil
	}
	if _, err := a.CheckAll(); err != nil || len(a.Corrupt) > 0 {
		w.fail(backupIsTrue, "verify fails with %v, and finds %v", err, a.Corrupt)
	}
	err := a.Entries(0, func(e raft.Entry, _ bool) error {
		if want, ok := w.history.entries[e.Index]; !ok || want.term != e.Term || want.sum != sumOf(&e) {
			return fmt.Errorf("the destination has the entry %d/%d, which no member has applied", e.Index, e.Term)
		}
		return nil
	})
	if err != nil {
		w.fail(backupIsTrue, "%v", err)
	}
	return a.Spans()
}

// restore replays the ends of a span and a point between them, and compares the states with the cluster's.
func (b *backups) restore(span backup.Span) {
	w := b.w
	between := span.From
	for range 20 {
		if i := span.From + b.rng.Uint64N(span.To-span.From+1); w.history.entries[raft.Index(i)].by != nil {
			between = i
		}
	}
	past := serverhistory.OpenArchive(b.archive())
	for _, index := range []uint64{span.From, between, span.To} {
		m, err := past.At(context.Background(), index)
		if err != nil {
			w.fail(backupIsTrue, "index %d of the span from %d to %d can't be restored: %v", index, span.From, span.To, err)
		}
		if want := w.history.entries[raft.Index(index)].digest; m.Digest() != want {
			w.fail(backupIsTrue, "the restored state at index %d has digest %x, and the cluster's had %x", index, m.Digest(), want)
		}
		w.stats.RestoredPoints++
		if index == between {
			w.restoreHolding(m)
		}
	}
}

// catchUpTime covers the pause after a tidying that has failed, and a backup for the last gap.
const catchUpTime = 60 * time.Second

// backupsCatchUp checks, after the faults have ended, that every call can be restored, and that the
// expired log leaves the destination.
func (w *world) backupsCatchUp() {
	b := w.backups
	if b == nil {
		return
	}
	lacks, limit := b.lacksAfterSpoiler, spoilerNoticeTime+catchUpTime
	if !b.isSpoiled {
		lacks, limit = b.lacks, catchUpTime
		for _, span := range b.verify() { // as the faults have left it
			b.restore(span)
		}
	}
	var changed uint64
	for _, m := range w.members {
		if m.uploader != nil {
			changed = max(changed, m.uploader.changed)
		}
	}
	for end := w.Now + limit; ; w.runUntil(w.Now + time.Second) {
		why := lacks(changed)
		if why == "" {
			break
		}
		if w.Now > end {
			w.fail(backupCatchesUp, "%s", why)
		}
	}
	if !b.isSpoiled {
		spans := b.verify()
		b.restore(spans[len(spans)-1])
	}
}

// lacks says why the destination is not yet complete up to an index, or returns "".
func (b *backups) lacks(changed uint64) string {
	a := b.archive()
	if a == nil {
		return "there is no backup"
	}
	spans := a.Spans()
	lostNothing := b.w.stats.BackupGaps == 0 && b.w.profile.Retention == (persist.History{})
	switch {
	case spans[len(spans)-1].To < changed:
		return fmt.Sprintf("the calls up to index %d are applied, but the destination has only %+v", changed, spans)
	case len(b.logged) > 0 && b.logged[0][0] < a.Backups[0].Index:
		return fmt.Sprintf("the log still has %v, although the oldest backup is at index %d", b.logged, a.Backups[0].Index)
	case lostNothing && len(b.logged) > 1:
		return fmt.Sprintf("the log has only %v, but no member has reported a gap", b.logged)
	}
	return ""
}
