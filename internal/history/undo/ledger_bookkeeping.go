package undo

import (
	"errors"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// The ideal ledger has balances and payments of its own, but its bookkeeping follows the real one. So the repair
// is proportional to the mistake, and not to the later payments:
//
//   - A payment keeps its number. Otherwise one payment less would renumber all the later ones. A payment that
//     only the replay makes gets a fraction between two real numbers.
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
	for _, p := range s.real.Writes {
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

// alignBookkeeping gives the ideal ledger the real numbers, results and timer, after a step has written either.
func (r *Replay) alignBookkeeping(s *step, ledger string) error {
	copied := []path{field(ledger, "timer")}
	for _, key := range paymentsSet(r.ideal, s.ideal, ledger) {
		if moveOf(r.real, ledger, key) != moveOf(r.ideal, ledger, key) || tableOfPayment(r.real, ledger, key) != tableOfPayment(r.ideal, ledger, key) {
			continue
		}
		for _, name := range resultFields {
			copied = append(copied, entryField(r.ideal, ledger, key, name))
		}
	}
	for _, p := range copied {
		if !r.differs(p) {
			continue
		}
		if err := r.setIdeal(p, valueAt(r.real, p)); err != nil {
			return err
		}
	}
	return r.alignNumbers(s, ledger)
}

// alignNumbers makes the ideal ledger continue with the real numbers. It can't if the mistake has lowered or
// removed the last one, since the ideal ledger has used those numbers already.
func (r *Replay) alignNumbers(s *step, ledger string) error {
	last, linked := field(ledger, "last"), field(ledger, "linked")
	real, isNumber := valueAt(r.real, last).(lua.LNumber)
	ideal, wouldBeNumber := valueAt(r.ideal, last).(lua.LNumber)
	if !isNumber || !wouldBeNumber || real == ideal {
		return nil
	}
	if ideal > real {
		if issued := len(paymentsSet(r.ideal, s.ideal, ledger)); ideal-real > lua.LNumber(issued) {
			return nil
		}
		if err := r.renumber(s, ledger, real, ideal); err != nil {
			return err
		}
	}
	if valueAt(r.ideal, linked) == ideal { // the script would take another number for a gap in the statements
		if err := r.setIdeal(linked, real); err != nil {
			return err
		}
	}
	return r.setIdeal(last, real)
}

// renumber moves the payments that a step has numbered from real+1 to ideal, to fractions between real and real+1.
func (r *Replay) renumber(s *step, ledger string, real, ideal lua.LNumber) error {
	moved := map[lua.LValue]lua.LNumber{}
	fraction := r.lastFraction(ledger, real)
	for number := real + 1; number <= ideal; number++ {
		next := fraction + numberStep
		if next == fraction || next >= real+1 {
			return errors.New("the replay makes too many payments that were never made")
		}
		fraction = next
		moved[number] = fraction
		if err := r.moveNumber(ledger, number, fraction); err != nil {
			return err
		}
	}
	for _, link := range r.linksSetBy(s, ledger) {
		if fraction, isMoved := moved[valueAt(r.ideal, link)]; isMoved {
			if err := r.setIdeal(link, fraction); err != nil {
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

// moveNumber gives a new payment of the ideal ledger another number.
func (r *Replay) moveNumber(ledger string, from, to lua.LNumber) error {
	if valueAt(r.ideal, field(ledger, "pages")) == lua.LNil {
		return r.moveIdeal(field(ledger, "order", from), field(ledger, "order", to))
	}
	source, target := pageOf(ledger, from), pageOf(ledger, to)
	if valueAt(r.ideal, target) == lua.LNil {
		r.written.add(target)
		err := r.ideal.Edit(func(store *state.Store) error {
			pages, ok := state.TableOf(valueAt(r.ideal, field(ledger, "pages")))
			if !ok {
				return errors.New("its field pages is not a table")
			}
			return pages.Set(target[2], store.NewTable(0, 1))
		})
		if err != nil {
			return err
		}
	}
	if err := r.moveIdeal(slices.Concat(source, path{from}), slices.Concat(target, path{to})); err != nil {
		return err
	}
	if len(keysAt(r.ideal, source)) > 0 {
		return nil
	}
	return r.setIdeal(source, lua.LNil) // the script expects no empty page
}

func (r *Replay) moveIdeal(from, to path) error {
	return errors.Join(r.setIdeal(to, valueAt(r.ideal, from)), r.setIdeal(from, lua.LNil))
}

// lastFraction returns the highest number below whole+1 that a payment of the ideal ledger has, but at least whole.
func (r *Replay) lastFraction(ledger string, whole lua.LNumber) lua.LNumber {
	return max(r.lastFractionIn(field(ledger, "order"), whole), r.lastFractionIn(pageOf(ledger, whole), whole))
}

// lastFractionIn is like lastFraction, for one table of numbers.
func (r *Replay) lastFractionIn(numbers path, whole lua.LNumber) lua.LNumber {
	order, ok := state.TableOf(valueAt(r.ideal, numbers))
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

// linksSetBy returns the paths at which a step may have stored the number of a payment in the ideal ledger.
func (r *Replay) linksSetBy(s *step, ledger string) (links []path) {
	for _, account := range keysSet(r.ideal, s.ideal, ledger, "latest") {
		links = append(links, field(ledger, "latest", account))
	}
	for _, p := range s.ideal.Writes {
		if slices.Equal(p, field(ledger, "latest")) { // the statements have started over
			for _, account := range keysAt(r.ideal, p) {
				links = append(links, field(ledger, "latest", account))
			}
		}
	}
	for _, key := range paymentsSet(r.ideal, s.ideal, ledger) {
		for _, name := range linkFields {
			links = append(links, entryField(r.ideal, ledger, key, name))
		}
	}
	return links
}

// setIdeal sets a path inside an object on the ideal machine, if the table above it exists there.
func (r *Replay) setIdeal(p path, value lua.LValue) error {
	r.written.add(p)
	return r.ideal.Edit(func(store *state.Store) error {
		last := len(p) - 1
		table, ok := state.TableOf(valueAt(r.ideal, p[:last]))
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
