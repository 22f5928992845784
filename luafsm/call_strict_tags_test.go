package luafsm

import (
	"strings"
	"testing"
)

const taggedScript = `---@class Card
---@field last4 string
---@field kind "card"|"debit"
---@alias BankKind "bank"
---@class Bank
---@field kind BankKind
---@field iban string
---@alias Expr {op: "number", value: number}|{op: "neg", of: Expr}|{op: "abs", of: Expr}

local S = object "s"
---@param v TYPE
function S.replicated:take(v) end`

func newTaggedRig(t *testing.T, version int, typ string) *rig {
	r := rigAt(t, version)
	r.mustDeploy("s.lua", strings.Replace(taggedScript, "TYPE", typ, 1))
	return r
}

func TestTagSelectsTheMismatch(t *testing.T) {
	const twoTags = `{kind: "a", sub: 1, x: string}|{kind: "a", sub: 2, x: boolean}|{kind: "b"}`
	for _, c := range []struct {
		typ   string
		value []byte
		want  string // after the parameter's name; empty if the value is valid
	}{
		{"Card|Bank", pairsOf("kind", "bank", "iban", "x"), ""},
		{"Card|Bank", pairsOf("kind", "debit", "last4", 4242), ".last4: expected string, got number"},
		{"Card|Bank", pairsOf("kind", "bank"), ".iban: expected string, got nil"},
		{"Card|Bank", pairsOf("kind", "bank", "iban", "x", "last4", "1"), ".last4: unknown field"},
		{"Card|Bank", pairsOf("kind", "cash"), `.kind: expected "card"|"debit"|"bank", got string`},
		{"Card|Bank", pairsOf("iban", "x"), `.kind: expected "card"|"debit"|"bank", got nil`},
		{"string|Card|Bank", pairsOf("kind", "card"), ".last4: expected string, got nil"},
		{"(Card|Bank)[]", args(pairsOf("kind", "bank", "iban", "x"), pairsOf("kind", "card")), "[2].last4: expected string, got nil"},
		{`{kind?: "a", n: number}|{kind: "b"}`, pairsOf("n", "1"), ".n: expected number, got string"},
		{`{ok: true, n: number}|{ok: false, why: string}`, pairsOf("ok", false), ".why: expected string, got nil"},
		{`{v: 1, kind: "a"}|{v: 1, kind: "b", n: number}`, pairsOf("v", 1, "kind", "b"), ".n: expected number, got nil"},
		{twoTags, pairsOf("kind", "a", "sub", 2, "x", "text"), ".x: expected boolean, got string"},
		{twoTags, pairsOf("kind", "a", "sub", 3), ".sub: expected 1|2, got number"},
		{twoTags, pairsOf("kind", "c"), `.kind: expected "a"|"b", got string`},
		// These unions have no tag.
		{"Card|{kind: string}", pairsOf("kind", 1), ": expected Card|{kind: string}, got table"},
		{"Card|Bank|string[]", pairsOf(1, 1), ": expected Card|Bank|string[], got table"},
	} {
		r := newTaggedRig(t, MachineVersion, c.typ)
		want := ""
		if c.want != "" {
			want = "bad_argument: s:take: v" + c.want
		}
		r.expect(c.typ, show(r.call("s", "take", c.value)), want)
	}

	old := newTaggedRig(t, 15, "Card|Bank")
	old.expect("version 15", show(old.call("s", "take", pairsOf("kind", "bank"))), "bad_argument: s:take: v: expected Card|Bank, got table")
}

// Checking the selected alternative a second time would double the work at each level.
func TestDeepTaggedValueStaysWithinTheBudget(t *testing.T) {
	const depth = 60
	value := pairsOf("op", "number", "value", "7")
	for range depth {
		value = pairsOf("op", "abs", "of", value)
	}
	r := newTaggedRig(t, MachineVersion, "Expr")
	r.expect("the error", show(r.call("s", "take", value)), "bad_argument: s:take: v"+strings.Repeat(".of", depth)+".value: expected number, got string")
}
