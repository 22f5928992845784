//go:build unix

package main

import "testing"

func TestTerminalSQL(t *testing.T) {
	t.Setenv("PAGER", "tail -n 2")
	p, cmd := startREPL(t)
	p.awaitText(prompt)
	p.enterLine("for i = 1, 60 do kv:set('k' .. i, {weight = i}) end print(6 * 7)", "42\n")
	complete := func(typed, want string) {
		t.Helper()
		p.typeKeys(typed)
		p.awaitText(typed)
		p.typeKeys("\t")
		p.awaitText(want)
	}
	complete("select count(*) * 11 from k", "from kv.")
	complete("d", "kv.data")
	complete(" where wei", "where weight")
	p.enterLine(" > 1;", "649\n")
	complete(".sql select weight * 100 from kv.d", "kv.data")
	p.enterLine(" order by 1", ".page shows more")
	p.enterLine(".page", "6000\n", "(60 rows)")

	// A lone select begins a query, and a blank line ends it.
	p.typeKeys("select\r")
	p.awaitText("... ")
	complete("sum(weight) from kv.d", "kv.data")
	p.typeKeys("\r")
	p.awaitText("kv.data\n")
	p.awaitText("... ")
	p.enterLine("", "1830\n")
	complete(`select * from "@kv".`, `"@kv".data`)
	p.enterLine(";", ".page shows more")
	p.enterLine("select hex(zeroblob(150)) a, hex(zeroblob(150)) || 'end' _key;", "00end", "(1 row; .page shows more)")
	p.enterLine("with", "put .sql on a line before")
	p.enterLine("update kv.data set weight = 1;", "SQL can only select")
	p.exitREPL(cmd)
}
