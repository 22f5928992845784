package luafsm

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A timer whose call fails moves to one of two sections, keyed by its id:
//
//   - A timer is parked if its method is missing or its call was blocked (see waits.go). It
//     still counts as a timer, is never evicted, and is retried automatically.
//   - Any other timer is marked as failed until an operator retries or discards it.
//
// A third section indexes all timers by object, so that dropping an object takes time
// proportional to the number of its own timers.
const (
	sectionParked      = "timers_parked"
	sectionFailed      = "timers_failed"
	sectionTimerOwners = "timer_owners" // ownerKey -> true
)

const (
	failedTimersMax = 1000 // maximum number of failed timers that are kept or listed
	failedTextMax   = 512  // maximum bytes of a stored error message, and of listed arguments
)

func ownerKey(object string, id int64) string { return fmt.Sprintf("%s %0*d", object, timeDigits, id) }

// noteOwner adds a timer to its object's timer list, or removes it if the last argument is
// LNil. The script is not charged, so that timers cost the same as in machine versions that
// lack these lists.
func noteOwner(store *state.Store, lim *limits, object string, id int64, is lua.LValue) {
	if lim.has(quirkTimersLost) {
		return
	}
	slots, work, moves, bytes, overwritten := store.Slots, store.Work, store.Moves, store.Bytes, store.Overwritten
	sure(store.Section(sectionTimerOwners).SetString(ownerKey(object, id), is))
	store.Slots, store.Work, store.Moves, store.Bytes, store.Overwritten = slots, work, moves, bytes, overwritten
}

// eachTimer calls visit for each timer in a section. visit may modify the section.
func eachTimer(section *state.Table, view *state.Version, visit func(id int64, t *state.Table) bool) {
	if section == nil {
		return
	}
	for r := section.Range(view, lua.LNil, false); ; {
		k, v, ok := r.Next()
		if !ok {
			return
		}
		t, isTimer := state.TableOf(v)
		id, isNumber := k.(lua.LNumber)
		if !isNumber {
			_, n, _ := readTimeKey(k.String())
			id = lua.LNumber(n)
		}
		if isTimer && !visit(int64(id), t) {
			return
		}
	}
}

// removeTimer deletes a timer from any section, and returns it and that section's name.
func removeTimer(store *state.Store, lim *limits, id int64) (t *state.Table, section string) {
	for _, section := range []string{sectionTimers, sectionParked, sectionFailed} {
		s := store.Section(section)
		v := s.Get(nil, lua.LNumber(id))
		if v == lua.LNil {
			continue
		}
		sure(s.Set(lua.LNumber(id), lua.LNil))
		if key, pending := v.(lua.LString); pending {
			v = s.Get(nil, key)
			sure(s.Set(key, lua.LNil))
		}
		if t, ok := state.TableOf(v); ok {
			noteOwner(store, lim, textOf(t, nil, "object"), id, lua.LNil)
			if waits := textOf(t, nil, "waits"); waits != "" {
				sure(store.Section(sectionTimerWaits).SetString(ownerKey(waits, id), lua.LNil))
			}
			return t, section
		}
	}
	return nil, ""
}

// ownerOf returns the object that set the timer t, or nil if that object has been dropped.
func (r *roots) ownerOf(t *state.Table) *object {
	o := r.named(textOf(t, nil, "object"))
	if o == nil || t.GetString(nil, "born") != lua.LNumber(o.born) {
		return nil
	}
	return o
}

// listOwners builds the per-object timer lists after an upgrade from a machine version that
// lacks them. It also removes the timers of dropped objects.
func (m *Machine) listOwners() {
	eachTimer(m.store.Section(sectionTimers), nil, func(id int64, t *state.Table) bool {
		if o := m.roots.ownerOf(t); o != nil {
			noteOwner(m.store, m.limits, o.name, id, lua.LTrue)
		} else {
			removeTimer(m.store, m.limits, id)
		}
		return true
	})
}

func (m *Machine) dropTimers(object string) {
	eachListed(m.store.Section(sectionTimerOwners), object, func(id int64) { removeTimer(m.store, m.limits, id) })
}

