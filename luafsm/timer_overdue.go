package luafsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
)

// A restore or a load takes a state back to an earlier point. Its overdue timers and rows may have fired since, and one
// of them may have made the very mistake that is being repaired. So each object that has any is held (timer_hold.go).

// Held counts the overdue work for which objects have been held.
type Held struct{ Timers, Rows int }

// HoldOverdue holds the objects that have work which is due by a time.
// It bypasses the log, so it is only for the first state of a new cluster.
func (m *Machine) HoldOverdue(nowMs int64) Held {
	work := m.findOverdue(m.timers.ids(sectionTimers, sectionParked), m.roots.names(), max(nowMs, m.clock))
	m.holdObjects(work)
	if m.store.Section(sectionHolds).Count(nil) > 0 {
		m.requireVersion(command.HoldsMachineVersion) // an earlier release would fire the held work
	}
	return Held{len(work.timers), work.rows}
}

// holdLoaded holds those of a load's objects that have overdue work, and returns the lines for the load's report.
func (m *Machine) holdLoaded(names []string, timers []int64) (report []string) {
	if m.limits.Has(quirk.LoadsHoldNothing) {
		return nil
	}
	work := m.findOverdue(timers, names, m.clock)
	if !m.current.dry { // see timerTable.finish
		m.holdObjects(work)
	}
	if warning := work.loadWarning(); warning != "" {
		report = append(report, warning)
	}
	return report
}

// overdueWork is the reason for holding some objects.
type overdueWork struct {
	dueByMs   int64
	timers    []int64
	rows      int
	objects   map[string]bool // those that have the timers and rows
	migrating []string        // other objects, whose migrations may yet make rows overdue
}

// findOverdue examines some timers, and the rows of some objects. A parked timer counts as overdue.
func (m *Machine) findOverdue(timers []int64, names []string, dueByMs int64) overdueWork {
	work := overdueWork{dueByMs: dueByMs, objects: map[string]bool{}}
	for _, id := range timers {
		record, section := m.timers.record(id)
		pending, _ := m.timers.pending(id)
		if record == nil || section == sectionFailed || pending.Due > dueByMs {
			continue
		}
		if o := m.roots.ownerOf(record); o != nil && !m.prog.isRelease(o, textOf(record, nil, "method")) {
			work.objects[o.name] = true
			work.timers = append(work.timers, id)
		}
	}
	for _, name := range names {
		o, rows, mayFire := m.roots.named(name), 0, false
		m.prog.eachFiringIndex(o, func(ix *index) {
			if !m.prog.isRelease(o, ix.fire) {
				mayFire = true
				rows += m.deadlines().open(ix.key(o)).countDue(beforeTimes, dueByMs)
			}
		})
		work.rows += rows
		if rows > 0 {
			work.objects[name] = true
		} else if mayFire && o.migrating && !work.objects[name] {
			work.migrating = append(work.migrating, name)
		}
	}
	return work
}

// loadWarning returns "" unless a load holds an object for certain.
func (w overdueWork) loadWarning() string {
	if len(w.objects) == 0 {
		return ""
	}
	return fmt.Sprintf("%s%d (overdue timers: %d, rows: %d); %s", command.HoldsObjects, len(w.objects), len(w.timers), w.rows, command.AfterLoadHold)
}

// holdObjects holds the objects that have the work, in transactions of its own.
func (m *Machine) holdObjects(w overdueWork) {
	objects := slices.Sorted(maps.Keys(w.objects))
	inBatches(&m.core, objects, func(name string) { m.deadlines().addHold(name, w.dueByMs, false) })
	inBatches(&m.core, w.migrating, func(name string) { m.deadlines().addHold(name, w.dueByMs, true) })
	inBatches(&m.core, w.timers, m.timers.parkHeld)
	m.armObjects(slices.Concat(objects, w.migrating))
}

// settleHold follows the end of an object's migration. A provisional hold then lasts only if the migration has left rows
// that were overdue when the hold began. The caller must arm the object's indexes.
func (m *Machine) settleHold(object string) {
	_, hold := m.deadlines().holdOf(object)
	if hold == nil || textOf(hold, nil, "waits") == "" || m.current.dry { // see timerTable.finish
		return
	}
	names := []string{object}
	if work := m.findOverdue(nil, names, numberOf(hold, nil, "since")); work.rows > 0 {
		m.holdObjects(work)
	} else {
		m.endHolds(names)
	}
}
