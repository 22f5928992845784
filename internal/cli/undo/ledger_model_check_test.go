package undo

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// A storedRow has the fields of a payment that never change.
type storedRow struct {
	Amount   int64
	From, To string
	At       float64
}

// A ledgerState is what the model reads of a ledger.
type ledgerState struct {
	Payments map[string]struct {
		storedRow
		Tag       string
		RefundTag string `json:"refund_tag"`
		Refunded  int64
	}
	Available map[string]int64
	// Lines has each account's payments that no undo has cancelled, as in "k2 -30". The first line is a filler.
	Lines map[string][]string
}

const readLedger = `(function()
  local available, lines = {}, {}
  for account in pairs(ledger.accounts) do
    available[account], lines[account] = ledger:available(account), {""}
    for _, line in ipairs((ledger:statement(account))) do
      if not line.undone and not line.undoes then
        table.insert(lines[account], line.key:gsub("^reversal %d+", "reversal") .. " " .. line.change)
      end
    end
  end
  return {payments = next(ledger.payments) and ledger.payments, available = available, lines = lines}
end)()`

// check compares the ledger with the model.
func (m *ledgerModel) check() {
	m.s.t.Helper()
	m.s.expectBalances(m.balance("ann"), m.balance("bob"), m.balance("shop"))
	var state ledgerState
	m.s.must(json.Unmarshal([]byte(m.s.read(readLedger)), &state))
	for _, account := range modelAccounts {
		if got, want := state.Available[account], m.available(account); got != want {
			m.s.t.Errorf("%s can pay %d, expected %d", account, got, want)
		}
		m.checkStatement(account, state.Lines[account][1:])
	}
	m.checkRowsStay(state)
	if m.upgraded && m.epoch < 2 { // no row has expired
		m.checkSums(state)
	}
}

// checkStatement checks that an account's lines are standing payments, and include those whose keys are still kept.
func (m *ledgerModel) checkStatement(account string, lines []string) {
	m.s.t.Helper()
	others := slices.Clone(lines)
	balance := 0
	for _, c := range slices.Backward(m.standing()) {
		line := fmt.Sprint(c.key, " ", c.change(account))
		if at := slices.Index(others, line); at >= 0 && c.change(account) != 0 {
			others = slices.Delete(others, at, at+1)
		} else if c.change(account) != 0 && m.epoch-c.epoch < 2 && !c.reposted {
			m.s.t.Errorf("the statement of %s is %q, which lacks %q", account, lines, line)
		}
	}
	if len(others) > 0 {
		m.s.t.Errorf("the statement of %s has %q, which the model lacks", account, others)
	}
	for _, c := range m.standing() {
		if balance += c.change(account); balance < 0 {
			m.s.t.Errorf("%s has spent money at index %d that an undo has taken back", account, c.index)
		}
	}
}

// checkRowsStay checks that each row of the last check has the same amount, accounts and time, unless it has expired.
func (m *ledgerModel) checkRowsStay(state ledgerState) {
	m.s.t.Helper()
	for id, was := range m.rows {
		expired := time.Since(time.UnixMilli(int64(was.At*1000))) >= time.Minute
		if is := state.Payments[id].storedRow; is != was && !expired {
			m.s.t.Errorf("the row %q was %+v, and is %+v", id, was, is)
		}
	}
	m.rows = map[string]storedRow{}
	for id, row := range state.Payments {
		m.rows[id] = row.storedRow
	}
}

// checkSums checks the plain sums over all rows, by account and by tag.
func (m *ledgerModel) checkSums(state ledgerState) {
	m.s.t.Helper()
	got, want := map[string]int64{}, map[string]int64{}
	for _, row := range state.Payments {
		got[row.From] -= row.Amount
		got[row.To] += row.Amount
		got["tag "+row.Tag] += row.Amount
		got["refunded "+row.Tag] += row.Refunded
		got["refund_tag "+row.RefundTag] += row.Amount
	}
	for _, account := range modelAccounts {
		want[account] = int64(m.balance(account))
	}
	for _, c := range m.standing() {
		switch {
		case c.tagged:
			want["tag direct"] += c.move.Amount
		case c.returns != nil && c.returns.tagged:
			want["refunded direct"] += c.move.Amount
			want["refund_tag direct"] += c.move.Amount
		}
	}
	for _, name := range append([]string{"tag direct", "refunded direct", "refund_tag direct"}, modelAccounts...) {
		if got[name] != want[name] {
			m.s.t.Errorf("the rows add up to %d for %q, expected %d", got[name], name, want[name])
		}
	}
}

// payAndErase makes a deposit, and logs the repair with which release 0.19 undoes it.
func (m *ledgerModel) payAndErase() {
	c := m.pay(Move{Amount: 1 + m.rng.Int64N(900), To: modelAccounts[m.rng.IntN(len(modelAccounts))]}, m.newKey())
	values, err := m.s.client.ExecLuaReadOnly(m.s.t.Context(), `
local row, page = ledger.payments[...], math.floor(ledger.last / 8) + 2
return ledger.accounts[row.to] - row.amount, ledger.total - row.amount, ledger.kept - 1, row.prior, page, ledger.last, table.size(ledger.pages[page]) == 1`, c.key)
	m.s.must(err)
	balance, total, kept, prior, page, number, emptiesPage := values[0], values[1], values[2], values[3], values[4], values[5], values[6]

	var steps []any
	set := func(value any, keys ...any) {
		path := append([]any{1}, keys...) // the ledger is the first object
		for i, key := range path[:len(keys)] {
			steps = append(steps, -(i + 1), key, nil)
		}
		steps = append(steps, len(path), path[len(keys)], value)
	}
	set(balance, "accounts", c.move.To)
	set(total, "total")
	set(kept, "kept")
	set(prior, "latest", c.move.To)
	set(nil, "payments", c.key)
	if emptiesPage == true {
		set(nil, "pages", page)
	} else {
		set(nil, "pages", page, number)
	}
	encoded, err := client.EncodeArgs(steps...)
	m.s.must(err)

	name := command.Undo{Indexes: []uint64{c.index}, Amend: []string{"ledger"}, NewerThan016: true}
	args := command.AppendUndo(codec.AppendArrayLen(nil, command.UndoArgs), name)
	args = append(codec.AppendUints(args, c.index, uint64(len(steps)/3)), encoded...)
	m.s.mustSend(command.AppendExec(nil, command.UndoSource([]string{"ledger"}), codec.AppendArrayLen(args, 0)))
	c.undone = true
	c.reused = true
	m.erased = c
}