// keepFailed stores a timer whose call failed. waits names the call's blocker, if any.
func (m *Machine) keepFailed(id, due int64, t *state.Table, message, waits string, park bool) {
	section := m.store.Section(sectionFailed)
	if park {
		section = m.store.Section(sectionParked)
	}
	// The section may have outgrown its limit under an earlier machine version. In that
	// case, keep it from growing further, but do not evict the excess all at once.
	most := max(m.sizeOf(sectionFailed), int64(m.limits.failedBytes()))
	m.begin()
	if !park && section.Count(nil) >= failedTimersMax {
		m.evictFailed()
	}
	sure(t.SetString("due", lua.LNumber(due)), t.SetString("failed", lua.LNumber(m.clock)), t.SetString("error", lua.LString(clipError(message))),
		section.Set(lua.LNumber(id), t.UserData()))
	noteOwner(m.store, m.limits, textOf(t, nil, "object"), id, lua.LTrue)
	if waits != "" {
		sure(t.SetString("waits", lua.LString(waits)), m.store.Section(sectionTimerWaits).SetString(ownerKey(waits, id), lua.LTrue))
	}
	m.commit()
	if waits == waitRoom {
		m.awaitRoom()
	}
	for range failedTimersMax {
		if m.limits.has(quirkFixedBounds) || m.sizeOf(sectionFailed) <= most {
			break
		}
		m.begin()
		m.evictFailed()
		m.commit()
	}
}

// evictFailed removes the oldest failed timer, within a transaction.
func (m *Machine) evictFailed() {
	eachTimer(m.store.Section(sectionFailed), nil, func(oldest int64, _ *state.Table) bool {
		removeTimer(m.store, m.limits, oldest)
		return false
	})
	machine := m.store.Section(sectionMachine)
	sure(machine.SetString("timers_evicted", lua.LNumber(numberOf(machine, nil, "timers_evicted")+1)))
}

// rearm makes a failed or parked timer pending again. It keeps its due time, so timers fire
// in their original order.
func (m *Machine) rearm(id int64) {
	t, _ := removeTimer(m.store, m.limits, id)
	if t == nil { // in a malformed dump
		return
	}
	due := numberOf(t, nil, "due")
	if !m.limits.has(quirkRetryUnchecked) {
		due = min(due, m.clock) // an earlier release may have set the clock back without adjusting failed timers
	}
	key, timers := timeKey(due, id), m.store.Section(sectionTimers)
	sure(t.SetString("due", lua.LNil), t.SetString("failed", lua.LNil), t.SetString("error", lua.LNil), t.SetString("waits", lua.LNil),
		timers.SetString(key, t.UserData()), timers.Set(lua.LNumber(id), lua.LString(key)))
	noteOwner(m.store, m.limits, textOf(t, nil, "object"), id, lua.LTrue)
}

// unpark rearms the parked timers whose methods exist in p, and returns how many had been
// parked for a missing method. Timers that are still blocked will be parked again.
func (m *Machine) unpark(p *program, r *roots) (n int) {
	eachTimer(m.store.Section(sectionParked), nil, func(id int64, t *state.Table) bool {
		if o := r.ownerOf(t); o != nil && p.x.hasReplicated(o, textOf(t, nil, "method")) {
			if textOf(t, nil, "waits") == "" {
				n++
			}
			m.rearm(id)
		}
		return true
	})
	return n
}

