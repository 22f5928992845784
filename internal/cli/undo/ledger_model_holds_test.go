package undo

import (
	"maps"
	"slices"
)

// holds returns the open holds, by their keys.
func (m *ledgerModel) holds() map[string]Move {
	open := map[string]Move{}
	for _, c := range m.standing() {
		switch {
		case c.kind == "hold":
			open[c.key] = c.move
		case c.kind == "void" || c.capture:
			delete(open, c.key)
		}
	}
	return open
}

func (m *ledgerModel) available(account string) int64 {
	available := int64(m.balance(account))
	for _, hold := range m.holds() {
		if hold.From == account {
			available -= hold.Amount
		}
	}
	return available
}

// hold makes a hold under a key that is free.
func (m *ledgerModel) hold(move Move, key string) {
	c := modelCall{kind: "hold", key: key, move: move, paid: m.available(move.From) >= move.Amount}
	m.record(c, "ledger:hold", move.From, move.To, move.Amount, key)
}

// holdOrEnd makes a new hold, captures or voids an open one, or retries one that has ended.
func (m *ledgerModel) holdOrEnd() {
	holds := m.holds()
	open := slices.Sorted(maps.Keys(holds))
	choice := m.rng.IntN(4)
	if len(open) == 0 || choice == 0 {
		order := m.rng.Perm(len(modelAccounts))
		m.hold(Move{Amount: 1 + m.rng.Int64N(400), From: modelAccounts[order[0]], To: modelAccounts[order[1]]}, m.newKey())
		return
	}
	key := open[0]
	move := holds[key]
	if choice == 1 {
		m.record(modelCall{kind: "void", key: key, paid: true}, "ledger:void", key)
		if m.upgraded {
			m.ended[key] = modelCall{move: move, epoch: m.epoch}
			m.retryEndedHold()
		}
		return
	}
	move.Amount = 1 + m.rng.Int64N(move.Amount)
	m.record(modelCall{key: key, move: move, capture: true, paid: true}, "ledger:capture", key, move.Amount)
}

// retryEndedHold repeats a hold that was voided or undone, if there is one. That must fail, but succeed after reuse.
func (m *ledgerModel) retryEndedHold() {
	maps.DeleteFunc(m.ended, func(_ string, hold modelCall) bool { return m.epoch-hold.epoch >= 2 })
	if len(m.ended) == 0 {
		return
	}
	key := slices.Max(slices.Collect(maps.Keys(m.ended)))
	move := m.ended[key].move
	m.s.failingCall("ledger:hold", move.From, move.To, move.Amount, key)
	m.reached["a refused hold"]++
	if m.rng.IntN(3) == 0 {
		m.reuse(key)
		m.hold(move, key)
		m.reached["a hold after reuse"]++
	}
}

// noteUndoneHolds follows an undo, given the holds that were open before it.
func (m *ledgerModel) noteUndoneHolds(wereOpen map[string]Move) {
	open := m.holds()
	for key := range open {
		if _, was := wereOpen[key]; !was {
			m.reached["a reopened hold"]++
			delete(m.ended, key)
		}
	}
	for key, move := range wereOpen {
		if _, is := open[key]; !is {
			m.reached["an undone hold"]++
			m.ended[key] = modelCall{move: move, epoch: m.epoch}
		}
	}
}
