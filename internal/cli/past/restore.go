package past

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/cli/backupfile"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/restore"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/luafsm"
)

// A RestoreRequest is what `syncsh restore` was asked for.
type RestoreRequest struct {
	backupfile.Reading
	Source string
	At     string // empty for the newest state
	Users  bool
}

// A RestorePoint is a backup file with the state to restore.
type RestorePoint struct {
	backupfile.Found
	Uploader string // the node that uploaded last, if the state is from a destination that names it
	Clock    int64  // the state's time in Unix milliseconds if it was replayed, and otherwise 0
}

// PrepareRestore finds or writes the backup file that a request stands for, and completes o with what only
// the source shows. It never settles for an earlier state. If it succeeds, the caller must call Remove.
func PrepareRestore(ctx context.Context, r RestoreRequest, o *restore.Options) (point RestorePoint, err error) {
	point.Remove = func() {}
	chosen := false
	err = interrupt.Run(ctx, func(ctx context.Context) (err error) {
		defer func() {
			if errors.Is(err, context.Canceled) {
				err = clierr.ErrInterrupted
			}
		}()
		d, err := backupfile.OpenDestination(ctx, r.Source, r.Reading)
		if err != nil {
			return err
		}
		defer d.Close()
		// A destination's newest state is wanted after a loss, and any other after a mistake.
		o.HoldOverdue = d == nil || (r.At != "" && r.At != "now")
		if chosen = r.At != "" || d.HasLog(); chosen {
			if err := point.choose(ctx, d, r, o); err != nil {
				return err
			}
		}
		if d != nil {
			o.IndexMin = indexBeyond(d.Listing, time.Now())
		} else {
			o.IndexMin = point.lookAround(ctx, r)
		}
		return ctx.Err()
	})
	if err != nil {
		point.Remove()
		return point, err
	}
	if !chosen {
		warnings := point.Warnings
		point.Found, err = backupfile.Find(ctx, r.Source, r.TempDirs, r.Bar)
		point.Warnings = append(warnings, point.Warnings...)
	}
	return point, err
}

// choose sets the point from a history. d is nil unless that is in a destination.
func (point *RestorePoint) choose(ctx context.Context, d *backupfile.Destination, r RestoreRequest, o *restore.Options) error {
	if d == nil && (datadir.IsURL(r.Source) || datadir.IsFile(r.Source)) {
		return clierr.Usagef("--at requires a backup destination or a node's data directory, but %s is a single backup", r.Source)
	}
	p, err := open(d, r.Source, "", r.Bar)
	if err != nil {
		return err
	}
	defer func() {
		r.Bar.Clear()
		for _, doubt := range p.TakeDoubts() {
			point.Warn(doubt.Text)
		}
	}()
	if p.archive != nil {
		point.Uploader = p.archive.Uploader()
	}
	if r.At == "" {
		if err := p.WarnOfIgnored(&point.Found); err != nil {
			return err
		}
		if !p.HasCalls() {
			return d.Fetch(ctx, &point.Found, p.archive.Backups[len(p.archive.Backups)-1].File)
		}
	}
	index, err := point.resolve(p, r.At)
	if err != nil {
		return p.Explain(err)
	}
	SpareMemory()
	if last, _ := p.Last(); r.Users && index < last {
		if err := p.takeNewestUsers(ctx, o); err != nil {
			return fmt.Errorf("--users takes the logins of the newest state, so that none returns that was removed; restore without it, since %w", err)
		}
	}
	if err := point.Scratch(r.TempDirs); err != nil {
		return err
	}
	moment, err := p.exactState(ctx, index, func() (*luafsm.Machine, error) {
		m, _, err := p.Backup(ctx, index, point.Path)
		return m, err
	})
	point.Clock = moment.Clock
	point.Location = p.location
	return p.Explain(err)
}