// orphans returns warnings about pending and parked timers whose methods a deploy removes,
// or gives parameters that their arguments don't fit. The deploy of the scripts has itself set the
// timers after the id newest.
func (m *Machine) orphans(c *codeChange, scripts []command.Script, newest int64) (warnings []string) {
	p, r := c.after.prog, c.after.roots
	if !c.before.losesMethods(c.after) && !c.after.losesMethods(c.before) {
		return nil
	}
	counts, misfits, shifted, restored := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	arities := map[*method]arity{}
	arityOf := func(in Outline, o *object, name string) arity {
		mt := in.prog.class(o).methods[name]
		if _, known := arities[mt]; !known {
			arities[mt] = in.arity(mt)
		}
		return arities[mt]
	}
	rolledBack := map[string]bool{} // such a script restores the methods as they were
	for _, s := range scripts {
		rolledBack[s.Name] = m.lastDeployReplaced(s) != nil
	}
	visit := func(id int64, t *state.Table) bool {
		o, method := r.ownerOf(t), textOf(t, nil, "method")
		if o == nil {
			return true
		}
		args := codec.NewReader(timerSet(t).Args)
		switch had, has := m.prog.x.hasReplicated(o, method), p.x.hasReplicated(o, method); {
		case had && !has:
			counts[o.class+":"+method]++
		case had:
			was, is, n := arityOf(c.before, o, method), arityOf(c.after, o, method), args.Len()
			if is.breaks(was, n) {
				misfits[o.class+":"+method]++
			} else if is.shifts(was, n) {
				shifted[o.class+":"+method]++
			}
		case has && id <= newest && !rolledBack[p.class(o).script]:
			if !arityOf(c.after, o, method).fits(args.Len()) {
				restored[o.class+":"+method]++
			}
		}
		return true
	}
	eachTimer(m.store.Section(sectionTimers), nil, visit)
	eachTimer(m.store.Section(sectionParked), nil, visit)
	fate := "such a timer fails and is kept until a deploy restores the method (see 'syncsh timers')"
	if m.limits.has(quirkTimersLost) {
		fate = "under machine version 1 such a timer is lost"
	}
	for _, method := range slices.Sorted(maps.Keys(counts)) {
		warnings = append(warnings, fmt.Sprintf("%sthis deploy removes %s, which has pending timers (%d); %s", command.Warning, method, counts[method], fate))
	}
	for _, method := range slices.Sorted(maps.Keys(misfits)) {
		warnings = append(warnings, fmt.Sprintf("%sthis deploy changes the parameters of %s, which has pending timers (%d) with another number of arguments; "+
			"keep the old parameters, and mark new ones as optional (---@param name? type)", command.Warning, method, misfits[method]))
	}
	for _, method := range slices.Sorted(maps.Keys(shifted)) {
		warnings = append(warnings, fmt.Sprintf("%sthis deploy changes the number of parameters before the ... of %s, which has pending timers (%d) whose arguments would shift; "+
			"keep the old parameters, or add a new method", command.Warning, method, shifted[method]))
	}
	for _, method := range slices.Sorted(maps.Keys(restored)) {
		warnings = append(warnings, fmt.Sprintf("%sthis deploy restores %s, which has pending timers (%d) with another number of arguments; "+
			"keep the old parameters, and mark optional ones (---@param name? type)", command.Warning, method, restored[method]))
	}
	return warnings
}

// An arity describes the number of arguments that a method expects.
type arity struct {
	least, most int
	named       int // parameters other than "..."
	required    int // like least, but counts only what annotations require
}

func (a arity) fits(args int) bool { return a.least <= args && args <= a.most }

// breaks reports whether a call with the given number of arguments suffers if a replaces was.
func (a arity) breaks(was arity, args int) bool {
	reshaped := a.named != was.named || a.most != was.most
	return reshaped && !a.fits(args) || was.required <= args && args < a.required
}

// shifts reports whether "..." begins at another of a call's arguments if a replaces was.
func (a arity) shifts(was arity, args int) bool {
	bothVariadic := a.most == math.MaxInt && was.most == math.MaxInt
	return bothVariadic && a.named != was.named && args > min(a.named, was.named)
}

// arity counts a parameter towards least unless it is annotated with an optional type.
func (o Outline) arity(m *method) (a arity) {
	params := signature.Of(command.Method{Name: m.name, Kind: m.kind, Params: m.arguments(), Doc: m.doc}).Params
	a.most, a.named, a.required = len(params), len(params), o.required(m)
	for i, p := range params {
		switch {
		case p.Name == "...":
			a.most, a.named = math.MaxInt, i
		case !p.Optional || p.Type.Kind == signature.Any:
			a.least = i + 1
		}
	}
	return a
}

