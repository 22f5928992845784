package undo

import (
	"errors"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// The repaired ledger has balances and payments of its own, but its bookkeeping follows the actual one. So the repair
// is proportional to the mistake, and not to the later payments:
//
//   - A payment keeps its number. Otherwise one payment less would renumber all the later ones. A payment that
//     only the replay makes gets a fraction between two actual numbers.
//   - A payment keeps the results that its caller got, which a retry must return. Otherwise one wrong charge
//     would rewrite the later payments of its account.
//   - Keys expire when they really did: see sweeps.go.

// numberStep separates the fractional numbers of payments. It is exact for the first 2^33 payments of a ledger.
const numberStep = 1.0 / (1 << 20)

// pageSize is page_size in ledger.lua.
const pageSize = 8

var (
	// bookkeepingFields differ only as a consequence of payments.
	bookkeepingFields = []string{"former", "kept", "keys", "keys_count", "last", "latest", "linked", "order", "pages", "payments", "timer", "unconverted"}
	// These fields of a payment have its results, and the numbers of its accounts' previous payments.
	resultFields = []string{"first", "second", "r1", "r2"}
	linkFields   = []string{"prior", "prior_to"}
)

// isBookkeeping reports whether a path is in one of the bookkeepingFields of a ledger.
func (r *Replay) isBookkeeping(p path) bool {
	return len(p) > 1 && r.IsLedger(p[0].String()) && slices.Contains(bookkeepingFields, p[1].String())
}

// apartFromPayments returns the paths, without those that a step has written only because it paid. All payments
// share those, so they don't show that a chunk has touched a damaged account.
func (r *Replay) apartFromPayments(s *step, written []path) []path {
	paid := map[lua.LValue]bool{}
	for _, p := range s.actual.Writes {
		if len(p) == 2 && p[1] == lua.LString("last") && r.IsLedger(p[0].String()) {
			paid[p[0]] = true
		}
	}
	if len(paid) == 0 {
		return written
	}
	return slices.DeleteFunc(slices.Clone(written), func(p path) bool {
		if len(p) < 2 || !paid[p[0]] {
			return false
		}
		return r.isBookkeeping(p) || p[1] == lua.LString("total") || p[1] == lua.LString("count")
	})
}

// alignBookkeeping gives the repaired ledger the actual numbers, results and timer, after a step has written either.
func (r *Replay) alignBookkeeping(s *step, ledger string) error {
	copied := []path{field(ledger, "timer")}
	for _, key := range paymentsSet(r.repaired, s.repaired, ledger) {
		if moveOf(r.actual, ledger, key) != moveOf(r.repaired, ledger, key) || tableOfPayment(r.actual, ledger, key) != tableOfPayment(r.repaired, ledger, key) {
			continue
		}
		for _, name := range resultFields {
			copied = append(copied, entryField(r.repaired, ledger, key, name))
		}
	}
	for _, p := range copied {
		if !r.differs(p) {
			continue
		}
		if err := r.setRepaired(p, valueAt(r.actual, p)); err != nil {
			return err
		}
	}
	return r.alignNumbers(s, ledger)
}

// alignNumbers makes the repaired ledger continue with the actual numbers. It can't if the mistake has lowered or
// removed the last one, since the repaired ledger has used those numbers already.
func (r *Replay) alignNumbers(s *step, ledger string) error {
	last, linked := field(ledger, "last"), field(ledger, "linked")
	actual, isNumber := valueAt(r.actual, last).(lua.LNumber)
	repaired, wouldBeNumber := valueAt(r.repaired, last).(lua.LNumber)
	if !isNumber || !wouldBeNumber || actual == repaired {
		return nil
	}
	if repaired > actual {
		if issued := len(paymentsSet(r.repaired, s.repaired, ledger)); repaired-actual > lua.LNumber(issued) {
			return nil
		}
		if err := r.renumber(s, ledger, actual, repaired); err != nil {
			return err
		}
	}
	if valueAt(r.repaired, linked) == repaired { // the script would take another number for a gap in the statements
		if err := r.setRepaired(linked, actual); err != nil {
			return err
		}
	}
	return r.setRepaired(last, actual)
}

// renumber moves the payments that a step has numbered from actual+1 to repaired, to fractions between actual and actual+1.
func (r *Replay) renumber(s *step, ledger string, actual, repaired lua.LNumber) error {
	moved := map[lua.LValue]lua.LNumber{}
	fraction := r.lastFraction(ledger, actual)
	for number := actual + 1; number <= repaired; number++ {
		next := fraction + numberStep
		if next == fraction || next >= actual+1 {
			return errors.New("the replay makes too many payments that were never made")
		}
		fraction = next
		moved[number] = fraction
		if err := r.moveNumber(ledger, number, fraction); err != nil {
			return err
		}
	}
	for _, link := range r.linksSetBy(s, ledger) {
		if fraction, isMoved := moved[valueAt(r.repaired, link)]; isMoved {
			if err := r.setRepaired(link, fraction); err != nil {
				return err
			}
		}
	}
	return nil
}

// pageOf returns the path of the page that lists a payment's number.
func pageOf(ledger string, number lua.LNumber) path {
	return field(ledger, "pages", lua.LNumber(math.Floor(float64(number)/pageSize)+2))
}

// moveNumber gives a new payment of the repaired ledger another number.
func (r *Replay) moveNumber(ledger string, from, to lua.LNumber) error {
	if valueAt(r.repaired, field(ledger, "pages")) == lua.LNil {
		return r.moveRepaired(field(ledger, "order", from), field(ledger, "order", to))
	}
	source, target := pageOf(ledger, from), pageOf(ledger, to)
	if valueAt(r.repaired, target) == lua.LNil {
		r.written.add(target)
		err := r.repaired.Edit(func(store *state.Store) error {
			pages, ok := state.TableOf(valueAt(r.repaired, field(ledger, "pages")))
			if !ok {
				return errors.New("its field pages is not a table")
			}
			return pages.Set(target[2], store.NewTable(0, 1))
		})
		if err != nil {
			return err
		}
	}
	if err := r.moveRepaired(slices.Concat(source, path{from}), slices.Concat(target, path{to})); err != nil {
		return err
	}
	if len(keysAt(r.repaired, source)) > 0 {
		return nil
	}
	return r.setRepaired(source, lua.LNil) // the script expects no empty page
}

func (r *Replay) moveRepaired(from, to path) error {
	return errors.Join(r.setRepaired(to, valueAt(r.repaired, from)), r.setRepaired(from, lua.LNil))
}

// lastFraction returns the highest number below whole+1 that a payment of the repaired ledger has, but at least whole.
func (r *Replay) lastFraction(ledger string, whole lua.LNumber) lua.LNumber {
	return max(r.lastFractionIn(field(ledger, "order"), whole), r.lastFractionIn(pageOf(ledger, whole), whole))
}

// lastFractionIn is like lastFraction, for one table of numbers.
func (r *Replay) lastFractionIn(numbers path, whole lua.LNumber) lua.LNumber {
	order, ok := state.TableOf(valueAt(r.repaired, numbers))
	if !ok {
		return whole
	}
	descending := order.Range(nil, whole+1-numberStep, true)
	key, _, _ := descending.Next()
	number, _ := key.(lua.LNumber)
	if number >= whole+1 { // the step has been lost in rounding
		return whole
	}
	return max(number, whole)
}

// linksSetBy returns the paths at which a step may have stored the number of a payment in the repaired ledger.
func (r *Replay) linksSetBy(s *step, ledger string) (links []path) {
	for _, account := range keysSet(r.repaired, s.repaired, ledger, "latest") {
		links = append(links, field(ledger, "latest", account))
	}
	for _, p := range s.repaired.Writes {
		if slices.Equal(p, field(ledger, "latest")) { // the statements have started over
			for _, account := range keysAt(r.repaired, p) {
				links = append(links, field(ledger, "latest", account))
			}
		}
	}
	for _, key := range paymentsSet(r.repaired, s.repaired, ledger) {
		for _, name := range linkFields {
			links = append(links, entryField(r.repaired, ledger, key, name))
		}
	}
	return links
}

// setRepaired sets a path inside an object on the repaired machine, if the table above it exists there.
func (r *Replay) setRepaired(p path, value lua.LValue) error {
	r.written.add(p)
	return r.repaired.Edit(func(store *state.Store) error {
		last := len(p) - 1
		table, ok := state.TableOf(valueAt(r.repaired, p[:last]))
		if !ok {
			return nil
		}
		copied, err := store.Copy(nil, value, anySize)
		if err != nil {
			return err
		}
		return table.Set(p[last], copied)
	})
}