func (point *RestorePoint) resolve(p *History, when string) (uint64, error) {
	if when == "" {
		return p.LatestIndex()
	}
	index, ms, err := p.ResolveWithTime(when)
	if last, _ := p.Last(); err == nil && ms != 0 && index == last && p.HasCalls() {
		point.Warn(fmt.Sprintf("the log has no call after %s, so this is its newest state", when))
	}
	return index, err
}

func (p *History) takeNewestUsers(ctx context.Context, o *restore.Options) error {
	index, err := p.LatestIndex()
	if err != nil {
		return err
	}
	_, err = p.exactState(ctx, index, func() (*luafsm.Machine, error) {
		m, err := p.At(ctx, index)
		if err == nil {
			o.Users = m.Users()
		}
		return m, err
	})
	return err
}

// exactState calls replay, which must return the state at index. It fails if there is evidence that the
// cluster had another state there.
func (p *History) exactState(ctx context.Context, index uint64, replay func() (*luafsm.Machine, error)) (moment Moment, err error) {
	if err := p.CheckOrigin(index); err != nil {
		return moment, err
	}
	m, err := replay()
	if err != nil {
		return moment, err
	}
	moment = MomentOf(m, false)
	digest := m.Digest()
	runtime.GC() // m is dead, so the next state reuses its memory
	if moment.Verified, err = p.Confirm(ctx, index, digest); err != nil || !p.Inexact {
		return moment, err
	}
	return moment, &inexactError{fmt.Sprintf("the replay does not give the cluster's state at index %d; use the release of syncsh that the cluster ran, "+
		"or accept the replay's state by saving it with 'syncsh at %[1]d --data %s --backup FILE'", index, command.ShellWord(p.location))}
}

// lookAround returns the least index for the restore of a single backup, and warns if later calls lie beside it.
func (point *RestorePoint) lookAround(ctx context.Context, r RestoreRequest) uint64 {
	d, err := backupfile.OpenAround(ctx, r.Source, r.Reading)
	if err != nil && backup.HasGeneratedName(r.Source) && ctx.Err() == nil { // the backup may be all that the user can read
		point.Warn(fmt.Sprintf("if another cluster has run since this backup, pass its last index as --after-index: %v", err))
	}
	if d == nil {
		return 0
	}
	defer d.Close()
	named, ok := d.Backup(r.Source)
	for _, a := range d.Archives {
		if ok && a.Cluster() == named.Cluster && a.HasCalls() && a.End() > named.Index {
			point.Warn(fmt.Sprintf("later calls, up to index %d, lie beside this backup; to get them, restore %s in its place", a.End(), command.ShellWord(a.Location())))
		}
	}
	return indexBeyond(d.Listing, time.Now())
}

// indexBeyond returns an index above any that a destination's clusters may have issued by now. It doesn't depend
// on the point that is restored, and grows with time. So a later restore starts above an earlier one.
func indexBeyond(l *backup.Listing, now time.Time) (index uint64) {
	for _, a := range slices.Concat(l.Archives, l.Baseless) {
		if a.End() == 0 {
			continue
		}
		skip := backup.IndexesToSkip(a.Newest(), now) // large if the log clock is ahead
		if len(a.Backups) > 0 {
			skip = max(skip, backup.IndexesToSkip(oldestClock(a), now))
		}
		index = max(index, a.End()+skip, a.End()) // the sum overflows only for an index that no restore accepts
	}
	return index
}

// oldestClock returns the log clock in an archive's oldest backup. It is well before the time in the backup's
// name if the cluster was idle.
func oldestClock(a *backup.Archive) time.Time {
	oldest := a.Backups[0]
	ms, err := clockOfBackup(a, oldest.Index)
	if err != nil { // then no restore can start from it
		return oldest.Time
	}
	return time.UnixMilli(ms)
}

// isInterruption reports whether an error is the result of Ctrl-C.
func isInterruption(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, clierr.ErrInterrupted)
}
