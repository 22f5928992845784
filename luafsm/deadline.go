package luafsm

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/ordered"
	"github.com/syncsh/syncsh/luafsm/internal/vm"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// An index with the option "fire" holds deadlines. Once the log clock reaches a row's time, a tick calls that method with
// the row's key. The call fails unless it deletes the row, clears its time or moves that later. So the data alone says
// which rows are due, and whatever copies, restores or repairs the data needs to know nothing else.
//
// This file has the declaration and the call. deadline_store.go decides which row fires next, and when.
// deadline_value.go says what a time is, deadline_failed.go has the rows that fail, and deadline_list.go what queries show.

// A Deadline is one row's time in one index. It is comparable, also between machines.
type Deadline struct {
	index string // see index.key
	entry string
}

// deadlineSecondsMax is the latest time that fires. A log clock beyond it would not be exact in Lua.
const deadlineSecondsMax = 9e12

// beforeTimes sorts before the entry of every number, and after those of the other values that precede numbers.
const beforeTimes = string(rune(ordered.TagNumber))

// dueTime returns the first log clock at which now() has reached an entry's time. ok is false if there is none.
func dueTime(entry string) (clockMs int64, ok bool) {
	field, _, _ := ordered.Cut(entry, 1)
	seconds, isNumber := ordered.Value(field).(lua.LNumber)
	if !isNumber || seconds > deadlineSecondsMax {
		return 0, false
	}
	return int64(firstMillisecond(max(float64(seconds), 0))), true
}

// firstMillisecond returns the first log clock at which now() is at least the given time.
func firstMillisecond(seconds float64) float64 {
	ms := math.Round(seconds * 1000)
	if ms/1000 < seconds {
		ms++
	}
	return ms
}

// afterDueBy returns a string that sorts after the entries that are due at a log clock, and before all later ones.
func afterDueBy(clockMs int64) string {
	return string(ordered.Append(nil, lua.LNumber(float64(clockMs)/1000))) + ordered.AfterTags
}

// rowKey returns the key of the deadline's row.
func (d Deadline) rowKey() lua.LValue {
	_, key, _ := ordered.Cut(d.entry, 1)
	return ordered.Value(key)
}

// call returns the deadline's call in the form of a timer without an id.
func (d Deadline) call(method string) command.TimerSet {
	args, err := state.AppendValue(codec.AppendArrayLen(nil, 1), nil, d.rowKey(), state.Limits{})
	must(err)
	due, _ := dueTime(d.entry)
	return command.TimerSet{Object: objectOfIndex(d.index), Method: method, Args: args, Due: due}
}

// checkDeadlines returns an error unless each option "fire" names a private replicated method.
func (p *program) checkDeadlines() error {
	if !p.hasDeadlines {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.defs)) {
		d := p.defs[name]
		for _, ix := range d.indexes {
			why := ""
			switch m := d.methods[ix.fire]; {
			case ix.fire == "":
			case m == nil || m.kind != kindReplicated:
				why = "which is not a replicated method"
			case !d.strict:
				why = "which must be private, and only a strict object has private methods; add strict = true"
			case !m.private():
				why = "which clients could call at any time; write ---@private above it"
			}
			if why != "" {
				return vm.Fail(command.CodeBadArgument, fmt.Sprintf("%s:%d:1: object %s: index %s fires %s, %s", d.script, d.line, d.name, ix.name, ix.fire, why))
			}
		}
	}
	return nil
}

// firingIndex returns the index with the given key and its object, if that index is declared with "fire".
func (d *deployment) firingIndex(key string) (*object, *index) {
	if o, spec := d.roots.indexOwner(key); o != nil {
		if ix := withSpec(d.prog.indexes(o), spec); fires(ix) {
			return o, ix
		}
	}
	return nil, nil
}

// fires reports whether an index is declared with "fire". ix may be nil.
func fires(ix *index) bool { return ix != nil && ix.fire != "" }

// eachFiringIndex visits the indexes of an object that are declared with "fire".
func (p *program) eachFiringIndex(o *object, visit func(*index)) {
	for _, ix := range p.indexes(o) {
		if ix.fire != "" {
			visit(ix)
		}
	}
}

