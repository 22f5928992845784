// Package ledger is the only Go code that knows the fields of the built-in ledger, scripts/ledger.lua. It reads the
// states of every release. Rows came with version 4 of the script, holds with 5, and ended holds with 6.
package ledger

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/stored"
)

const (
	Name   = "ledger"
	Script = Name + ".lua"
	// ExpireMethod forgets the keys that have expired, and sets the timer for the next.
	ExpireMethod = "expire"
	// KeyReversed begins the error for a key whose payment was reversed or undone.
	KeyReversed = "key_reversed: "
)

// The fields that an undo compares.
const (
	Accounts    = "accounts" // account -> balance
	Credit      = "credit"   // account -> how far its balance may go below zero
	Total       = "total"    // of all balances
	Holds       = "holds"    // key -> an open hold
	Payments    = "payments" // id -> row
	OldPayments = "keys"     // key -> a payment, before version 4
	Unconverted = "unconverted"
	Timer       = "timer"
	Options     = "options"
	KeyTTL      = "key_ttl" // in Options
)

var (
	// Books are the fields that only the ledger's methods may change.
	Books = []string{
		"current", "ended", "former", "kept", OldPayments, "keys_count", "last", "latest", "linked", "newest", "order", "pages", Payments,
		"reusable", "revised_to", Timer, Unconverted, "unrevised",
	}
	// Funds are the fields that have the accounts and their money.
	Funds = []string{Accounts, "count", Credit, "held", Holds, Total}
	// Sums are those among Funds that all accounts share.
	Sums = []string{Total, "count"}
	// Numbers have the number of the newest payment: "newest" from version 6 on, and "last" before.
	Numbers = []string{"last", "newest"}
	// ByKey are the tables in which a payment or a hold takes its caller's key.
	ByKey = []string{Holds, Payments, "current"}

	// Times is that of builtin.Object.
	Times = []string{"since", "keys.*.at", "payments.*.at", "unconverted.*.at", "holds.*.at", "holds.*.expires", "ended.*.at"}
	// InternalColumns are the undocumented fields of Payments. They are written like Times.
	InternalColumns = []string{"payments.*.r1", "payments.*.r2", "payments.*.prior", "payments.*.prior_to", "payments.*.replaces"}
)

// Available returns what an account can pay.
func Available(l stored.Value, account string) int64 {
	return l.At(Accounts, account).Int() - l.At("held", account).Int() + l.At(Credit, account).Int()
}

// Hold returns what the capture of an open hold would do, or the zero Move.
func Hold(l stored.Value, key string) Move { return moveOf(l.At(Holds, key)) }

// EndedHold reports whether a hold has ended without a capture, and whether an undo has taken it back.
func EndedHold(l stored.Value, key string) (ended, undone bool) {
	hold := l.At("ended", key)
	return hold.Exists(), hold.At("undone").Exists()
}

// Converting reports whether an object is a ledger that is converting the payments of an earlier version, and how many
// are left. Until then Payments lacks some, or has refunds in an older form. It knows a ledger by its fields, so that it
// covers a copy of the script too.
func Converting(l stored.Value) (left int, converting bool) {
	if l.At("pages").Table == nil || l.At(Accounts).Table == nil {
		return 0, false
	}
	old := l.At(Unconverted).Table
	unrevised, revising := l.At("unrevised").Scalar.(lua.LNumber)
	if old == nil {
		return int(unrevised), revising
	}
	return int(unrevised) + old.Size(), true
}