// losesMethods reports whether replacing o with next may remove a replicated method, or change
// the number of arguments that it expects.
func (o Outline) losesMethods(next Outline) bool {
	for name, d := range o.prog.defs {
		now := next.prog.defs[name]
		if now == nil || now.prototype != d.prototype {
			return true
		}
		for _, mt := range d.order {
			if kept := now.methods[mt.name]; mt.kind == kindReplicated && (kept == nil || kept.kind != kindReplicated || next.arity(kept) != o.arity(mt)) {
				return true
			}
		}
	}
	return false
}

// resolveTimers retries or discards failed timers, and appends the number affected. The
// last argument is the id of one timer, or 0 for all failed timers.
func (m *Machine) resolveTimers(b []byte, action command.TimerAction, only int64) []byte {
	n := 0
	resolve := func(id int64, _ *state.Table) bool {
		if n++; action == command.RetryTimers {
			m.rearm(id)
		} else {
			removeTimer(m.store, m.limits, id)
		}
		return true
	}
	m.begin()
	if m.current.ceiling = 0; action == command.RetryTimers && !m.limits.has(quirkRetryUnchecked) {
		m.current.ceiling = m.ceiling()
	}
	for _, name := range []string{sectionFailed, sectionParked} {
		section := m.store.Section(name)
		if only == 0 {
			eachTimer(section, nil, resolve)
		} else if t, ok := state.TableOf(section.Get(nil, lua.LNumber(only))); ok {
			resolve(only, t)
		}
	}
	if only != 0 && n == 0 {
		return m.refuse(b, command.CodeNotFound, "no failed timer %d", only)
	}
	if err := m.store.Commit(); err != nil {
		return m.refuseFailure(b, err)
	}
	m.current.open = false
	return codec.AppendInt(codec.AppendArrayLen(command.AppendOKHead(b, m.current.index), 1), int64(n))
}

// FailedTimers returns the number of failed and parked timers.
func (m *Machine) FailedTimers() int {
	return m.store.Section(sectionFailed).Count(nil) + m.store.Section(sectionParked).Count(nil)
}

func (v *Version) timerList() command.TimerList {
	l := command.TimerList{Pending: v.count(sectionTimers) / 2, Failed: v.count(sectionFailed) + v.count(sectionParked),
		Evicted: uint64(numberOf(v.state.Section(sectionMachine), v.state, "timers_evicted"))}
	for _, name := range []string{sectionFailed, sectionParked} {
		eachTimer(v.state.Section(name), v.state, func(id int64, t *state.Table) bool {
			if len(l.Timers) == failedTimersMax {
				return false
			}
			f := command.FailedTimer{ID: uint64(id), Object: textOf(t, v.state, "object"), Method: textOf(t, v.state, "method"),
				FailedAt: numberOf(t, v.state, "failed"), Error: textOf(t, v.state, "error"), Missing: name == sectionParked}
			if args := textOf(t, v.state, "args"); len(args) <= failedTextMax {
				f.Args = []byte(args)
			}
			l.Timers = append(l.Timers, f)
			return true
		})
	}
	return l
}

func (v *Version) count(section string) uint64 {
	if t := v.state.Section(section); t != nil {
		return uint64(t.Count(v.state))
	}
	return 0
}

func clipError(message string) string {
	return strings.ToValidUTF8(message[:min(len(message), failedTextMax)], "")
}

// textOf returns a string field of an internal table, or "" if there is none.
func textOf(t *state.Table, view *state.Version, field string) string {
	s, _ := t.GetString(view, field).(lua.LString)
	return string(s)
}

// numberOf returns a non-negative integer field of an internal table, or 0 if there is
// none.
func numberOf(t *state.Table, view *state.Version, field string) int64 {
	if n, ok := t.GetString(view, field).(lua.LNumber); ok && whole(float64(n)) {
		return int64(n)
	}
	return 0
}