// A firedRow is the deadline whose call is running.
type firedRow struct {
	Deadline
	o  *object
	ix *index
}

// fireNextRow fires the next row of the index with the given key, if that is due, and sends the index to the back of
// the queue. It reports whether it has fired a row.
func (m *Machine) fireNextRow(key string) bool {
	if r := m.prog.x.rehearsal; r != nil {
		r.noteUse(objectOfIndex(key))
	}
	o, ix := m.firingIndex(key)
	entry, due, exists := m.deadlines().open(key).next()
	fires := o != nil && !o.migrating && exists && due <= m.clock
	row := firedRow{Deadline{key, entry}, o, ix}
	var failure command.Result
	if fires {
		failure = m.callRow(row)
	}
	m.begin()
	stored := m.deadlines().open(key)
	m.deadlines().removeWake(stored)
	if fires {
		stored.beginRetry(entry)
	}
	failed := failure.Code != command.CodeOK
	if failed {
		m.noteFailedRow(row, failure.Message)
	}
	m.armIndex(key)
	m.commit()
	if failed && m.rowNeedsRoom() {
		m.timers.awaitRoom()
	}
	return fires
}

// callRow makes the call of a deadline. It returns the zero Result if that succeeds.
func (m *Machine) callRow(row firedRow) (failure command.Result) {
	call := row.call(row.ix.fire)
	if m.rehearsal != nil {
		m.rehearsal.row = row.Deadline
		m.rehearsal.timer = call
	}
	x := m.prog.x
	x.firing = row
	defer func() { x.firing = firedRow{} }()
	result, failure := m.runTimer(row.o, call)
	if failure.Code != command.CodeOK && failure.Code != command.CodeOverloaded {
		m.reportTimer(row.o, call, result, failure)
	}
	return failure
}

// checkMoved returns an error if the running call has left its row's time as it was, or has moved that earlier.
func (x *exec) checkMoved() error {
	row := &x.firing
	rows := x.rowsOf(row.o, row.ix.table)
	if rows == nil {
		return nil
	}
	key := row.rowKey()
	var free debt
	time := free.follow(x.View, rows.Get(x.View, key), row.ix.fields[0].names)
	was, _, _ := ordered.Cut(row.entry, 1)
	if seconds, isNumber := time.(lua.LNumber); !isNumber || !(seconds <= ordered.Value(was).(lua.LNumber)) {
		return nil
	}
	return fmt.Errorf("%s:%s must delete row %s of %s, clear its %s, or move that later (index %s)",
		row.o.name, row.ix.fire, x.limits.shownID(key), row.ix.table, row.ix.labels(""), row.ix.name)
}

// armWritten follows the open transaction's last write to a table's indexes. The index that is firing, and those of an
// object that is migrating, are armed afterwards.
func (tr *tracker) armWritten(c *tracked) {
	x := tr.x
	for _, ix := range c.indexes {
		firing := x.firing.ix == ix && x.firing.o.name == c.o.name
		if ix.fire != "" && !firing && !c.o.migrating {
			tr.debt.steps += indexSeekSteps
			uncharged(x.Store, func() { x.deadlines().arm(x.prog, c.o, ix) })
		}
	}
}

// noteDeadline follows a write that adds or removes the entry of a deadline. Observers learn only of those
// that are due.
func (tr *tracker) noteDeadline(o *object, ix *index, entry string, added bool) {
	x := tr.x
	due, ok := dueTime(entry)
	x.addedDeadline = x.addedDeadline || (ok && added)
	switch {
	case !ok || due > x.clock:
	case added:
		x.noteNext(Cause{Deadline: Deadline{ix.key(o), entry}}, float64(due-x.clock)/1000)
	case tr.overtaken != nil:
		*tr.overtaken = append(*tr.overtaken, Deadline{ix.key(o), entry})
	}
}

// noteReplaced is noteDeadline for all the entries of an index whose table has been replaced.
func (tr *tracker) noteReplaced(o *object, ix *index) {
	if tr.overtaken == nil {
		return
	}
	for d := range tr.x.deadlines().open(ix.key(o)).dueBy(tr.x.clock) {
		*tr.overtaken = append(*tr.overtaken, d)
	}
}
