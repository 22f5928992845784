package undo

import (
	lua "github.com/yuin/gopher-lua"
)

// The ledger's refund and reverse record which payment they return, so they are judged by what the undo does to that
// payment. Any other payment may be a refund if it goes back to the payer of one that differs.

// refundKind says how the actual payment with a key, which the replay makes too, may return money of one that differs.
// It returns "" if it can't.
func (r *Replay) refundKind(ledger string, key lua.LValue, move Move) Kind {
	paid := entryValue(r.actual, ledger, key, "refunds")
	if paid == lua.LNil {
		paid = entryValue(r.actual, ledger, key, "reverses")
	}
	named := paid != lua.LNil
	switch {
	case named && moveOf(r.actual, ledger, paid) != moveOf(r.repaired, ledger, paid):
		return RefundsChanged
	case !r.paymentsIn(ledger).refunds[asRefund(move)]:
		return ""
	case named:
		return RefundsOther
	}
	return Refunds
}

// refundsTooMuch reports whether the actual payment with a key, which the replay lacks, is a refund of more than is left
// of a payment that the replay changes.
func (r *Replay) refundsTooMuch(ledger string, key lua.LValue, move Move) bool {
	paid := entryValue(r.actual, ledger, key, "refunds")
	if paid == lua.LNil {
		return false
	}
	corrected := moveOf(r.repaired, ledger, paid)
	if corrected == (Move{}) || corrected == moveOf(r.actual, ledger, paid) {
		return false
	}
	refunded, _ := entryValue(r.repaired, ledger, paid, "refunded").(lua.LNumber)
	return move.Amount > corrected.Amount-int64(refunded)
}
